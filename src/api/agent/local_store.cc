#include "api/agent/local_store.h"

#include <utility>

#include "foundation/base/check.h"

namespace witan::agent {

// The store keeps views into the encoded command.
store::Applied LocalStore::execute(const store::Body& body) {
  const Blob bytes = store::encode(store::Command{.header = {.stamp = loop_.wall()}, .body = body});
  const auto command = store::decode(bytes.view());
  CHECK(command.has_value(), "{}", command.error().message);
  return store_.apply(store_.applied_index() + 1, *command, true);
}

store::Reply LocalStore::apply(const store::Body& body) {
  store::Applied applied = execute(body);
  if (const auto* grant = std::get_if<store::LeaseGrant>(&body)) restart_lease(grant->id);
  if (const auto* revoke = std::get_if<store::LeaseRevoke>(&body)) lease_ends_.erase(revoke->id);
  if (!applied.changes) return std::move(applied.reply);
  // No reader needs the history.
  execute(store::Compact{store_.revision()});
  store_.compact_step(SIZE_MAX);
  if (listener_ != nullptr) {
    loop_.post(guard_.wrap([this, batch = std::move(applied.changes)] { listener_->on_changes({&batch, 1}); }));
  }
  return std::move(applied.reply);
}

int64_t LocalStore::restart_lease(store::LeaseId id) {
  const std::optional<store::LeaseInfo> lease = store_.lease(id);
  if (!lease) return 0;
  lease_ends_.try_emplace(id, loop_).first->second.start(
      milliseconds(lease->ttl_ms), [this, id, kind = lease->kind] { apply(store::LeaseRevoke{id, kind}); });
  return lease->ttl_ms;
}

template <class Value, class Done>
void LocalStore::answer(Value value, Done done) {
  loop_.post(guard_.wrap([value = std::move(value), done = std::move(done)]() mutable { done(std::move(value)); }));
}

void LocalStore::propose(const node::Caller& caller, const store::Body& body, Function<void(node::Outcome)> done) {
  if (caller.requester.has_left()) return answer(node::abandoned(), std::move(done));
  answer(node::Done{apply(body)}, std::move(done));
}

void LocalStore::read(const node::Caller& /*caller*/, const store::Body& body, node::Consistency /*consistency*/,
                      node::LongRead /*options*/, Function<void(node::Answer<node::Done>)> done) {
  answer(node::Done{store_.read(std::get<store::Txn>(body))}, std::move(done));
}

void LocalStore::sync(Function<void(node::Answer<store::Revision>)> done) {
  answer(store_.revision(), std::move(done));
}

void LocalStore::renew_lease(const node::Caller& /*caller*/, store::LeaseId id, store::LeaseKind /*kind*/,
                             Function<void(node::Answer<node::LeaseRenewal>)> done) {
  answer(node::LeaseRenewal{restart_lease(id)}, std::move(done));
}

// An empty list would make the view ask again for ever.
void LocalStore::settled_members(Function<void(node::Answer<std::vector<node::MemberInfo>>)> done) {
  answer(std::unexpected(node::NotApplied{.message = "a client agent has no members"}), std::move(done));
}

}  // namespace witan::agent
