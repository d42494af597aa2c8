#include "api/consul/check_sealer.h"

#include <optional>
#include <utility>

#include <fmt/format.h>

#include "api/consul/acl/gate.h"

namespace witan::api::consul {
namespace {

constexpr size_t kSealingSecretBytes = 32;
constexpr Duration kSealingDelay = seconds(2);  // of a follower, and after an error
constexpr size_t kSealedBytesAtOnce = 64 << 10;

bool has_plain_secrets(const View& view, std::string_view key) {
  const registry::CheckPtr check = view.catalog().check_at(key);
  if (!check || !discovery::has_secrets(check->probe)) return false;
  const Result<registry::Check> stored = registry::decode_check(check->source, view.find(key)->value);
  return stored && discovery::has_secrets(stored->probe);
}

}  // namespace

void store_sealing_secret(Context& context, Function<void(Result<>)> done) {
  AccessControl& access = context.gate.access();
  const auto add_secret = [&access](const auth::Tables& tables, auth::Change& change) -> Result<> {
    if (tables.settings.sealing_secret.empty())
      change.put.settings.sealing_secret = access.new_secret(kSealingSecretBytes);
    return {};
  };
  access.changes().run(std::string(auth::kMemberSubject), add_secret, std::move(done));
}

CheckSealer::CheckSealer(Context& context) : context_(context), timer_(context.loop) {
  context.live.add(*this);
  context.committer.set_store_secret(
      [&context](Function<void(Result<>)> done) { store_sealing_secret(context, std::move(done)); });
}

void CheckSealer::on_key(std::string_view key) {
  const View& view = context_.live.view();
  if (!view.seal().active || !key.starts_with(registry::kChecks)) return;
  if (!has_plain_secrets(view, key)) {
    plain_.erase(std::string(key));
    return;
  }
  plain_.emplace(key);
  if (!busy_) schedule(context_.live.is_leader() ? Duration::zero() : kSealingDelay);
}

void CheckSealer::schedule(Duration delay) {
  busy_ = !plain_.empty();
  if (!busy_) return;
  timer_.start(delay, [this] {
    const auto done = [this](const Result<>& committed) { schedule(committed ? Duration::zero() : kSealingDelay); };
    context_.committer.run([this](Draft& draft) { return plan(draft); }, guard_.wrap(done));
  });
}

Result<> CheckSealer::plan(Draft& draft) {
  const View& view = draft.view();
  if (view.seal().secret.empty()) {
    draft.await_secret();
    return {};
  }
  draft.keep_health();  // each key grows only once, and no new key is written at the quota
  size_t bytes = 0;
  size_t count = 0;
  for (auto key = plain_.begin(); key != plain_.end() && bytes < kSealedBytesAtOnce;) {
    if (!has_plain_secrets(view, *key)) {
      key = plain_.erase(key);
      continue;
    }
    bytes += key->size() + draft.get(*key).value.size();
    const std::optional<std::string> value = view.seal().sealed(*view.catalog().check_at(*key));
    if (!value) {
      context_.log.warn("the secrets of {} stay readable, because the check is too large for a seal; shorten it", *key);
      key = plain_.erase(key);
      continue;
    }
    draft.update(*key, *value);
    ++count;
    ++key;
  }
  draft.note(fmt::format("sealed the secrets of {} checks; the history has them until its next compaction", count));
  return {};
}

}  // namespace witan::api::consul
