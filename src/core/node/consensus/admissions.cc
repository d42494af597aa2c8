#include "core/node/consensus/admissions.h"

#include <algorithm>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/planted.h"
#include "foundation/base/printable.h"

namespace witan::node {
namespace {

Result<Applicant> read_applicant(std::string_view bytes) {
  constexpr size_t kLongestApplication = 1024;  // the record is copied into every later configuration
  Applicant applicant = TRY(decode_applicant(bytes));
  applicant.peer_url = TRY(env::parse_address(applicant.peer_url)).url();
  if (bytes.size() <= kLongestApplication && !applicant.name.empty() && !applicant.directory_uuid.empty())
    return applicant;
  return fail(Code::Invalid, "a new member needs a short name and a directory");
}

// Gives the applicant the place that `witan member add` has made, or else a new place as a learner.
std::expected<PlannedChange, MemberFailure> plan_admission(const Applicant& applicant, MemberId place,
                                                           const raft::Configuration& now,
                                                           const ChangeContext& context) {
  MemberRecord record{.directory_uuid = applicant.directory_uuid,
                      .name = applicant.name,
                      .peer_urls = {applicant.peer_url},
                      .has_cluster_file = true};
  record.wishes.replace_after_ms = applicant.replace_after_ms;
  raft::Configuration target = now;
  std::erase(target.barred, applicant.name);
  if (place == kNoMember) return plan_newcomer(target, std::move(record), context);
  raft::Member& member = *std::ranges::find(target.members, place, &raft::Member::id);
  record.number = record_of(member).number;
  member.info = encode(record);
  return PlannedChange{std::move(target), place};
}

// Returns the reply after a membership change. The reply is an error even after a success, because the applicant is
// admitted only when its next call finds its directory in the committed membership.
Error reason_to_ask_again(const Result<ChangeAnswer>& answer) {
  if (!answer) return answer.error();
  const bool is_full = !*answer && (answer->error() == MemberFailure::TooManyLearners ||
                                    answer->error() == MemberFailure::NumbersUsedUp);
  return {Code::Unavailable, is_full ? "it has too many learners or members: see `witan member list`, and remove one"
                                     : "its members are changing"};
}

}  // namespace

void Admissions::answer(MemberId from, const peer::Call& call, peer::Responder respond) {
  Result<Applicant> applicant = read_applicant(call.payload.view());
  if (!applicant) return respond(encode_refusal(applicant.error()));
  const Blob no_quorum = encode_refusal(
      {Code::NotLeader, "it has no leader: start a majority of its members, or see --recover if their disks are lost"});
  if (!parts_.driver.is_leader() && from == kNoMember) {
    return parts_.calls.call_leader(CallKind::Admit, peer::Priority::Control, call.payload,
                                    parts_.driver.options().election,
                                    [no_quorum, respond = std::move(respond)](const Result<Blob>& reply) mutable {
                                      respond(reply.value_or(no_quorum));
                                    });
  }
  parts_.driver.confirm_leadership([this, no_quorum, applicant = std::move(*applicant),
                                    respond = std::move(respond)](const Result<raft::Index>& led) mutable {
    led ? decide(applicant, std::move(respond)) : respond(no_quorum);
  });
}

void Admissions::decide(const Applicant& applicant, peer::Responder respond) {
  const raft::Raft& raft = parts_.driver.raft();
  const MembersAnswer cluster = parts_.membership.list(raft.configuration_committed());
  if (cluster.cluster_id != applicant.cluster_id)
    return respond(encode_refusal({Code::Refused, "another cluster answers at its address"}));
  if (!cluster.confirmed) return respond(encode_refusal({Code::Unavailable, "its members are changing"}));
  for (const raft::Member& member : raft.configuration().members) {
    if (record_of(member).directory_uuid == applicant.directory_uuid)
      return respond(encode_admitted({member.id, cluster}));
  }
  Result<MembershipServer::Plan> plan = next_change(applicant);
  if (!plan) return respond(encode_refusal(plan.error()));
  // Two applicants with one name may have been judged on the same membership, and only the first one may be added.
  auto if_unchanged = [judged = raft.configuration(), plan = std::move(*plan)](const raft::Configuration& now,
                                                                               const ChangeContext& context) mutable {
    return now == judged ? plan(now, context) : std::unexpected(MemberFailure::VersionMismatch);
  };
  parts_.membership.change_by(std::move(if_unchanged),
                              [respond = std::move(respond)](const Result<ChangeAnswer>& answer) mutable {
                                respond(encode_refusal(reason_to_ask_again(answer)));
                              });
}

Result<MembershipServer::Plan> Admissions::next_change(const Applicant& applicant) const {
  const raft::Configuration& configuration = parts_.driver.raft().configuration();
  const bool is_listed = parts_.wanted.contains(applicant.name);
  if (!parts_.wanted.empty() && !is_listed) return fail(Code::Refused, "the leader's --members-file lacks its name");
  MemberId place;  // a member that `witan member add` has created for this address, and that has never run
  for (const MemberInfo& member : list_members(configuration)) {
    if (member.name.empty() && std::ranges::count(member.peer_urls, applicant.peer_url) > 0) place = member.id;
    if (member.name != applicant.name) continue;
    TRY(check_replaceable(member, applicant));
    // A voter stays until the applicant has caught up. A learner has no vote that the cluster would miss.
    if (!member.is_learner) continue;
    parts_.log.info("removing the silent learner {}, because an empty server has its name", member.id);
    return [id = member.id](const raft::Configuration& now, const ChangeContext& context) {
      return plan_change(now, RemoveMember{id}, context);
    };
  }
  const bool is_listed_again = is_listed && std::ranges::count(configuration.barred, applicant.name) == 0;
  if (applicant.was_removed && place == kNoMember && !is_listed_again) {
    return fail(
        Code::Refused,
        fmt::format("this server was removed; to let it join again, run `witan member add {} --learner --peer-urls {}`",
                    applicant.name, applicant.peer_url));
  }
  return std::bind_front(plan_admission, applicant, place);
}

Result<> Admissions::check_replaceable(const MemberInfo& namesake, const Applicant& applicant) const {
  const std::string other =
      printable(fmt::format("the member {} at {}", namesake.name, fmt::join(namesake.peer_urls, ",")));
  if (applicant.was_removed) {
    return fail(
        Code::Refused,
        other + " has this name now, and a removed server replaces no member: use that member's disk, or an empty one");
  }
  const Duration election = parts_.driver.options().election;
  const Duration limit = replacement_limit(applicant.replace_after_ms, election);
  const Duration silence = parts_.followers.of(namesake.id).silent;
  if (silence >= limit || planted(Bug::LiveMemberReplaced)) return {};
  if (silence < election)
    return fail(Code::Refused, other + " has this name and answers: stop that member, or choose another --name");
  return fail(Code::Refused, fmt::format("{} has this name, and is replaced after {} s of silence (--replace-after)",
                                         other, limit / seconds(1)));
}

}  // namespace witan::node
