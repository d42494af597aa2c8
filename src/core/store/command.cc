#include "core/store/command.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/auth/tables.h"
#include "core/store/acl.h"
#include "core/store/command_layout.h"
#include "foundation/base/check.h"
#include "foundation/base/coding.h"
#include "foundation/base/message_codec.h"

namespace witan::store {
namespace {

// The fields of command.proto. Unknown fields are errors, because members that ignore different fields would get
// different states. New fields need a higher feature level (core C5).
struct CommandFormat : MessageFormat {
  static constexpr bool kSkipUnknownFields = false;
  static constexpr size_t kMaxElements = kMaxOperations;
  static constexpr size_t kMaxDepth = store::kMaxDepth;
  using Recursive = Txn;

  // The fields after the fixed part.
  static void fields(auto& v, Is<Command> auto& m) {
    v.field(7, m.header.session);
    v.field(8, m.header.attach_generation);
    v.field(9, m.header.principals);
    v.field(10, m.header.auth_revision);
    v.field(11, m.header.needs);
    v.field(12, m.header.remote);
    v.one_of(kFirstBodyField, m.body);
  }
  static void fields(auto& v, Is<auth::Need> auto& m) {
    v.field(1, m.resource, auth::kLastResource);
    v.field(2, m.verb, auth::Verb::Write);
    v.field(3, m.name);
    v.field(4, m.prefix);
    v.field(5, m.root);
    v.field(6, m.subject);
  }
  static void fields(auto& v, Is<AccessChange> auto& m) { v.field(1, m.change); }

  static void fields(auto& v, Is<QuotaChange> auto& m) {
    v.field(1, m.prefix);
    v.field(2, m.max_bytes);
    v.field(3, m.max_keys);
    v.field(4, m.limits_memory);
    v.field(5, m.max_memory);
  }
  static void fields(auto& v, Is<RevertedParent> auto& m) {
    v.field(1, m.length);
    v.field(2, m.acl);
    v.field(3, m.sequence, Revert::kMaxSequence);
  }
  static void fields(auto& v, Is<RevertedKey> auto& m) {
    v.field(1, m.key);
    v.field(2, m.expected);
    v.field(3, m.expected_acl);
    v.field(4, m.deletes);
    v.field(5, m.value);
    v.field(6, m.null_value);
    v.field(7, m.acl);
    v.field(8, m.kind, ZnodeKind::Ttl);
    v.field(9, m.ttl_ms);
    v.field(10, m.sequence, Revert::kMaxSequence);
    v.field(11, m.parents);
    v.field(12, m.companion);
    v.field(13, m.companion_value);
    v.field(14, m.sets_acl);
  }
  static void fields(auto& v, Is<Revert> auto& m) {
    v.field(1, m.keys);
    v.field(2, m.memory_ceiling);
  }
  static void fields(auto& v, Is<BackupNote> auto& m) {
    v.field(1, m.history);
    v.field(2, m.new_history);
    v.field(3, m.covered_ms);
    v.field(4, m.is_download);
  }
  static void fields(auto& v, Is<RestoreStep> auto& m) {
    v.field(1, m.kind, RestoreStep::Kind::Promote);
    v.field(2, m.above);
    v.field(3, m.sessions);
    v.field(4, m.key);
  }
  static void fields(auto&, Is<Nothing> auto&) {}
  static void fields(auto& v, Is<KeyRangeView> auto& m) {
    v.field(1, m.begin);
    if (v.kReads || !m.single) v.field(2, m.end);  // valid() rejects the end of a single key
    v.field(3, m.single);
  }
  static void fields(auto& v, Is<Put> auto& m) {
    v.field(1, m.key);
    v.field(2, m.value);
    v.field(3, m.lease);
    v.field(4, m.ignore_value);
    v.field(5, m.ignore_lease);
    v.field(6, m.want_previous);
    v.field(7, m.lease_kind, LeaseKind::Consul);
  }
  static void fields(auto& v, Is<DeleteRange> auto& m) {
    v.field(1, m.range);
    v.field(2, m.want_previous);
  }
  static void fields(auto& v, Is<Range> auto& m) {
    v.field(1, m.range);
    v.field(2, m.limit);
    v.field(3, m.revision);
    v.field(4, m.order, SortOrder::Descend);
    v.field(5, m.target, SortTarget::Value);
    v.field(6, m.keys_only);
    v.field(7, m.count_only);
    v.field(8, m.min_mod);
    v.field(9, m.max_mod);
    v.field(10, m.min_create);
    v.field(11, m.max_create);
    v.field(12, m.with_acls);
  }
  static void fields(auto& v, Is<Compare> auto& m) {
    v.field(1, m.range);
    v.field(2, m.target, CompareTarget::Lease);
    v.field(3, m.relation, Relation::NotEqual);
    v.field(4, m.number);
    v.field(5, m.value);
  }
  static void fields(auto& v, Is<Operation> auto& m) { v.one_of(1, m.what); }
  static void fields(auto& v, Is<Txn> auto& m) {
    v.field(1, m.compares);
    v.field(2, m.success);
    v.field(3, m.failure);
    v.field(4, m.despite_quota);
    v.field(5, m.despite_prefixes);
    v.field(6, m.despite_hold);
  }
  static void fields(auto& v, Is<Compact> auto& m) { v.field(1, m.revision); }

  static void fields(auto& v, Is<LeaseGrant> auto& m) {
    v.field(1, m.id);
    v.field(2, m.kind, LeaseKind::Consul);
    v.field(3, m.ttl_ms);
    v.field(4, m.despite_quota);
    v.field(5, m.max_owned);
  }
  static void fields(auto& v, Is<LeaseRevoke> auto& m) {
    v.field(1, m.id);
    v.field(2, m.kind, LeaseKind::Consul);
    v.field(3, m.generation);
  }
  static void fields(auto& v, Is<LeaseCleanup> auto& m) { v.field(1, m.id); }
  static void fields(auto& v, Is<LeaseCheckpoint::Item> auto& m) {
    v.field(1, m.id);
    v.field(2, m.remaining_ms);
  }
  static void fields(auto& v, Is<LeaseCheckpoint> auto& m) { v.field(1, m.items); }
  static void fields(auto& v, Is<SessionOpen> auto& m) {
    v.field(1, m.member_number);
    v.field(2, m.salt);
    v.field(3, m.ttl_ms);
  }
  static void fields(auto& v, Is<SessionAttach> auto& m) {
    v.field(1, m.id);
    v.field(2, m.ttl_ms);
    v.field(3, m.proven);
  }

  static void fields(auto& v, Is<AlarmChange> auto& m) {
    v.field(1, m.member.value);
    v.field(2, m.kind, AlarmKind::Corrupt);
    v.field(3, m.active);
  }
  static void fields(auto& v, Is<SettingsChange> auto& m) {
    v.field(1, m.memory_quota_bytes);
    v.field(2, m.history_bytes);
    v.field(3, m.min_lease_ttl_ms);
    v.field(4, m.enforce_znode_quotas);
    v.field(5, m.lease_keys_at_once);
  }

  static void fields(auto& v, Is<CreateZnode> auto& m) {
    v.field(1, m.path);
    v.field(2, m.value);
    v.field(3, m.null_value);
    v.field(4, m.acl);
    v.field(5, m.kind, ZnodeKind::Ttl);
    v.field(6, m.ephemeral);
    v.field(7, m.sequential);
    v.field(8, m.ttl_ms);
  }
  static void fields(auto& v, Is<DeleteZnode> auto& m) {
    v.field(1, m.path);
    v.field(2, m.expected);
    v.field(3, m.only_if_idle);
  }
  static void fields(auto& v, Is<SetZnode> auto& m) {
    v.field(1, m.path);
    v.field(2, m.value);
    v.field(3, m.null_value);
    v.field(4, m.expected);
  }
  static void fields(auto& v, Is<SetZnodeAcl> auto& m) {
    v.field(1, m.path);
    v.field(2, m.acl);
    v.field(3, m.expected);
  }
  static void fields(auto& v, Is<CheckZnode> auto& m) {
    v.field(1, m.path);
    v.field(2, m.expected);
  }
  static void fields(auto& v, Is<RefuseZnode> auto& m) { v.field(1, m.reason, Reason::QuotaExceeded); }
  static void fields(auto& v, Is<ZnodeOperation> auto& m) { v.one_of(1, m.what); }
  static void fields(auto& v, Is<ZnodeTxn> auto& m) { v.field(1, m.operations); }
  static void fields(auto& v, Is<ZnodeRead> auto& m) {
    v.field(1, m.query, ZnodeQuery::Ephemerals);
    v.field(2, m.path);
  }
  static void fields(auto& v, Is<ZnodeReads> auto& m) { v.field(1, m.reads); }

  using MessageFormat::valid;
  static bool valid(const KeyRangeView& m) { return !m.single || m.end.empty(); }
  static bool valid(const CreateZnode& m) { return (!m.null_value || m.value.empty()) && is_acl(m.acl); }
  static bool valid(const SetZnode& m) { return !m.null_value || m.value.empty(); }
  static bool valid(const SetZnodeAcl& m) { return is_acl(m.acl); }
  static bool valid(const RefuseZnode& m) { return m.reason != Reason::None; }
};
using CommandCodec = MessageCodec<CommandFormat>;

void write_fixed_part(char* out, const Header& header, uint32_t feature_level) {
  out[kFormatOffset - 1] = kFormatTag;
  set_fixed32(out + kFormatOffset, header.format);
  out[kFeatureOffset - 1] = kFeatureTag;
  set_fixed32(out + kFeatureOffset, feature_level);
  out[kStampOffset - 1] = kStampTag;
  set_fixed64(out + kStampOffset, static_cast<uint64_t>(header.stamp.ms));
  out[kMemberOffset - 1] = kMemberTag;
  set_fixed64(out + kMemberOffset, header.origin.member.value);
  out[kIncarnationOffset - 1] = kIncarnationTag;
  set_fixed64(out + kIncarnationOffset, header.origin.incarnation);
  out[kRequestOffset - 1] = kRequestTag;
  set_fixed64(out + kRequestOffset, header.origin.request);
}

// `what` is a Body or the content of an Operation.
template <class Variant>
bool names_lease_kind(const Variant& what) {
  if (const auto* const put = std::get_if<Put>(&what)) return put->lease_kind != LeaseKind::Etcd;
  const auto* const txn = std::get_if<Txn>(&what);
  const auto names = [](const Operation& operation) { return names_lease_kind(operation.what); };
  return txn != nullptr && (std::ranges::any_of(txn->success, names) || std::ranges::any_of(txn->failure, names));
}

template <class Variant>
bool names_quota(const Variant& what) {
  const auto* const txn = std::get_if<Txn>(&what);
  const auto names = [](const Operation& operation) { return names_quota(operation.what); };
  return txn != nullptr &&
         (txn->despite_quota || std::ranges::any_of(txn->success, names) || std::ranges::any_of(txn->failure, names));
}

// The feature level that a member needs to apply the command (core C5).
uint32_t feature_level_of(const Command& command) {
  if (const auto* const txn = std::get_if<Txn>(&command.body); txn != nullptr && txn->despite_hold) {
    return kFeatureOfRepairs;
  }
  if (const auto* const step = std::get_if<RestoreStep>(&command.body)) {
    return step->kind == RestoreStep::Kind::Promote ? kFeatureOfPromotions : kFeatureOfRestores;
  }
  if (const auto* const note = std::get_if<BackupNote>(&command.body); note != nullptr && note->is_download) {
    return kFeatureOfDownloads;
  }
  if (const auto* const access = std::get_if<AccessChange>(&command.body)) {
    const std::optional<auth::Change> change = auth::decode_change(access->change);
    if (change && uses_previous_credentials(change->put)) return kFeatureOfGrantOwners;
    if (change && uses_logouts_or_resets(change->put)) return kFeatureOfGrantOwners;
    if (change && uses_grants(change->put)) return kFeatureOfGrants;
    if (change && uses_logins(*change)) return kFeatureOfLogins;
  }
  if (const auto* const revert = std::get_if<Revert>(&command.body)) {
    const bool sets_acl = std::ranges::any_of(revert->keys, &RevertedKey::sets_acl);
    if (sets_acl || revert->memory_ceiling != 0) return kFeatureOfParentUndo;
  }
  if (std::holds_alternative<Revert>(command.body) || std::holds_alternative<BackupNote>(command.body)) {
    return kFeatureOfRecovery;
  }
  if (const auto* const quota = std::get_if<QuotaChange>(&command.body)) {
    return quota->limits_memory || quota->max_memory != 0 ? kFeatureOfTenants : kFeatureOfQuotas;
  }
  if (const auto* const txn = std::get_if<Txn>(&command.body); txn != nullptr && txn->despite_prefixes) {
    return kFeatureOfTenants;
  }
  if (!command.header.remote.empty()) return kFeatureOfHolders;
  const Body& body = command.body;
  const auto* const grant = std::get_if<LeaseGrant>(&body);
  const auto* const attach = std::get_if<SessionAttach>(&body);
  if (!command.header.needs.empty() || std::holds_alternative<AccessChange>(body) ||
      (grant != nullptr && grant->max_owned != 0) || (attach != nullptr && attach->proven)) {
    return kFeatureOfAccess;
  }
  if (names_quota(body) || (grant != nullptr && grant->despite_quota)) return kFeatureOfHealth;
  if (names_lease_kind(body) || (grant != nullptr && grant->kind == LeaseKind::Consul)) return kFeatureOfConsul;
  const auto* const revoke = std::get_if<LeaseRevoke>(&body);
  const auto* const settings = std::get_if<SettingsChange>(&body);
  if (std::holds_alternative<LeaseCleanup>(body) || (settings != nullptr && settings->lease_keys_at_once != 0)) {
    return kFeatureOfEnding;
  }
  const bool znodes = std::holds_alternative<ZnodeTxn>(body) || std::holds_alternative<ZnodeReads>(body) ||
                      std::holds_alternative<SessionOpen>(body) || std::holds_alternative<SessionAttach>(body) ||
                      (grant != nullptr && grant->kind == LeaseKind::ZooKeeper) ||
                      (revoke != nullptr && revoke->generation != 0) ||
                      (settings != nullptr && settings->enforce_znode_quotas != 0);
  return znodes ? kFeatureOfZnodes : 1;
}

}  // namespace

Blob encode(const Command& command) {
  Blob out = CommandCodec::encode(command, kFixedSize);
  write_fixed_part(out.mutable_data(), command.header,
                   std::max(command.header.feature_level, feature_level_of(command)));
  return out;
}

std::string Failure::explain(std::string_view message) const {
  return detail.empty() ? std::string(message) : fmt::format("{} ({})", message, detail.view());
}

void set_stamp(Blob& command, WallTime stamp) {
  CHECK(has_fixed_part(command), "the bytes are not a command");
  set_fixed64(command.mutable_data() + kStampOffset, static_cast<uint64_t>(stamp.ms));
}

void set_origin(Blob& command, const Origin& origin) {
  CHECK(has_fixed_part(command), "the bytes are not a command");
  char* const data = command.mutable_data();
  set_fixed64(data + kMemberOffset, origin.member.value);
  set_fixed64(data + kIncarnationOffset, origin.incarnation);
  set_fixed64(data + kRequestOffset, origin.request);
}

Result<Origin> origin_of(std::string_view command) {
  if (!has_fixed_part(command)) return fail(Code::Corrupt, "a log entry does not begin with the header of a command");
  return Origin{.member = MemberId(get_fixed64(command.data() + kMemberOffset)),
                .incarnation = get_fixed64(command.data() + kIncarnationOffset),
                .request = get_fixed64(command.data() + kRequestOffset)};
}

Result<Command> decode(std::string_view bytes) {
  Command command;
  Header& header = command.header;
  header.origin = TRY(origin_of(bytes));
  header.format = get_fixed32(bytes.data() + kFormatOffset);
  header.feature_level = get_fixed32(bytes.data() + kFeatureOffset);
  header.stamp = WallTime{static_cast<int64_t>(get_fixed64(bytes.data() + kStampOffset))};
  if (header.format != kCommandFormat || header.feature_level > kFeatureLevel || header.feature_level == 0) {
    return fail(Code::Refused,
                fmt::format("a log entry has format {} and needs feature level {}; this program supports format {} and "
                            "level {}: install a newer version",
                            header.format, header.feature_level, kCommandFormat, kFeatureLevel));
  }
  if (!CommandCodec::decode(bytes.substr(kFixedSize), command)) {
    return fail(Code::Corrupt, fmt::format("a log entry of {} bytes is not a well-formed command", bytes.size()));
  }
  return command;
}

}  // namespace witan::store
