#include "program/server/token_exchange.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "core/serving/access/token_uses.h"

namespace witan::server {
namespace {

// Another member lacks the uses of one interval, so the interval is a small part of the TTL.
constexpr int kExchangesInTtl = 4;
constexpr Duration kLongestExchangeInterval = seconds(5);
constexpr Duration kExchangeTimeout = seconds(1);

}  // namespace

TokenExchange::TokenExchange(env::Loop& loop, node::Node& node, const api::AccessOptions& options)
    : loop_(loop), node_(node), uses_(*options.token_uses), time_(options.time),
      interval_(std::min(options.token_ttl / kExchangesInTtl, kLongestExchangeInterval)), timer_(loop),
      clock_timer_(loop) {
  node.on_token_uses([this](MemberId /*from*/, std::string_view bytes) {
    Blob own(uses_.encode(now()));
    uses_.merge(bytes, now());
    return own;
  });
}

void TokenExchange::follow_clock() {
  constexpr Duration kClockInterval = milliseconds(500);
  time_.set_clock_error(node_.clock_error());
  clock_timer_.start(kClockInterval, [this] { follow_clock(); });
}

void TokenExchange::start(Task informed) {
  follow_clock();  // at once, because the first clients are about to log in
  schedule();
  if (node_.other_members().empty()) return informed();
  informed_ = std::move(informed);
  send(uses_.encode(now()));
}

void TokenExchange::schedule() {
  timer_.start(interval_, [this] {
    schedule();
    const std::string uses = uses_.encode(now());
    if (uses != api::TokenUses::kNone) send(uses);
  });
}

void TokenExchange::send(const std::string& uses) {
  const Blob bytes(uses);
  for (const MemberId member : node_.other_members()) {
    ++unanswered_;
    node_.send_token_uses(member, bytes, kExchangeTimeout,
                          guard_.wrap([this](const Result<Blob>& answer) { on_answer(answer); }));
  }
}

void TokenExchange::on_answer(const Result<Blob>& answer) {
  --unanswered_;
  if (answer) uses_.merge(answer->view(), now());
  if (informed_ && (answer || unanswered_ == 0)) std::exchange(informed_, nullptr)();
}

}  // namespace witan::server
