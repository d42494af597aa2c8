#include "core/node/consensus/membership_server.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/planted.h"

namespace witan::node {
namespace {

bool has_directory(const raft::Member* member, const std::string& uuid) {
  return member != nullptr && record_of(*member).directory_uuid == uuid;
}

// Returns the member that a published record describes: the caller, unless the caller has relayed the record.
MemberId publisher_of(const MemberRecord& record, MemberId caller, const raft::Configuration& configuration) {
  if (record.directory_uuid.empty() || has_directory(configuration.find(caller), record.directory_uuid)) return caller;
  for (const raft::Member& member : configuration.members) {
    if (has_directory(&member, record.directory_uuid)) return member.id;
  }
  return caller;
}

}  // namespace

// ---- Changes ------------------------------------------------------------------------------------

void MembershipServer::change(MemberChange change, Function<void(Result<ChangeAnswer>)> done) {
  auto plan = [change = std::move(change)](const raft::Configuration& now, const ChangeContext& context) {
    return plan_change(now, change, context);
  };
  change_by(std::move(plan), std::move(done));
}

// Checks which members respond now, by the heartbeats that follow the request. Earlier contact is not enough: a member
// that has just failed would count as active for a while, and its last message may still arrive (core M5b).
void MembershipServer::change_by(Plan plan, Function<void(Result<ChangeAnswer>)> done) {
  const RequestTime asked{driver_.loop().now(), driver_.raft().round()};
  driver_.confirm_leadership(
      [this, asked, plan = std::move(plan), done = std::move(done)](Result<raft::Index> led) mutable {
        if (!led) return done(std::unexpected(std::move(led.error())));
        begin_change(std::move(plan), asked, std::move(done));
      });
}

void MembershipServer::begin_change(Plan plan, RequestTime asked, Function<void(Result<ChangeAnswer>)> done) {
  if (!driver_.is_leader()) return done(fail(Code::NotLeader, "this member is no longer the leader"));
  env::Loop& loop = driver_.loop();
  ChangeContext context{.now = loop.wall(),
                        .token = options_.token,
                        .progress = driver_.raft().progress(),
                        .self = driver_.self(),
                        .last_index = driver_.raft().last_index(),
                        .max_learners = options_.max_learners,
                        .reachable = options_.reachable};
  for (raft::Progress& peer : context.progress) {
    if (!planted(Bug::RemovalCountsRecentMembers)) peer.recently_active = peer.round > asked.round;
  }
  auto planned = plan(driver_.raft().configuration(), context);
  if (planned) return propose_change(std::move(*planned), std::move(done));
  const MemberFailure why = planned.error();
  const bool unheard = why == MemberFailure::Unhealthy || why == MemberFailure::LearnerNotReady;
  if (!unheard || !options_.reachable || loop.now() >= asked.when + driver_.options().election) {
    return done(ChangeAnswer(std::unexpected(why)));
  }
  // A quorum has responded. The other members get a little more time.
  loop.call_at(loop.now() + driver_.options().heartbeat / 2,
               [this, asked, plan = std::move(plan), done = std::move(done)]() mutable {
                 begin_change(std::move(plan), asked, std::move(done));
               });
}

void MembershipServer::propose_change(PlannedChange planned, Function<void(Result<ChangeAnswer>)> done) {
  driver_.feed(raft::ProposeMembership{.target = std::move(planned.target), .only_in = driver_.status().term},
               [subject = planned.subject, done = std::move(done)](raft::ProposeResult result) mutable {
                 if (result) return done(ChangeAnswer(ChangeBegun{result->last, result->term, subject}));
                 if (result.error().code == Code::Refused) {
                   return done(ChangeAnswer(std::unexpected(MemberFailure::ChangeInProgress)));
                 }
                 done(std::unexpected(std::move(result.error())));
               });
}

void MembershipServer::answer_change(const peer::Call& call, peer::Responder respond) {
  auto wanted = decode_change(call.payload.view());
  if (!wanted) return respond(encode_refusal(wanted.error()));
  change(std::move(*wanted), [respond = std::move(respond)](Result<ChangeAnswer> answer) mutable {
    respond(answer ? encode_change_answer(*answer) : encode_refusal(answer.error()));
  });
}

// ---- Records of started members -----------------------------------------------------------------

// A member whose directory differs from the recorded one was wiped and has lost its vote, so it is refused until it is
// removed and added again (core M1b).
void MembershipServer::record(MemberId id, const MemberRecord& published, Function<void(Result<>)> done) {
  raft::Configuration target = driver_.raft().configuration();
  const auto member = std::ranges::find(target.members, id, &raft::Member::id);
  if (member == target.members.end()) return done(fail(Code::NotFound, "not a member"));
  MemberRecord record = record_of(*member);
  if (!record.directory_uuid.empty() && record.directory_uuid != published.directory_uuid) {
    return done(
        fail(Code::Refused,
             fmt::format("member {:x} is known with another data directory; remove it and add it again", id.value)));
  }
  // The version is that of /zookeeper/config, which contains only the addresses in this record (core T4).
  const bool has_moved = published.has_cluster_file && record.peer_urls != published.peer_urls;
  const bool shows = record.zookeeper != published.zookeeper || has_moved;
  if (has_moved) record.peer_urls = published.peer_urls;
  record.has_cluster_file = published.has_cluster_file;
  record.name = published.name;
  record.client_urls = published.client_urls;
  record.zookeeper = published.zookeeper;
  record.wishes = published.wishes;
  record.directory_uuid = published.directory_uuid;
  record.moved_to = unlisted_url(record, published);
  member->info = encode(record);
  if (target == driver_.raft().configuration()) return done({});
  if (shows) ++target.version;
  if (shows || target.changed == WallTime{}) target.changed = driver_.loop().wall();
  driver_.feed(raft::ProposeMembership{.target = std::move(target), .only_in = driver_.status().term},
               [done = std::move(done)](raft::ProposeResult result) mutable {
                 if (!result) return done(std::unexpected(std::move(result.error())));
                 done({});
               });
}

void MembershipServer::answer_publish(MemberId from, const peer::Call& call, peer::Responder respond) {
  const auto published = decode_member(call.payload.view());
  if (!published) return respond(encode_refusal(published.error()));
  if (!driver_.status().ready_to_serve) {
    // Relayed once, because the caller and the leader may both have moved (core M1e). A leader of an older version
    // takes the record for this member's own, and refuses it if it knows this member's directory.
    const raft::Configuration& certain = driver_.raft().committed_configuration();
    if (has_directory(certain.find(from), published->directory_uuid) &&
        !has_directory(certain.find(driver_.self()), "")) {
      calls_.call_leader(CallKind::Publish, peer::Priority::Control, call.payload, driver_.options().election,
                         [](Result<Blob>) {});
    }
    return respond(encode_refusal(Error{Code::NotLeader, "the called member is not ready as leader yet"}));
  }
  const MemberId publisher = publisher_of(*published, from, driver_.raft().configuration());
  record(publisher, *published, [this, respond = std::move(respond)](Result<> result) mutable {
    respond(result ? encode_index(driver_.raft().last_index()) : encode_refusal(result.error()));
  });
}

// ---- Joining members ----------------------------------------------------------------------------

// A joining member takes its identity from the reply and keeps it, so the list must be current (core M6): it comes from
// the leader, after a quorum has confirmed its leadership. Other members forward the call to the leader. Without a
// leader they send their own list, marked as unconfirmed, because the joining member may be the one that the quorum
// lacks.
void MembershipServer::answer_members(MemberId from, peer::Responder respond) {
  if (driver_.is_leader()) {
    return driver_.confirm_leadership([this, respond = std::move(respond)](Result<raft::Index> led) mutable {
      respond(member_list(led.has_value() && driver_.raft().configuration_committed()));
    });
  }
  if (from != kNoMember) {
    return respond(encode_refusal(Error{Code::NotLeader, "the called member is not the leader"}));
  }
  calls_.call_leader(CallKind::AskMembers, peer::Priority::Control, Blob(""), driver_.options().election,
                     [this, respond = std::move(respond)](Result<Blob> reply) mutable {
                       respond(reply && decode_members(reply->view()) ? *reply : member_list(false));
                     });
}

// The caller has proved the cluster key or its certificate, as every peer must (core M11).
void MembershipServer::answer_join(MemberId from, const peer::Call& call, peer::Responder respond) {
  constexpr size_t kLongestUrl = 512;
  if (call.payload.size() > kLongestUrl) return respond(encode_change_answer(std::unexpected(MemberFailure::BadUrls)));
  if (!driver_.is_leader() && from == kNoMember) {
    return calls_.call_leader(CallKind::Join, peer::Priority::Control, call.payload, driver_.options().election,
                              [respond = std::move(respond)](Result<Blob> reply) mutable {
                                respond(reply ? *reply : encode_refusal(reply.error()));
                              });
  }
  AddMember add{.peer_urls = {std::string(call.payload.view())}, .learner = true, .by_itself = true};
  change(std::move(add), [respond = std::move(respond)](Result<ChangeAnswer> answer) mutable {
    respond(answer ? encode_change_answer(*answer) : encode_refusal(answer.error()));
  });
}

MembersAnswer MembershipServer::list(bool confirmed) const {
  const raft::Configuration& newest = driver_.raft().configuration();
  return MembersAnswer{.cluster_id = options_.cluster_id,
                       .token = options_.token,
                       .members = list_members(newest),
                       .version = newest.version,
                       .from = driver_.self(),
                       .confirmed = confirmed && !newest.joint};
}

}  // namespace witan::node
