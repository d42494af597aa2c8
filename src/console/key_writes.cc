// The endpoint that changes keys: one transaction with the rules of etcd's API.
#include <algorithm>
#include <deque>
#include <set>
#include <string>
#include <utility>
#include <variant>

#include "api/common/member_keys.h"
#include "api/common/reserve.h"
#include "console/call.h"

namespace witan::console {
namespace {

// A retry of a task has a condition and a pin for each of its 100 dependencies.
constexpr size_t kMaxWriteParts = 256;

class TxnBuilder {
 public:
  explicit TxnBuilder(const Visitor& visitor) : visitor_(visitor) {}

  Result<> add_condition(const wire::Json& in) {
    const std::string_view key = TRY(key_of(in["key"]));
    TRY(require(auth::Verb::Read, store::KeyRange::single(key)));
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
    TRY(require(auth::Verb::Write, store::KeyRange::single(key)));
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
    TRY(require(auth::Verb::Read, discovery::prefix_range(prefix)));
    TRY(require(auth::Verb::Write, discovery::prefix_range(prefix)));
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

  Result<> require(auth::Verb verb, const store::KeyRange& range) const {
    if (visitor_.may(verb, range)) return {};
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
  if (const auto* refused = std::get_if<node::NotApplied>(&outcome)) return std::unexpected(error_of(*refused));
  const auto* const done = std::get_if<node::Done>(&outcome);
  if (done == nullptr) return fail(Code::Unknown, "the cluster has not answered: the change may still take effect");
  if (done->reply.failure) return std::unexpected(error_of(done->reply.failure));
  call.out.field("succeeded", std::get<store::TxnResult>(done->reply.result).succeeded);
  return {};
}

void audit_write(const Call& call, std::string_view target, const Result<>& result) {
  using enum api::AuditRecord::Outcome;
  const auto failure = !result && result.error().code == Code::Refused ? Denied : Failed;
  call.context.access.audit(
      {"console", "write", call.visitor.subject, call.visitor.remote, target, result ? Done : failure});
}

}  // namespace

Result<> write_keys(const CallPtr& call) {
  const bool uses_reserve = call->in("use_reserve").flag();
  TxnBuilder builder(call->visitor);
  if (Result<> built = build_txn(*call, builder); !built) {
    audit_write(*call, builder.target(), built);
    return built;
  }
  auto on_outcome = [call, target = builder.target()](const node::Outcome& outcome) {
    Result<> result = write_outcome(*call, outcome);
    audit_write(*call, target, result);
    call->finish(std::move(result));
  };
  node::Client& client = call->context.client;
  const Visitor& visitor = call->visitor;
  if (uses_reserve) {
    api::propose_with_reserve(client, {visitor.subject, visitor.requester}, builder.txn(), std::move(on_outcome));
  } else {
    client.propose(visitor.caller(), builder.txn(), std::move(on_outcome));
  }
  return {};
}

}  // namespace witan::console
