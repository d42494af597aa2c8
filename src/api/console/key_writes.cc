// The endpoint that changes keys: one transaction with the rules of etcd's API.
#include <algorithm>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "api/console/call.h"
#include "core/serving/member_keys.h"
#include "core/serving/reserve.h"

namespace witan::console {
namespace {

// A retry of a task has a condition and a pin for each of its 100 dependencies.
constexpr size_t kMaxWriteParts = 256;

class TxnBuilder {
 public:
  explicit TxnBuilder(const Visitor& visitor) : visitor_(visitor) {}

  Result<> add_condition(const wire::Json& in) {
    const std::string_view key = TRY(key_of(in["key"]));
    TRY(require_key(auth::Verb::Read, key));
    store::Compare compare{.range = {.begin = key, .single = true}, .target = store::CompareTarget::ModRevision};
    compare.relation = in["exists"].flag() ? store::Relation::Greater : store::Relation::Equal;
    compare.number = revision_of(in["modified"]);
    txn_.compares.push_back(compare);
    return {};
  }

  Result<> add_change(const wire::Json& in) {
    if (in["prefix"]) return delete_prefix(in);
    const std::string_view key = TRY(key_of(in["key"]));
    target_.append(target_.empty() ? "" : " ").append(key.substr(0, api::AuditRecord::kMaxTarget));
    if (!changed_.insert(key).second) return fail(Code::Invalid, "a write changes each key at most once");
    TRY(require_key(auth::Verb::Write, key));
    if (in["delete"].flag()) {
      if (!api::client_may_delete(key)) return member_key();
      txn_.success.push_back({store::DeleteRange{.range = {.begin = key, .single = true}}});
      return {};
    }
    if (!api::client_may_write(key)) return member_key();
    const std::string_view value = keep(TRY(bytes_of(in["value"])));
    txn_.success.push_back({store::Put{.key = key, .value = value, .ignore_lease = in["keep_lease"].flag()}});
    return {};
  }

  // The views refer to this object.
  const store::Txn& txn() const { return txn_; }
  const std::string& target() const { return target_; }
  size_t bytes() const { return bytes_; }
  // For store::Header::needs; empty if the rights on keys suffice. The needs replace all other checks of the store, so
  // they must cover every part.
  Result<std::vector<auth::Need>> needs() const {
    if (!needs_rules_) return std::vector<auth::Need>();
    if (has_other_keys_) return fail(Code::Invalid, "change Consul's entries and other keys in separate writes");
    return entries_;
  }

 private:
  static std::unexpected<Error> member_key() {
    return fail(Code::Refused, "only members write this key: change the lock or the session through Consul's API");
  }
  static int64_t revision_of(const wire::Json& in) {
    return static_cast<int64_t>(std::min<uint64_t>(in.number<uint64_t>(), INT64_MAX - 1));
  }

  // Deletes no key that is newer than the count which the visitor has confirmed.
  Result<> delete_prefix(const wire::Json& in) {
    const std::string_view prefix = TRY(key_of(in["prefix"]));
    const std::string_view end = keep(auth::end_of_prefix(prefix));
    target_ = prefix;
    TRY(require_prefix(auth::Verb::Read, prefix));
    TRY(require_prefix(auth::Verb::Write, prefix));
    if (!api::client_may_delete(prefix)) return member_key();
    txn_.compares.push_back({.range = {prefix, end},
                             .target = store::CompareTarget::CreateRevision,
                             .relation = store::Relation::Less,
                             .number = revision_of(in["counted_at"]) + 1});
    for (const std::string_view guarded : {api::kAttributes, api::kLockDelays, api::kSessions}) {
      if (!guarded.starts_with(prefix)) continue;
      txn_.compares.push_back(
          {.range = {guarded, keep(auth::end_of_prefix(guarded))}, .target = store::CompareTarget::CreateRevision});
    }
    txn_.success.push_back({store::DeleteRange{.range = {prefix, end}}});
    return {};
  }

  Result<> require_key(auth::Verb verb, std::string_view key) {
    return require(verb, store::KeyRange::single(key), visitor_.entries.on_key(verb, key));
  }
  Result<> require_prefix(auth::Verb verb, std::string_view prefix) {
    return require(verb, discovery::prefix_range(prefix), visitor_.entries.on_prefix(verb, prefix));
  }
  // `entry` is the same right by Consul's rules, if the visitor has that right.
  Result<> require(auth::Verb verb, const store::KeyRange& range, const std::optional<auth::Need>& entry) {
    const bool has_key_right = visitor_.may(verb, range);
    if (!has_key_right) needs_rules_ = true;
    if (entry) {
      entries_.push_back(*entry);
    } else {
      has_other_keys_ = true;
    }
    if (has_key_right || entry) return {};
    return std::unexpected(denied(verb == auth::Verb::Read ? "read these keys" : "write these keys"));
  }
  Result<std::string_view> key_of(const wire::Json& in) {
    const std::string_view key = keep(TRY(bytes_of(in)));
    if (key.empty()) return fail(Code::Invalid, "a key must not be empty");
    return key;
  }
  std::string_view keep(std::string text) {
    bytes_ += text.size();
    return texts_.emplace_back(std::move(text));
  }

  const Visitor& visitor_;
  std::deque<std::string> texts_;
  std::set<std::string_view> changed_;
  store::Txn txn_;
  std::string target_;  // for the audit log
  size_t bytes_ = 0;
  std::vector<auth::Need> entries_;
  bool has_other_keys_ = false;  // `entries_` does not cover all parts
  bool needs_rules_ = false;     // only Consul's rules allow one of the parts
};

Result<> build_txn(const Call& call, TxnBuilder& builder) {
  const std::vector<wire::Json> conditions = call.in("conditions").items();
  const std::vector<wire::Json> changes = call.in("changes").items();
  if (conditions.size() + changes.size() > kMaxWriteParts) return fail(Code::Invalid, "the write has too many parts");
  if (changes.size() > 1 && std::ranges::any_of(changes, [](const wire::Json& one) { return bool(one["prefix"]); })) {
    return fail(Code::Invalid, "the deletion of a prefix must be the only change");
  }
  for (const wire::Json& change : changes) TRY(builder.add_change(change));
  for (const wire::Json& condition : conditions) TRY(builder.add_condition(condition));
  TRY(call.document.check());
  if (changes.empty()) return fail(Code::Invalid, "the write has no change");
  if (builder.bytes() > call.context.options.max_write_bytes) {
    return fail(Code::Invalid, "the write is larger than max-request-bytes");
  }
  return {};
}

Result<> write_outcome(Call& call, const node::Outcome& outcome) {
  TRY(result_of(outcome));
  call.out.field("succeeded", std::get<store::TxnResult>(std::get<node::Done>(outcome).reply.result).succeeded);
  return {};
}

}  // namespace

Result<> write_keys(const CallPtr& call) {
  const bool uses_reserve = call->in("use_reserve").flag();
  TxnBuilder builder(call->visitor);
  Result<> built = build_txn(*call, builder);
  call->target = builder.target();
  if (!built) return built;
  const std::vector<auth::Need> needs = TRY(builder.needs());
  auto on_outcome = [call](const node::Outcome& outcome) { call->finish(write_outcome(*call, outcome)); };
  node::Client& client = call->context.client;
  const Visitor& visitor = call->visitor;
  if (uses_reserve && needs.empty()) {
    api::propose_with_reserve(client, {visitor.subject, visitor.requester}, builder.txn(), std::move(on_outcome));
  } else {
    node::Caller caller = visitor.caller();
    caller.needs = needs;
    client.propose(caller, builder.txn(), std::move(on_outcome));
  }
  return {};
}

}  // namespace witan::console
