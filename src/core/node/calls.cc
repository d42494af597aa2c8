#include "core/node/calls.h"

#include <optional>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "foundation/base/message_codec.h"

namespace witan::node {
namespace {

// A field of every reply. The other fields are absent if there is a refusal.
struct RefusedReply {
  std::optional<Error> error;
};
// A MemberChange: the position of its alternative, counted from 1, and the fields of all alternatives.
struct ChangeFields {
  uint64_t kind = 0;
  MemberId id;
  std::vector<std::string> peer_urls;
  bool learner = false;
  ReplaceMembers replace;
};
struct ChangeAnswerFields {
  ChangeBegun begun;
  std::optional<MemberFailure> failure;
};
struct DigestFields {
  uint32_t version = 0;
  std::optional<uint64_t> high;
  std::optional<uint64_t> low;
  bool known = false;
};

struct CallFormat : MessageFormat {
  static void fields(auto& v, Is<RefusedReply> auto& m) { v.field(15, m.error); }
  static void fields(auto& v, Is<Error> auto& m) {
    v.field(1, m.code);
    v.field(2, m.message);
  }

  // Messages with only one field.
  static void fields(auto& v, Is<raft::Index> auto& index) { v.field(1, index); }
  static void fields(auto& v, Is<raft::Term> auto& term) { v.field(1, term); }
  static void fields(auto& v, Is<std::vector<LeaseName>> auto& leases) { v.field(1, leases); }
  static void fields(auto& v, Is<std::vector<int64_t>> auto& ttls) { v.field(1, ttls); }

  static void fields(auto& v, Is<Inquirer> auto& m) {
    v.field(1, m.cluster_id);
    v.field(2, m.id);
    v.field(3, m.address);
    v.field(4, m.starting_cluster);
    v.field(5, m.starting_member);
    v.field(6, m.incarnation);
    v.field(7, m.serving_cluster);
    v.field(8, m.serving_at);
  }
  static void fields(auto& v, Is<Applicant> auto& m) {
    v.field(1, m.name);
    v.field(2, m.peer_url);
    v.field(3, m.directory_uuid);
    v.field(4, m.replace_after_ms);
    v.field(5, m.was_removed);
    v.field(6, m.cluster_id);
  }
  static void fields(auto& v, Is<Admitted> auto& m) {
    v.field(1, m.id);
    v.field(2, m.cluster);
  }
  static void fields(auto& v, Is<Pace> auto& m) {
    v.field(1, m.processor_us);
    v.field(2, m.disk_us);
  }
  static void fields(auto& v, Is<Forwarded> auto& m) {
    v.field(1, m.commands);
    v.field(2, m.term);
  }
  static void fields(auto& v, Is<raft::Accepted> auto& m) {
    v.field(1, m.term);
    v.field(2, m.first);
    v.field(3, m.last);
  }
  static void fields(auto& v, Is<LeaseName> auto& m) {
    v.field(1, m.id);
    v.field(2, m.kind);
  }
  static void fields(auto& v, Is<LeaseTime> auto& m) {
    v.field(1, m.found);
    v.field(2, m.granted_ms);
    v.field(3, m.remaining_ms);
  }
  static void fields(auto& v, Is<JoiningMember> auto& m) {
    v.field(1, m.number);
    v.field(2, m.peer_urls);
    v.field(3, m.zookeeper);
    v.field(4, m.learner);
    v.field(5, m.election_port);
  }
  static void fields(auto& v, Is<ChangeFields> auto& m) {
    v.field(1, m.kind);
    v.field(2, m.id);
    v.field(3, m.peer_urls);
    v.field(4, m.learner);
    v.field(5, m.replace.joining);
    v.field(6, m.replace.leaving);
    v.field(7, m.replace.whole);
    v.field(8, m.replace.expected_version);
  }
  static void fields(auto& v, Is<ChangeAnswerFields> auto& m) {
    v.field(1, m.begun.index);
    v.field(2, m.begun.term);
    v.field(3, m.begun.subject);
    v.field(4, m.failure);
  }
  static void fields(auto& v, Is<MemberInfo> auto& m) {
    v.field(1, m.id);
    v.field(2, m.name);
    v.field(3, m.peer_urls);
    v.field(4, m.client_urls);
    v.field(5, m.is_learner);
    v.field(6, m.number);
    v.field(7, m.zookeeper);
    v.field(8, m.election_port);
  }
  static void fields(auto& v, Is<MembersAnswer> auto& m) {
    v.field(1, m.cluster_id);
    v.field(2, m.token);
    v.field(3, m.members);
    v.field(4, m.version);
    v.field(5, m.from);
    v.field(6, m.confirmed);
  }
  static void fields(auto& v, Is<DigestFields> auto& m) {
    v.field(1, m.version);
    v.fixed64(2, m.high);
    v.fixed64(3, m.low);
    v.field(4, m.known);
  }

  using MessageFormat::valid;
  static bool valid(const Forwarded& m) { return !m.commands.empty(); }
  static bool valid(const ChangeFields& m) { return m.kind >= 1 && m.kind <= std::variant_size_v<MemberChange>; }
};
using CallCodec = MessageCodec<CallFormat>;

template <class M>
Result<M> read_request(std::string_view bytes, std::string_view what) {
  M m{};
  if (!CallCodec::decode(bytes, m)) return fail(Code::Corrupt, fmt::format("{} from a peer does not decode", what));
  return m;
}

// Reads a reply, which is either a refusal or an M.
template <class M>
Result<M> read_reply(std::string_view bytes, std::string_view what) {
  auto refused = TRY(read_request<RefusedReply>(bytes, what));
  if (refused.error) return std::unexpected(std::move(*refused.error));
  return read_request<M>(bytes, what);
}

// Sets the fields that the alternatives of a MemberChange have.
struct ChangeWriter {
  ChangeFields& out;

  void operator()(const AddMember& change) const {
    out.peer_urls = change.peer_urls;
    out.learner = change.learner;
  }
  void operator()(const RemoveMember& change) const { out.id = change.id; }
  void operator()(const UpdateMember& change) const {
    out.id = change.id;
    out.peer_urls = change.peer_urls;
  }
  void operator()(const PromoteMember& change) const { out.id = change.id; }
  void operator()(const ReplaceMembers& change) const { out.replace = change; }
};

}  // namespace

Blob encode_refusal(const Error& error) { return CallCodec::encode(RefusedReply{error}); }

Blob encode_forward(raft::Term term, const std::vector<Blob>& commands) {
  return CallCodec::encode(Forwarded{.term = term, .commands = commands});
}
Result<Forwarded> decode_forward(std::string_view bytes) { return read_request<Forwarded>(bytes, "a forwarded batch"); }
Blob encode_accepted(const raft::Accepted& accepted) { return CallCodec::encode(accepted); }
Result<raft::Accepted> decode_accepted(std::string_view bytes) {
  return read_reply<raft::Accepted>(bytes, "the answer to a forwarded batch");
}

Blob encode_index(raft::Index index) { return CallCodec::encode(index); }
Result<raft::Index> decode_index(std::string_view bytes) { return read_reply<raft::Index>(bytes, "a read index"); }

Blob encode_term(raft::Term term) { return CallCodec::encode(term); }
Result<raft::Term> decode_term(std::string_view bytes) {
  return read_request<raft::Term>(bytes, "the term of a LogEnd call");
}

Blob encode_renewals(const std::vector<LeaseName>& leases) { return CallCodec::encode(leases); }
Result<std::vector<LeaseName>> decode_renewals(std::string_view bytes) {
  return read_request<std::vector<LeaseName>>(bytes, "a renewal report");
}
Blob encode_ttls(const std::vector<int64_t>& ttls_ms) { return CallCodec::encode(ttls_ms); }
Result<std::vector<int64_t>> decode_ttls(std::string_view bytes) {
  return read_reply<std::vector<int64_t>>(bytes, "the answer to a renewal report");
}

Blob encode_lease_time(const LeaseTime& time) { return CallCodec::encode(time); }
Result<LeaseTime> decode_lease_time(std::string_view bytes) { return read_reply<LeaseTime>(bytes, "a lease's time"); }

Blob encode_change(const MemberChange& change) {
  ChangeFields fields{.kind = change.index() + 1};
  std::visit(ChangeWriter{fields}, change);
  return CallCodec::encode(fields);
}

Result<MemberChange> decode_change(std::string_view bytes) {
  ChangeFields fields = TRY(read_request<ChangeFields>(bytes, "a change of members"));
  switch (fields.kind) {
    case 1: return AddMember{std::move(fields.peer_urls), fields.learner};
    case 2: return RemoveMember{fields.id};
    case 3: return UpdateMember{fields.id, std::move(fields.peer_urls)};
    case 4: return PromoteMember{fields.id};
    default: return std::move(fields.replace);
  }
}

Blob encode_change_answer(const ChangeAnswer& answer) {
  return CallCodec::encode(answer ? ChangeAnswerFields{.begun = *answer, .failure = {}}
                                  : ChangeAnswerFields{.begun = {}, .failure = answer.error()});
}

Result<ChangeAnswer> decode_change_answer(std::string_view bytes) {
  const auto fields = TRY(read_reply<ChangeAnswerFields>(bytes, "the answer to a change of members"));
  if (fields.failure) return ChangeAnswer(std::unexpected(*fields.failure));
  return ChangeAnswer(fields.begun);
}

Blob encode_members(const MembersAnswer& answer) { return CallCodec::encode(answer); }
Result<MembersAnswer> decode_members(std::string_view bytes) {
  return read_reply<MembersAnswer>(bytes, "a list of members");
}

peer::Call whereabouts_call(const Inquirer& sender) {
  return {static_cast<uint8_t>(CallKind::Whereabouts), peer::Priority::Control, CallCodec::encode(sender)};
}
Result<Inquirer> decode_inquirer(std::string_view bytes) { return read_request<Inquirer>(bytes, "an inquiry"); }

Blob encode_applicant(const Applicant& applicant) { return CallCodec::encode(applicant); }
Result<Applicant> decode_applicant(std::string_view bytes) { return read_request<Applicant>(bytes, "an application"); }
Blob encode_admitted(const Admitted& admitted) { return CallCodec::encode(admitted); }
Result<Admitted> decode_admitted(std::string_view bytes) { return read_reply<Admitted>(bytes, "an admission"); }

Blob encode_pace(const Pace& pace) { return CallCodec::encode(pace); }
Result<Pace> decode_pace(std::string_view bytes) { return read_reply<Pace>(bytes, "a pace"); }

Blob encode_digest(const DigestAnswer& answer) {
  DigestFields fields{.version = answer.version};
  if (answer.digest) {
    fields.high = answer.digest->high;
    fields.low = answer.digest->low;
    fields.known = true;
  }
  return CallCodec::encode(fields);
}

Result<DigestAnswer> decode_digest(std::string_view bytes) {
  const auto fields = TRY(read_reply<DigestFields>(bytes, "a digest"));
  DigestAnswer answer{.version = fields.version, .digest = {}};
  if (fields.known) answer.digest = store::Digest{fields.high.value_or(0), fields.low.value_or(0)};
  return answer;
}

}  // namespace witan::node
