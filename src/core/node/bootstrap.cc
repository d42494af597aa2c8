#include "core/node/bootstrap.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "core/node/calls.h"
#include "core/node/membership.h"
#include "core/peer/peer.h"
#include "foundation/base/guard.h"
#include "foundation/base/planted.h"

namespace witan::node {
namespace {

std::string list_cluster(const Options& options) {
  std::string text;
  for (const auto& member : options.initial_cluster) {
    text += fmt::format("{}{}={}", text.empty() ? "" : ",", member.name, member.peer_url);
  }
  return text;
}

Result<> check_own_entry(const Options& options) {
  for (const auto& member : options.initial_cluster) {
    // Founders with equal names use their addresses as names, until each member has published its name.
    if (member.name != options.name && "http://" + member.name != options.peer_url) continue;
    if (member.peer_url == options.peer_url) return {};
    return fail(Code::Invalid,
                fmt::format("--initial-cluster gives {} the address {}, but this member advertises {}; make "
                            "--peer-advertise and --initial-cluster agree",
                            options.name, member.peer_url, options.peer_url));
  }
  return fail(Code::Invalid, fmt::format("--initial-cluster '{}' does not name this member '{}'; add {}={} to it or "
                                         "correct --name",
                                         list_cluster(options), options.name, options.name, options.peer_url));
}

// Joiner: asks the members of a running cluster in turn for this member's identity.
class Joiner final : public Preparation, public peer::Handler {
 public:
  static constexpr int kRounds = 10;
  static constexpr int kRoundsWithAddition = 40;  // members that start together are added one at a time

  Joiner(const Options& options, const Environment& environment, std::string uuid,
         Function<void(Result<Identity>)> done)
      : options_(options), loop_(environment.loop), uuid_(std::move(uuid)), done_(std::move(done)),
        peers_(std::in_place, peer::Options{}, environment.loop, environment.network,
               Rng(environment.seed).fork("join"), *this, Logger(environment.log, "join")) {
    for (const auto& member : options_.initial_cluster) {
      if (member.peer_url == options_.peer_url) continue;
      if (auto address = env::parse_address(member.peer_url)) targets_.push_back(std::move(*address));
    }
  }

  void ask_next() {
    if (targets_.empty()) {
      return finish(
          fail(Code::Invalid, "to join an existing cluster, --join or --initial-cluster must name its other members"));
    }
    if (next_ == targets_.size() * (options_.adds_itself ? kRoundsWithAddition : kRounds))
      return finish(fail(Code::Unavailable, last_error_));
    const env::Address& target = targets_[next_++ % targets_.size()];
    peers_->call_address(target, {static_cast<uint8_t>(CallKind::AskMembers), peer::Priority::Control, Blob("")},
                         seconds(2), [this, target](peer::CallResult reply) { on_reply(target, std::move(reply)); });
  }

  // Members send nothing to a joining member.
  void on_message(raft::Envelope) override {}
  void on_call(MemberId, peer::Call, peer::Responder) override {}
  void on_unreachable(MemberId) override {}
  std::unique_ptr<peer::SnapshotSink> on_snapshot(MemberId, raft::Term, raft::SnapshotMeta, uint64_t) override {
    return nullptr;
  }

 private:
  void on_reply(const env::Address& target, peer::CallResult reply) {
    if (!reply)
      return retry(fmt::format("no member of the cluster answered; the last one asked, {}: {}{}", target.text(),
                               reply.error().message, options_.adds_itself ? "; --join needs peer ports" : ""));
    const auto answer = decode_members(reply->view());
    if (!answer) return retry(fmt::format("{}: {}", target.text(), answer.error().message));
    answers_.insert_or_assign(answer->from, *answer);
    if (!answer->confirmed && !completes_quorum(*answer) && !planted(Bug::JoinerAcceptsAnyList)) {
      return retry(
          fmt::format("{} knows no leader that could confirm the list of members: start the other members, "
                      "or name those that are members now in {}",
                      target.text(), options_.adds_itself ? "--join" : "--initial-cluster"));
    }
    for (const MemberInfo& member : answer->members) {
      if (options_.adds_itself && !member.name.empty() && (is_self(member) || member.name == options_.name)) {
        return finish(fail(Code::Exists, fmt::format("the member {0} has this name or address: choose others, or run "
                                                     "`witan member remove {0}` if that member has lost its data",
                                                     member.name)));
      }
      if (!is_self(member)) continue;
      return finish(Identity{.cluster_id = answer->cluster_id,
                             .member = member.id,
                             .name = options_.name,
                             .directory_uuid = uuid_,
                             .token = answer->token,
                             .initial_configuration = {},
                             .known_members = std::string(reply->view())});
    }
    if (options_.adds_itself) return ask_for_addition(target);
    retry(
        fmt::format("the cluster has no member with the peer address {}; add it first: "
                    "witan member add {} --peer-urls={}",
                    options_.peer_url, options_.name, options_.peer_url));
  }

  // The next list shows whether the addition was committed.
  void ask_for_addition(const env::Address& target) {
    const peer::Call call{static_cast<uint8_t>(CallKind::Join), peer::Priority::Control, Blob(options_.peer_url)};
    peers_->call_address(target, call, seconds(2), [this](const peer::CallResult& reply) {
      if (!reply) return retry("the cluster has not added this member: " + reply.error().message);
      const Result<ChangeAnswer> answer = decode_change_answer(reply->view());
      if (!answer) return retry("the cluster has not added this member: " + answer.error().message);
      const bool is_full = !*answer && answer->error() == MemberFailure::TooManyLearners;
      retry(is_full ? "the cluster has too many learners and spares: see `witan member list`, and remove one"
                    : "the cluster has not added this member: see `witan status`");
    });
  }

  bool is_self(const MemberInfo& member) const {
    return std::ranges::find(member.peer_urls, options_.peer_url) != member.peer_urls.end();
  }

  // Without a quorum there is no leader, perhaps because this member is missing: it was added as a voter and has never
  // started. The list is accepted if the members that have it form a quorum together with this member, because the list
  // could not change without them (core M6a).
  bool completes_quorum(const MembersAnswer& list) const {
    size_t voters = 0;
    size_t agree = 0;
    bool wanted = false;
    for (const MemberInfo& member : list.members) {
      if (member.is_learner) continue;
      ++voters;
      const auto known = answers_.find(member.id);
      agree += known != answers_.end() && known->second.version == list.version ? 1 : 0;
      wanted = wanted || (is_self(member) && member.name.empty());
    }
    const bool newest =
        std::ranges::none_of(answers_, [&](const auto& known) { return known.second.version > list.version; });
    return wanted && newest && agree + 1 >= voters / 2 + 1;
  }

  void retry(std::string why) {
    last_error_ = std::move(why);
    loop_.call_at(loop_.now() + milliseconds(500), guard_.wrap([this] { ask_next(); }));
  }

  void finish(Result<Identity> result) {
    // Posted, because a call of peers_ may be on the stack. `done` runs last, because it may destroy the loop's
    // environment.
    loop_.post(guard_.wrap([this, result = std::move(result)]() mutable {
      Function<void(Result<Identity>)> done = std::move(done_);
      peers_.reset();
      done(std::move(result));
    }));
  }

  const Options options_;
  env::Loop& loop_;
  const std::string uuid_;
  Function<void(Result<Identity>)> done_;
  std::optional<peer::Peers> peers_;  // until the result is known
  std::vector<env::Address> targets_;
  std::map<MemberId, MembersAnswer> answers_;  // the last answer of each member
  size_t next_ = 0;
  std::string last_error_;
  Guard guard_;
};

}  // namespace

std::vector<Options::Initial> first_members(const std::vector<founding::Founder>& founders) {
  std::set<std::string> names;
  for (const founding::Founder& founder : founders) names.insert(founder.name);
  std::vector<Options::Initial> out;
  out.reserve(founders.size());
  for (const founding::Founder& founder : founders) {
    out.push_back({.name = names.size() == founders.size() ? founder.name : founder.address,
                   .peer_url = "http://" + founder.address,
                   .directory_uuid = founder.directory_uuid});
  }
  return out;
}

std::vector<founding::Founder> first_members_of(const Identity& identity) {
  std::vector<founding::Founder> out;
  const auto add = [&](const std::vector<std::string>& urls, const std::string& name, const std::string& uuid) {
    if (const auto address = env::parse_address(urls.empty() ? "" : urls.front())) {
      out.push_back({address->text(), name, uuid});
    }
  };
  if (const auto joined = decode_members(identity.known_members)) {
    for (const MemberInfo& member : joined->members) add(member.peer_urls, member.name, "");
  }
  if (const auto founded = raft::decode_configuration(identity.initial_configuration)) {
    for (const raft::Member& member : founded->members) {
      const MemberRecord record = record_of(member);
      add(record.peer_urls, record.name, record.directory_uuid);
    }
  }
  return out;
}

std::string make_uuid(Rng& rng) {
  const uint64_t a = rng.next();
  const uint64_t b = rng.next();
  return fmt::format("{:08x}-{:04x}-4{:03x}-{:04x}-{:012x}", a >> 32, (a >> 16) & 0xffff, a & 0xfff,
                     0x8000 | ((b >> 48) & 0x3fff), b & 0xffffffffffff);
}

Result<Identity> make_initial_identity(const Options& options, const std::string& directory_uuid) {
  TRY(check_own_entry(options));
  std::vector<InitialMember> members;
  std::string uuid = directory_uuid;
  for (const auto& member : options.initial_cluster) {
    const auto same = std::ranges::find_if(
        members, [&](const InitialMember& m) { return m.name == member.name || m.peer_url == member.peer_url; });
    if (same != members.end()) {
      return fail(Code::Invalid, fmt::format("--initial-cluster names {} at {} and {} at {}: names and addresses must "
                                             "differ",
                                             same->name, same->peer_url, member.name, member.peer_url));
    }
    members.push_back({member.name, member.peer_url, member.number, member.learner, member.zookeeper,
                       member.election_port, member.directory_uuid});
    if (member.peer_url == options.peer_url && !member.directory_uuid.empty()) uuid = member.directory_uuid;
  }
  // A cluster of one can record the address at once, because no other member has to compute the same configuration.
  if (members.size() == 1) members.front().zookeeper = options.zookeeper;
  const std::string token = options.token.value_or("witan-cluster");
  const raft::Configuration configuration = initial_configuration(members, token);
  std::vector<uint64_t> ids;
  for (const raft::Member& member : configuration.members) ids.push_back(member.id.value);
  return Identity{.cluster_id = make_cluster_id(ids, token),
                  .member = MemberId(make_member_id({options.peer_url}, token, 0)),
                  .name = options.name,
                  .directory_uuid = uuid,
                  .token = token,
                  .initial_configuration = raft::encode(configuration),
                  .known_members = {}};
}

std::unique_ptr<Preparation> join_cluster(const Options& options, const Environment& environment,
                                          std::string directory_uuid, Function<void(Result<Identity>)> done) {
  auto joiner = std::make_unique<Joiner>(options, environment, std::move(directory_uuid), std::move(done));
  joiner->ask_next();
  return joiner;
}

}  // namespace witan::node
