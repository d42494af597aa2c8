#include "core/node/membership.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "foundation/base/check.h"
#include "foundation/base/coding.h"
#include "foundation/base/digest.h"
#include "foundation/base/planted.h"

namespace witan::node {
namespace {

constexpr uint32_t kLastNumber = 254;  // the number is the first byte of session ids
constexpr size_t kMostRemoved = 4096;
constexpr size_t kMostJoinedLearners = 8;  // each costs the leader as much as a follower
constexpr size_t kMostPredecessors = 16;
constexpr size_t kMostBarred = 254;

uint64_t first_eight_bytes(const std::array<unsigned char, 20>& digest) {
  uint64_t v = 0;
  for (int i = 0; i < 8; ++i) v = v << 8 | digest[static_cast<size_t>(i)];
  return v;
}

raft::Member* find(raft::Configuration& configuration, MemberId id) {
  for (raft::Member& member : configuration.members) {
    if (member.id == id) return &member;
  }
  return nullptr;
}

raft::Member* find_number(raft::Configuration& configuration, uint32_t number) {
  for (raft::Member& member : configuration.members) {
    if (record_of(member).number == number) return &member;
  }
  return nullptr;
}

// Returns a number that no member ever had, or if all were used, the lowest free one (core M1a).
std::optional<uint32_t> free_number(raft::Configuration& configuration) {
  if (configuration.last_number < kLastNumber) return configuration.last_number + 1;
  for (uint32_t number = 1; number <= kLastNumber; ++number) {
    if (find_number(configuration, number) == nullptr) return number;
  }
  return std::nullopt;
}

// If the same addresses were removed in the current second, make_member_id() returns an id that must not be reused. The
// id of a later second is used instead.
MemberId fresh_id(const raft::Configuration& configuration, const std::vector<std::string>& urls,
                  const ChangeContext& context) {
  for (int64_t at_s = context.now.ms / 1000;; ++at_s) {
    const MemberId id(make_member_id(urls, context.token, at_s));
    if (configuration.find(id) == nullptr && !std::ranges::binary_search(configuration.removed, id)) return id;
  }
}

// The list is limited. If it is full, another id is dropped from it; should that member ever return, it is treated as
// an unknown member (core M1d).
void note_removed(raft::Configuration& configuration, MemberId id) {
  std::vector<MemberId>& removed = configuration.removed;
  if (std::ranges::binary_search(removed, id)) return;  // 0.4.0 may have recovered this member while it was leaving
  if (removed.size() >= kMostRemoved) {
    removed.erase(removed.begin() + static_cast<ptrdiff_t>(configuration.version % removed.size()));
  }
  removed.insert(std::ranges::lower_bound(removed, id), id);
}

bool url_in_use(const raft::Configuration& configuration, const std::vector<std::string>& urls, MemberId except) {
  for (const raft::Member& member : configuration.members) {
    if (member.id == except) continue;
    const MemberRecord record = record_of(member);
    for (const std::string& url : urls) {
      if (std::ranges::find(record.peer_urls, url) != record.peer_urls.end()) return true;
    }
  }
  return false;
}

// Normalises "host:port" to "http://host:port".
std::expected<std::vector<std::string>, MemberFailure> checked_urls(const std::vector<std::string>& urls) {
  std::vector<std::string> out;
  for (const std::string& url : urls) {
    const auto address = env::parse_address(url);
    if (!address) return std::unexpected(MemberFailure::BadUrls);
    out.push_back(address->url());
  }
  if (out.empty()) return std::unexpected(MemberFailure::BadUrls);
  std::ranges::sort(out);
  return out;
}

const raft::Progress* progress_of(const ChangeContext& context, MemberId id) {
  const auto p = std::ranges::find(context.progress, id, &raft::Progress::id);
  return p == context.progress.end() ? nullptr : &*p;
}

bool is_active(const ChangeContext& context, MemberId id) {
  const raft::Progress* const p = progress_of(context, id);
  return id == context.self || (p != nullptr && p->recently_active);
}

// As in etcd, a learner is ready when its log has reached 90 % of the leader's last index.
bool is_ready(const ChangeContext& context, MemberId id) {
  const raft::Progress* const p = progress_of(context, id);
  return id == context.self ||
         (p != nullptr && p->recently_active && p->match.value * 10 >= context.last_index.value * 9);
}

// etcd's strict reconfiguration check: the voters that have started must be a quorum after the change.
bool enough_started(const raft::Configuration& target) {
  size_t voters = 0;
  size_t started = 0;
  for (const raft::Member& member : target.members) {
    if (member.incoming != raft::Suffrage::Voter) continue;
    ++voters;
    if (!record_of(member).name.empty()) ++started;
  }
  return voters > 0 && started >= voters / 2 + 1;
}

// Whether the voters for which `good` is true are a quorum after the change.
bool have_quorum(bool good(const ChangeContext&, MemberId), const raft::Configuration& target,
                 const ChangeContext& context) {
  size_t voters = 0;
  size_t those = 0;
  for (const raft::Member& member : target.members) {
    if (member.incoming != raft::Suffrage::Voter) continue;
    ++voters;
    if (good(context, member.id)) ++those;
  }
  return those >= voters / 2 + 1;
}

// Spares do not use up the learners of the operator.
bool has_room_for_learner(const raft::Configuration& now, const AddMember& add, const ChangeContext& context) {
  const auto counts = [&](const MemberInfo& member) {
    return member.is_learner && (add.by_itself || !member.is_spare);
  };
  const auto learners = static_cast<size_t>(std::ranges::count_if(list_members(now), counts));
  return learners < (add.by_itself ? kMostJoinedLearners : context.max_learners);
}

using Planned = std::expected<PlannedChange, MemberFailure>;

// Gives `record` a new id and a number.
Planned with_new_member(const raft::Configuration& now, MemberRecord record, raft::Suffrage suffrage,
                        const ChangeContext& context) {
  PlannedChange planned{.target = now, .subject = fresh_id(now, record.peer_urls, context)};
  const auto number = free_number(planned.target);
  if (!number) return std::unexpected(MemberFailure::NumbersUsedUp);
  planned.target.last_number = std::max(planned.target.last_number, *number);
  record.number = *number;
  planned.target.members.push_back({.id = planned.subject, .incoming = suffrage, .info = encode(record)});
  std::ranges::sort(planned.target.members, {}, &raft::Member::id);
  return planned;
}

// A name that stays in the cluster is not barred: its new member has replaced the old one.
void bar_removed_names(const raft::Configuration& now, raft::Configuration& target) {
  const std::vector<MemberInfo> staying = list_members(target);
  for (const raft::Member& member : now.members) {
    const MemberRecord record = record_of(member);
    if (!record.has_cluster_file || std::ranges::count(staying, record.name, &MemberInfo::name) > 0) continue;
    if (target.barred.size() >= kMostBarred) target.barred.erase(target.barred.begin());
    target.barred.push_back(record.name);
  }
}

Planned with_next_version(Planned planned, const ChangeContext& context) {
  if (planned) {
    ++planned->target.version;
    planned->target.changed = context.now;
  }
  return planned;
}

Planned plan_add(const raft::Configuration& now, const AddMember& add, const ChangeContext& context) {
  auto urls = TRY(checked_urls(add.peer_urls));
  // A new voter counts for the quorum at once. If it cannot connect to this member, the quorum may be lost.
  if (!context.reachable) return std::unexpected(MemberFailure::Unhealthy);
  if (url_in_use(now, urls, kNoMember)) return std::unexpected(MemberFailure::PeerUrlExists);
  if (add.learner && !has_room_for_learner(now, add, context)) {
    return std::unexpected(MemberFailure::TooManyLearners);
  }
  const raft::Suffrage suffrage = add.learner ? raft::Suffrage::Learner : raft::Suffrage::Voter;
  PlannedChange planned = TRY(with_new_member(now, {.peer_urls = urls}, suffrage, context));
  if (!add.learner && now.members.size() > 1) {
    if (!enough_started(planned.target)) return std::unexpected(MemberFailure::NotEnoughStarted);
    // The new voter counts as soon as the change is in the log (thesis 4.1), although it has not started yet. With one
    // of three members down, the change could not be committed before the new voter runs.
    if (!have_quorum(is_active, planned.target, context)) return std::unexpected(MemberFailure::Unhealthy);
  }
  return planned;
}

Planned plan_remove(const raft::Configuration& now, const RemoveMember& remove, const ChangeContext& context) {
  const MemberId id = remove.id;
  if (now.find(id) == nullptr) return std::unexpected(MemberFailure::NotFound);
  PlannedChange planned{.target = now, .subject = id};
  std::erase_if(planned.target.members, [&](const raft::Member& m) { return m.id == id; });
  note_removed(planned.target, id);
  if (now.is_voter(id)) {
    if (!enough_started(planned.target)) return std::unexpected(MemberFailure::NotEnoughStarted);
    // Removing a stopped member never costs the quorum; removing a running one may.
    if (!have_quorum(is_active, planned.target, context)) return std::unexpected(MemberFailure::Unhealthy);
  }
  return planned;
}

Planned plan_update(const raft::Configuration& now, const UpdateMember& update) {
  const MemberId id = update.id;
  PlannedChange planned{.target = now, .subject = id};
  raft::Member* member = find(planned.target, id);
  if (member == nullptr) return std::unexpected(MemberFailure::NotFound);
  auto urls = TRY(checked_urls(update.peer_urls));
  MemberRecord record = record_of(*member);
  // Two members that have swapped their addresses are listed at the same address between their updates.
  const bool runs_there = urls == std::vector{record.moved_to};
  if (!runs_there && url_in_use(now, urls, id)) return std::unexpected(MemberFailure::PeerUrlExists);
  if (record.peer_urls != urls) record.election_port = 0;  // it belonged to the old address
  record.peer_urls = urls;
  member->info = encode(record);
  return planned;
}

Planned plan_promote(const raft::Configuration& now, const PromoteMember& promote, const ChangeContext& context) {
  const MemberId id = promote.id;
  PlannedChange planned{.target = now, .subject = id};
  raft::Member* member = find(planned.target, id);
  if (member == nullptr) return std::unexpected(MemberFailure::NotFound);
  if (!now.is_learner(id)) return std::unexpected(MemberFailure::NotLearner);
  if (!is_ready(context, id)) return std::unexpected(MemberFailure::LearnerNotReady);
  member->incoming = raft::Suffrage::Voter;
  if (!enough_started(planned.target)) return std::unexpected(MemberFailure::NotEnoughStarted);
  return planned;
}

// Handles one joining member of a ReplaceMembers: changes the member with this number, or adds a new one.
std::expected<void, MemberFailure> join(PlannedChange& planned, const JoiningMember& joiner,
                                        const ChangeContext& context) {
  auto urls = TRY(checked_urls(joiner.peer_urls));
  const raft::Suffrage suffrage = joiner.learner ? raft::Suffrage::Learner : raft::Suffrage::Voter;
  if (raft::Member* const member = find_number(planned.target, joiner.number)) {
    MemberRecord record = record_of(*member);
    if (urls != record.peer_urls && url_in_use(planned.target, urls, member->id)) {
      return std::unexpected(MemberFailure::PeerUrlExists);
    }
    std::vector<std::string> known = record.peer_urls;
    std::ranges::sort(known);
    if (!std::ranges::includes(known, urls)) record.peer_urls = urls;
    record.zookeeper = joiner.zookeeper;
    record.election_port = joiner.election_port;
    member->info = encode(record);
    member->incoming = suffrage;
    planned.subject = member->id;
    return {};
  }
  if (joiner.number == 0 || joiner.number > kLastNumber) return std::unexpected(MemberFailure::NumbersUsedUp);
  if (url_in_use(planned.target, urls, kNoMember)) return std::unexpected(MemberFailure::PeerUrlExists);
  const MemberId id = fresh_id(planned.target, urls, context);
  planned.target.last_number = std::max(planned.target.last_number, joiner.number);
  planned.target.members.push_back(raft::Member{.id = id,
                                                .incoming = suffrage,
                                                .outgoing = raft::Suffrage::None,
                                                .info = encode(MemberRecord{.number = joiner.number,
                                                                            .directory_uuid = {},
                                                                            .name = {},
                                                                            .peer_urls = urls,
                                                                            .client_urls = {},
                                                                            .zookeeper = joiner.zookeeper,
                                                                            .election_port = joiner.election_port})});
  std::ranges::sort(planned.target.members, {}, &raft::Member::id);
  planned.subject = id;
  return {};
}

// Records in `spare` the voter that the spare replaces. The predecessors of that voter are inherited, because their
// place stays taken when one spare replaces another.
void note_predecessor(raft::Member& spare, const raft::Member& voter) {
  MemberRecord record = record_of(spare);
  record.predecessors = record_of(voter).predecessors;
  record.predecessors.push_back(voter.id);
  if (record.predecessors.size() > kMostPredecessors) record.predecessors.erase(record.predecessors.begin());
  spare.info = encode(record);
}

Planned plan_replace(const raft::Configuration& now, const ReplaceMembers& replace, const ChangeContext& context) {
  if (replace.expected_version && *replace.expected_version != now.version) {
    return std::unexpected(MemberFailure::VersionMismatch);
  }
  PlannedChange planned{.target = now, .subject = context.self};
  std::map<uint32_t, JoiningMember> joining;  // if a number occurs twice, the second entry is used
  for (const JoiningMember& joiner : replace.joining) joining.insert_or_assign(joiner.number, joiner);
  std::erase_if(planned.target.members, [&](const raft::Member& member) {
    const uint32_t number = record_of(member).number;
    const bool joins = joining.contains(number);
    const bool named = std::ranges::find(replace.leaving, number) != replace.leaving.end();
    const bool leaves = !joins && (named || replace.whole);
    if (leaves) note_removed(planned.target, member.id);
    return leaves;
  });
  for (const auto& [number, joiner] : joining) {
    TRY(join(planned, joiner, context));
    if (replace.needs_ready_joiners && !is_ready(context, planned.subject) && !planted(Bug::LaggingSparePromoted)) {
      return std::unexpected(MemberFailure::LearnerNotReady);
    }
  }
  const auto left = std::ranges::find_if(now.members, [&](const raft::Member& member) {
    return now.is_voter(member.id) && planned.target.find(member.id) == nullptr;
  });
  if (left != now.members.end() && is_spare(now, planned.subject) && planned.target.is_voter(planned.subject)) {
    note_predecessor(*find(planned.target, planned.subject), *left);
  }
  if (!enough_started(planned.target)) return std::unexpected(MemberFailure::NotEnoughStarted);
  // Members that are far behind cannot acknowledge the change before they have caught up, so they are not counted.
  if (!have_quorum(is_ready, planned.target, context)) return std::unexpected(MemberFailure::Unhealthy);
  return planned;
}

}  // namespace

Blob encode(const MemberRecord& record) {
  std::string out;
  FieldWriter w(out);
  w.uint(1, record.number);
  w.bytes(2, record.directory_uuid);
  w.bytes(3, record.name);
  for (const std::string& url : record.peer_urls) w.bytes_always(4, url);
  for (const std::string& url : record.client_urls) w.bytes_always(5, url);
  w.bytes(6, record.zookeeper);
  w.uint(7, record.election_port);
  w.bytes(8, record.moved_to);
  w.uint(9, static_cast<uint64_t>(record.wishes.vote));
  w.uint(10, record.wishes.replace_after_ms);
  w.bytes(11, record.wishes.zone);
  w.uint(12, record.wishes.leader_priority);
  for (const MemberId id : record.predecessors) w.uint(13, id.value);
  w.uint(14, record.has_cluster_file ? 1 : 0);
  return Blob(out);
}

Result<MemberRecord> decode_member(std::string_view bytes) {
  MemberRecord record;
  FieldReader r(bytes);
  while (r.next()) {
    switch (r.field()) {
      case 1: record.number = static_cast<uint32_t>(r.uint()); break;
      case 2: record.directory_uuid = r.bytes(); break;
      case 3: record.name = r.bytes(); break;
      case 4: record.peer_urls.emplace_back(r.bytes()); break;
      case 5: record.client_urls.emplace_back(r.bytes()); break;
      case 6: record.zookeeper = r.bytes(); break;
      case 7: record.election_port = static_cast<uint16_t>(r.uint()); break;
      case 8: record.moved_to = r.bytes(); break;
      case 9: record.wishes.vote = static_cast<MemberWishes::Vote>(r.uint()); break;
      case 10: record.wishes.replace_after_ms = static_cast<uint32_t>(r.uint()); break;
      case 11: record.wishes.zone = r.bytes(); break;
      case 12: record.wishes.leader_priority = static_cast<uint32_t>(r.uint()); break;
      case 13:
        if (const MemberId id(r.uint()); id != kNoMember) record.predecessors.push_back(id);
        break;
      case 14: record.has_cluster_file = r.boolean(); break;
      default: break;
    }
  }
  if (!r.ok()) return fail(Code::Corrupt, "a member record does not decode");
  return record;
}

MemberRecord record_of(const raft::Member& member) {
  auto record = decode_member(member.info.view());
  CHECK(record.has_value(), "member {:x}: {}", member.id.value, record.error().message);
  return std::move(*record);
}

bool is_spare(const raft::Configuration& configuration, MemberId id) {
  return configuration.is_learner(id) && record_of(*configuration.find(id)).wishes.vote == MemberWishes::Vote::AsSpare;
}

std::string unlisted_url(const MemberRecord& present, const MemberRecord& published) {
  for (const std::string& url : published.peer_urls) {
    if (std::ranges::find(present.peer_urls, url) == present.peer_urls.end()) return url;
  }
  return {};
}

uint64_t make_member_id(std::vector<std::string> peer_urls, std::string_view token, int64_t added_at_s) {
  std::ranges::sort(peer_urls);
  std::string text;
  for (const std::string& url : peer_urls) text += url;
  text += token;
  if (added_at_s != 0) text += fmt::format("{}", added_at_s);
  return first_eight_bytes(sha1(text));
}

uint64_t make_cluster_id(std::vector<uint64_t> member_ids, std::string_view token) {
  std::ranges::sort(member_ids);
  std::string text;
  for (const uint64_t id : member_ids) {
    for (int shift = 56; shift >= 0; shift -= 8) text.push_back(static_cast<char>(id >> shift));
  }
  // Member ids already depend on the token. Without members it is added here, so that the result depends on it, too.
  if (member_ids.empty()) text += token;
  return first_eight_bytes(sha1(text));
}

raft::Configuration initial_configuration(const std::vector<InitialMember>& members, std::string_view token) {
  raft::Configuration configuration;
  for (const InitialMember& m : members) {
    configuration.members.push_back(
        raft::Member{.id = MemberId(make_member_id({m.peer_url}, token, 0)),
                     .incoming = m.learner ? raft::Suffrage::Learner : raft::Suffrage::Voter,
                     .outgoing = raft::Suffrage::None,
                     .info = {}});
  }
  // Numbers follow the order of the names, because members may list --initial-cluster in different orders.
  std::vector<size_t> order(members.size());
  for (size_t i = 0; i < order.size(); ++i) order[i] = i;
  std::ranges::sort(order, [&](size_t a, size_t b) { return members[a].name < members[b].name; });
  uint32_t last = 0;
  for (const size_t i : order) {
    const uint32_t number = members[i].number > 0 ? members[i].number : ++last;
    configuration.last_number = std::max(configuration.last_number, number);
    // As in etcd, initial members have their names from the beginning, so they count as started in enough_started().
    configuration.members[i].info = encode(MemberRecord{.number = number,
                                                        .directory_uuid = members[i].directory_uuid,
                                                        .name = members[i].name,
                                                        .peer_urls = {members[i].peer_url},
                                                        .client_urls = {},
                                                        .zookeeper = members[i].zookeeper,
                                                        .election_port = members[i].election_port});
  }
  std::ranges::sort(configuration.members, {}, &raft::Member::id);
  return configuration;
}

std::vector<MemberInfo> list_members(const raft::Configuration& configuration) {
  std::vector<MemberInfo> out;
  for (const raft::Member& member : configuration.members) {
    MemberRecord record = record_of(member);
    out.push_back(MemberInfo{.id = member.id,
                             .name = std::move(record.name),
                             .peer_urls = std::move(record.peer_urls),
                             .client_urls = std::move(record.client_urls),
                             .is_learner = configuration.is_learner(member.id),
                             .number = record.number,
                             .zookeeper = std::move(record.zookeeper),
                             .election_port = record.election_port,
                             .is_spare = is_spare(configuration, member.id),
                             .predecessors = std::move(record.predecessors)});
  }
  return out;
}

std::vector<peer::PeerRecord> peer_records(const raft::Configuration& configuration) {
  std::vector<peer::PeerRecord> out;
  for (const raft::Member& member : configuration.members) {
    MemberRecord record = record_of(member);
    peer::PeerRecord peer{.id = member.id, .addresses = {}, .directory_uuid = std::move(record.directory_uuid)};
    if (!record.moved_to.empty()) record.peer_urls.push_back(record.moved_to);
    for (const std::string& url : record.peer_urls) {
      if (auto address = env::parse_address(url)) peer.addresses.push_back(std::move(*address));
    }
    out.push_back(std::move(peer));
  }
  return out;
}

std::expected<PlannedChange, MemberFailure> plan_change(const raft::Configuration& now, const MemberChange& change,
                                                        const ChangeContext& context) {
  struct Visitor {
    const raft::Configuration& now;
    const ChangeContext& context;
    Planned operator()(const AddMember& add) const { return plan_add(now, add, context); }
    Planned operator()(const RemoveMember& remove) const { return plan_remove(now, remove, context); }
    Planned operator()(const UpdateMember& update) const { return plan_update(now, update); }
    Planned operator()(const PromoteMember& promote) const { return plan_promote(now, promote, context); }
    Planned operator()(const ReplaceMembers& replace) const { return plan_replace(now, replace, context); }
  };
  Planned planned = std::visit(Visitor{now, context}, change);
  if (planned && context.bars_names) bar_removed_names(now, planned->target);
  return with_next_version(std::move(planned), context);
}

std::expected<PlannedChange, MemberFailure> plan_newcomer(const raft::Configuration& now, MemberRecord newcomer,
                                                          const ChangeContext& context) {
  if (!has_room_for_learner(now, {.by_itself = true}, context)) return std::unexpected(MemberFailure::TooManyLearners);
  return with_next_version(with_new_member(now, std::move(newcomer), raft::Suffrage::Learner, context), context);
}

}  // namespace witan::node
