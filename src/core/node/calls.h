// Calls between members besides raft messages: payloads of peer::Call in protobuf's wire format.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/node/client.h"
#include "core/node/membership.h"
#include "core/raft/raft.h"
#include "core/store/store.h"
#include "foundation/base/blob.h"
#include "foundation/base/result.h"

namespace witan::node {

enum class CallKind : uint8_t {
  Forward = 1,    // commands for the leader to append
  ReadIndex = 2,  // the index that a linearizable read must wait for
  RenewLeases = 3,
  LeaseTime = 4,
  ChangeMembers = 5,
  Publish = 6,     // a started member reports its name, client URLs and directory UUID to the leader
  AskMembers = 7,  // a joining member may make only this call, Join, Whereabouts and Admit
  Digest = 8,      // the digest of the state at an entry (core S7)
  Rebuild = 9,     // the leader reports that the state of the called member differs from the majority's
  // The end of the leader's log. The log contains the proposals that the sender forwarded before this call up to this
  // index, or never (core P2).
  LogEnd = 10,
  Report = 11,     // the state of the called member for a console. Request: empty. Reply: see Node::on_report()
  TokenUses = 12,  // the login tokens in use at the sender. Reply: those of the called member
  Trial = 13,      // the findings of a trial of access control. Request: empty or "clear". Reply: an auth::TrialReport
  Join = 14,       // adds a learner. Request: its peer URL. Reply: as for ChangeMembers
  Whereabouts = 15,
  Admit = 16,
  Pace = 17,
};

// A refusal has a code and a text. The refused call had no effect.
Blob encode_refusal(const Error& error);

// Forward. Request: the commands, and the term that the sender believes to be current. Reply: the position of the
// commands in the log, or a refusal (core P1).
struct Forwarded {
  raft::Term term;
  std::vector<Blob> commands;
};
Blob encode_forward(raft::Term term, const std::vector<Blob>& commands);
Result<Forwarded> decode_forward(std::string_view bytes);
Blob encode_accepted(const raft::Accepted& accepted);
Result<raft::Accepted> decode_accepted(std::string_view bytes);

// ReadIndex. Request: empty. Reply: the index.
Blob encode_index(raft::Index index);
Result<raft::Index> decode_index(std::string_view bytes);

// LogEnd. Request: the term whose leader is called. Reply: the last index of its log, as in ReadIndex, or a refusal.
Blob encode_term(raft::Term term);
Result<raft::Term> decode_term(std::string_view bytes);

// RenewLeases. Request: ids. Reply: the TTL of each lease in milliseconds, 0 if the lease does not exist.
struct LeaseName {
  store::LeaseId id;
  store::LeaseKind kind = store::LeaseKind::Etcd;
};
Blob encode_renewals(const std::vector<LeaseName>& leases);
Result<std::vector<LeaseName>> decode_renewals(std::string_view bytes);
Blob encode_ttls(const std::vector<int64_t>& ttls_ms);
Result<std::vector<int64_t>> decode_ttls(std::string_view bytes);

// LeaseTime. Request: one lease, as in RenewLeases. Reply: found, granted and remaining time. The called member does
// not send the keys, because the sender reads the keys from its own state.
Blob encode_lease_time(const LeaseTime& time);
Result<LeaseTime> decode_lease_time(std::string_view bytes);

// ChangeMembers. Request: the change. Reply: its position in the log, or a refusal. The sender learns the outcome from
// its own log, as with commands (core P1), because the leader may be the removed member.
Blob encode_change(const MemberChange& change);
Result<MemberChange> decode_change(std::string_view bytes);
using ChangeResult = std::expected<MembersChanged, MemberFailure>;
struct ChangeBegun {
  raft::Index index;
  raft::Term term;
  MemberId subject;  // the member that was added, changed or removed

  friend bool operator==(const ChangeBegun&, const ChangeBegun&) = default;
};
using ChangeAnswer = std::expected<ChangeBegun, MemberFailure>;
Blob encode_change_answer(const ChangeAnswer& answer);
Result<ChangeAnswer> decode_change_answer(std::string_view bytes);

// Publish. Request: the sender's record; its id is known from the connection. Reply: empty, or a refusal.
// AskMembers. Request: empty. Reply: the cluster and its members.
struct MembersAnswer {
  uint64_t cluster_id = 0;
  std::string token;
  std::vector<MemberInfo> members;
  uint64_t version = 0;  // of the list
  MemberId from;         // the member that has this list
  // True if a quorum has confirmed the leadership of the sender of the list; if false, the list may be outdated.
  bool confirmed = false;
};
Blob encode_members(const MembersAnswer& answer);
Result<MembersAnswer> decode_members(std::string_view bytes);

// Whereabouts. Request: the sender, whose ids are 0 if it has no data. Reply: a founding::ServerReport.
struct Inquirer {
  uint64_t cluster_id = 0;
  MemberId id;
  std::string address;
  // A starting member asks about itself with only these fields, so that no release takes an address from a copy.
  uint64_t starting_cluster = 0;
  MemberId starting_member{};
  uint64_t incarnation = 0;
  // A serving member that asks at its seeds has only these fields, so that another cluster there can ask back.
  uint64_t serving_cluster = 0;
  std::string serving_at{};
};
peer::Call whereabouts_call(const Inquirer& sender);
Result<Inquirer> decode_inquirer(std::string_view bytes);

// Admit (core M16). Request: a server without a member. Reply: its id and the members, or the reason to ask again.
struct Applicant {
  std::string name;
  std::string peer_url;
  std::string directory_uuid;
  uint32_t replace_after_ms = 0;  // the silence after which a member of this name is given up
  bool was_removed = false;       // the server has the data of a removed member
  uint64_t cluster_id = 0;        // of the cluster that the server has chosen
};
struct Admitted {
  MemberId id;
  MembersAnswer cluster;
};
Blob encode_applicant(const Applicant& applicant);
Result<Applicant> decode_applicant(std::string_view bytes);
Blob encode_admitted(const Admitted& admitted);
Result<Admitted> decode_admitted(std::string_view bytes);

// Pace (core M14). Request: empty. Reply: the recent mean delays of the called member.
struct Pace {
  uint32_t processor_us = 0;  // of a timer
  uint32_t disk_us = 0;       // of a write to the log
};
Blob encode_pace(const Pace& pace);
Result<Pace> decode_pace(std::string_view bytes);

// Digest. Request: an index, as in ReadIndex's reply. Reply: the digest at this index, if it is known. Rebuild: both
// are empty.
struct DigestAnswer {
  uint32_t version = 0;
  std::optional<store::Digest> digest;
};
Blob encode_digest(const DigestAnswer& answer);
Result<DigestAnswer> decode_digest(std::string_view bytes);

}  // namespace witan::node
