#include "foundation/os/resolver.h"

#include <cstdint>
#include <utility>

#include "foundation/env/address.h"

namespace witan::os {
namespace {

constexpr Duration kSilentLookUp = seconds(1);

}  // namespace

Resolver::Resolver(Loop& loop, Function<size_t()> room, Names::LookUp look_up)
    : loop_(loop), room_(std::move(room)), names_(std::move(look_up), {.max_look_ups = SIZE_MAX, .remember = false}) {}

void Resolver::find(const std::string& host, Names::Done done) {
  if (env::Address{host}.is_localhost()) return done(Addresses{"127.0.0.1", "::1"});
  if (const auto running = pending_.find(host); running != pending_.end()) {
    return running->second.push_back(std::move(done));
  }
  const auto last = last_.find(host);
  const size_t room = room_();
  if (last == last_.end()) {
    if (pending_.size() >= room - room / 8) return done(fail(Code::Exhausted, "too many other names get no answer"));
  } else if (pending_.size() >= (last->second.silent ? room / 2 : room)) {
    return done(last->second.result);
  }
  pending_[host].push_back(std::move(done));
  names_.find(loop_, host, guard_.wrap([this, host, start = loop_.now()](const Result<Addresses>& result) {
    on_result(host, {result, !result && loop_.now() - start >= kSilentLookUp});
  }));
}

void Resolver::on_result(const std::string& host, const Last& last) {
  if (last.result || last.result.error().code != Code::Exhausted) {
    if (last_.size() >= kMaxRemembered && !last_.contains(host)) last_.erase(last_.begin());
    last_.insert_or_assign(host, last);
  }
  const auto waiters = pending_.extract(host);
  for (Names::Done& done : waiters.mapped()) done(last.result);
}

}  // namespace witan::os
