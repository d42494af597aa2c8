#include "program/cli/consul_contender.h"

#include <algorithm>

#include <fmt/format.h>

#include "foundation/wire/json.h"

namespace witan::cli {

Result<> Contender::refresh(const ConsulClient& client, Duration wait) {
  ConsulUrl url = is_semaphore() ? url_of("").with("recurse") : url_of(".lock");
  url.blocking(read_index_, wait);
  const KvPairs found = TRY(client.read(url.with("consistent")));
  read_index_ = found.index;
  modify_index_ = 0;
  holders_.clear();
  const auto lock = std::ranges::find(found.pairs, prefix_ + ".lock", &KvPair::key);
  if (lock == found.pairs.end()) return {};
  if (lock->flags != flags()) {
    return fail(Code::Invalid,
                fmt::format("Existing key does not match {} use", is_semaphore() ? "semaphore" : "lock"));
  }
  modify_index_ = lock->modify_index;
  if (!is_semaphore()) {
    if (!lock->session.empty()) holders_.insert(lock->session);
    return {};
  }
  const wire::JsonDocument document(lock->value);
  if (const auto limit = document.root()["Limit"].number(limit_); limit != limit_) {
    return fail(Code::Invalid, fmt::format("semaphore limit conflict (lock: {}, local: {})", limit, limit_));
  }
  for (const auto& [holder, value] : document.root()["Holders"].fields()) {
    if (std::ranges::find(found.pairs, holder, &KvPair::session) != found.pairs.end()) holders_.emplace(holder);
  }
  return document.check();
}

Result<bool> Contender::try_acquire(const ConsulClient& client) const {
  if (!has_room()) return false;
  ConsulUrl url = url_of(is_semaphore() ? session_ : ".lock");
  const bool acquired = TRY(client.change("PUT", url.with("flags", flags()).with("acquire", session_)));
  if (!acquired || !is_semaphore()) return acquired;
  std::set<std::string> holders = holders_;
  holders.insert(session_);
  return write_holders(client, holders);
}

Result<bool> Contender::write_holders(const ConsulClient& client, const std::set<std::string>& holders) const {
  wire::JsonWriter out;
  out.open('{').field("Limit", limit_).key("Holders").open('{');
  for (const std::string& holder : holders) out.field(holder, true);
  out.close('}').close('}');
  return client.change("PUT", url_of(".lock").with("flags", flags()).with("cas", modify_index_), out.take());
}

// All clients of a semaphore ignore a holder without an entry, so the list of holders needs no change.
Result<> Contender::release(const ConsulClient& client) {
  TRY(is_semaphore() ? client.change("DELETE", url_of(session_))
                     : client.change("PUT", url_of(".lock").with("flags", flags()).with("release", session_)));
  TRY(refresh(client));
  if (holders_.empty() && modify_index_ != 0) TRY(client.change("DELETE", url_of(".lock").with("cas", modify_index_)));
  return {};
}

}  // namespace witan::cli
