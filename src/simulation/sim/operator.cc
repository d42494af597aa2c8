#include "simulation/sim/operator.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "simulation/sim/access/short_tokens.h"
#include "simulation/sim/world.h"

namespace witan::sim {
namespace {

constexpr size_t kMostMembers = 6;

std::string peer_url_of(MachineId machine) {
  return fmt::format("http://{}:{}", Network::host_of(machine), Member::kPeerPort);
}

}  // namespace

Operator::Operator(World& world, Rng rng)
    : world_(world), rng_(std::move(rng)), channel_(world.make_channel()), to_leader_(world.make_channel()) {}
Operator::~Operator() = default;

void Operator::renew_token(Channel& channel) {
  if (!world_.plan().logins) return;
  ++tokens_;
  channel.set_common_headers({{"token", sign_root_token(world_, tokens_)}});
}

void Operator::request(std::string path, std::string message, Function<void(RpcResult)> done) {
  std::vector<env::Address> endpoints;
  for (const MachineId machine : world_.members()) endpoints.push_back(world_.member(machine).client_address());
  channel_->set_endpoints(std::move(endpoints));
  renew_token(*channel_);
  channel_->call(std::move(path), std::move(message), seconds(3),
                 [this, done = std::move(done)](RpcResult result) mutable {
                   if (!result.ok()) channel_->reconnect();
                   done(std::move(result));
                 });
}

void Operator::later(Duration least, Duration most, Task task) {
  channel_->loop().call_at(channel_->now() + Duration(rng_.between(least.count(), most.count())), std::move(task));
}

const etcd::MemberItem* Operator::MemberList::find(std::string_view peer_url) const {
  const auto found = std::ranges::find(members, peer_url, &etcd::MemberItem::peer_url);
  return found == members.end() ? nullptr : &*found;
}

const etcd::MemberItem* Operator::MemberList::find(uint64_t id) const {
  const auto found = std::ranges::find(members, id, &etcd::MemberItem::id);
  return found == members.end() ? nullptr : &*found;
}

void Operator::read_members(int tries, Function<bool(const MemberList&)> enough, Function<void(MemberList)> done) {
  const bool certain = tries % 2 == 0;
  request("/etcdserverpb.Cluster/MemberList", etcd::encode_member_list(certain),
          [this, tries, certain, enough = std::move(enough), done = std::move(done)](const RpcResult& result) mutable {
            MemberList list{.members = {}, .certain = certain && result.ok()};
            if (result.ok()) list.members = etcd::decode_members(result.message);
            if (list.certain || tries == 0 || enough(list)) return done(std::move(list));
            later(milliseconds(200), seconds(1),
                  [this, tries, enough = std::move(enough), done = std::move(done)]() mutable {
                    read_members(tries - 1, std::move(enough), std::move(done));
                  });
          });
}

void Operator::read_members(int tries, Function<void(MemberList)> done) {
  read_members(tries, [](const MemberList&) { return false; }, std::move(done));
}

// ---- Members ------------------------------------------------------------------------------------

void Operator::change_members() {
  if (busy_) return;
  busy_ = true;
  read_members(3, [this](const MemberList& list) {
    if (!list.certain) return void(busy_ = false);
    // If the next machine's address is already in the list, an earlier addition succeeded, but its answer was lost.
    if (list.find(peer_url_of(world_.next_machine())) != nullptr) return start_added(world_.next_machine());
    for (const etcd::MemberItem& item : list.members) {
      if (item.learner) return promote(item.id, 3);
    }
    const size_t members = list.members.size();
    const bool many = members > std::max<size_t>(3, world_.plan().members);
    if (members >= kMostMembers || (many && rng_.chance(1, 2))) return remove_random_member();
    const MachineId machine = world_.next_machine();
    add(machine, [this, machine](bool listed) { listed ? start_added(machine) : void(busy_ = false); });
  });
}

void Operator::repair_members() {
  if (busy_) return later(milliseconds(300), milliseconds(300), [this] { repair_members(); });
  busy_ = true;
  read_members(80, [this](const MemberList& list) {
    later(seconds(1), seconds(2), [this] { repair_members(); });
    if (!list.certain) return void(busy_ = false);
    if (list.find(peer_url_of(world_.next_machine())) != nullptr) return start_added(world_.next_machine());
    for (const MachineId machine : world_.members()) {
      // If the member's addition was never committed, the member has no id, so the address is compared.
      const uint64_t id = world_.member(machine).id();
      const auto* item = id != 0 ? list.find(id) : list.find(peer_url_of(machine));
      if (item != nullptr) continue;
      if (id != 0 && replaced_.contains(id)) {
        world_.findings().add("identity",
                              fmt::format("m{} joined with the id of the member that it replaces, {:x}", machine, id));
      }
      // The new member was added at the same address, but the answer was lost.
      return id != 0 && list.find(peer_url_of(machine)) != nullptr ? start_replacement(machine) : stop_removed(machine);
    }
    busy_ = false;
  });
}

// `done` gets true if the machine's address is in the member list.
void Operator::add(MachineId machine, Function<void(bool)> done) {
  request(
      "/etcdserverpb.Cluster/MemberAdd", etcd::encode_member_add(peer_url_of(machine), rng_.chance(3, 4)),
      [this, machine, done = std::move(done)](const RpcResult& result) mutable {
        if (result.ok()) return done(true);
        const auto is_listed = [machine](const MemberList& list) { return list.find(peer_url_of(machine)) != nullptr; };
        read_members(80, is_listed,
                     [is_listed, done = std::move(done)](const MemberList& list) mutable { done(is_listed(list)); });
      });
}

void Operator::start_added(MachineId machine) {
  world_.add_machine();
  world_.update_endpoints();
  world_.count("fault: member added");
  world_.journal().note(fmt::format("m{} joins", machine));
  world_.member(machine).start();
  promote_later(machine);
}

void Operator::promote_later(MachineId machine) {
  later(milliseconds(500), seconds(4), [this, machine] {
    read_members(80, [this, machine](const MemberList& list) {
      const etcd::MemberItem* item = list.find(peer_url_of(machine));
      if (item != nullptr && item->learner) return promote(item->id, 5);
      busy_ = false;
    });
  });
}

void Operator::promote(uint64_t id, int tries) {
  request("/etcdserverpb.Cluster/MemberPromote", etcd::encode_member_id(id),
          [this, id, tries](const RpcResult& result) {
            if (result.ok()) world_.count("fault: learner promoted");
            if (result.ok() || tries == 0) return void(busy_ = false);
            later(milliseconds(300), seconds(1), [this, id, tries] { promote(id, tries - 1); });
          });
}

// Reads the member list after a removal without a successful answer. `done` gets true if the member is not in the list.
void Operator::confirm_removal(uint64_t id, Function<void(bool)> done) {
  read_members(80, [id, done = std::move(done)](const MemberList& list) mutable {
    done(list.certain && list.find(id) == nullptr);
  });
}

void Operator::remove_random_member() {
  const std::vector<MachineId> members = world_.members();
  const MachineId machine = members[rng_.below(members.size())];
  const uint64_t id = world_.member(machine).id();
  if (id == 0) return void(busy_ = false);
  const auto finish = [this, machine](bool gone) {
    if (!gone) return void(busy_ = false);
    if (!rng_.chance(1, 3) || !world_.should_run(machine)) return stop_removed(machine);
    world_.count("fault: removed member left running");
    world_.journal().note(fmt::format("m{} was removed and is left running", machine));
    world_.leave_running(machine);
    busy_ = false;
  };
  request("/etcdserverpb.Cluster/MemberRemove", etcd::encode_member_id(id),
          [this, id, finish, asked = channel_->now()](const RpcResult& result) {
            check_removal(id, asked, result);
            result.ok() ? finish(true) : confirm_removal(id, finish);
          });
}

// The member that was asked reads the outcome from its own log, for at least five election timeouts, whatever happens
// to the leader. The same error is correct while an earlier change is in progress, so only first requests are checked.
void Operator::check_removal(uint64_t id, Instant asked, const RpcResult& result) {
  if (!removal_requested_.insert(id).second || result.error != "etcdserver: request timed out") return;
  if (channel_->now() - asked >= 5 * world_.plan().settings.election) return;
  const std::vector<MemberId> removed = world_.observer().removed();
  if (!std::ranges::binary_search(removed, MemberId(id))) return;
  world_.findings().add(
      "outcome", fmt::format("m{} reported a timeout for the removal of {:x}, which is done", channel_->server(), id));
}

// Stops the process of a removed member after a random time.
void Operator::stop_removed(MachineId machine) {
  world_.count("fault: member removed");
  later(milliseconds(1), seconds(3), [this, machine] {
    if (world_.should_run(machine)) {
      world_.journal().note(fmt::format("m{} was removed and is stopped", machine));
      world_.stop_for_good(machine);
    }
    busy_ = false;
  });
}

// ---- Replaced machines --------------------------------------------------------------------------

void Operator::replace_member() {
  if (busy_) return;
  busy_ = true;
  read_members(3, [this](const MemberList& list) {
    const std::vector<MachineId> members = world_.members();
    const bool settled = list.certain && list.members.size() == members.size() &&
                         std::ranges::none_of(list.members, &etcd::MemberItem::learner);
    const MachineId machine = members[rng_.below(members.size())];
    const uint64_t id = world_.member(machine).id();
    if (!settled || members.size() < 3 || list.find(id) == nullptr) return void(busy_ = false);
    if (members.size() > 3) isolate_other_member(machine);
    const auto add_replacement = [this, machine](bool gone) {
      if (!gone) return void(busy_ = false);
      add(machine, [this, machine](bool listed) { listed ? start_replacement(machine) : stop_removed(machine); });
    };
    request("/etcdserverpb.Cluster/MemberRemove", etcd::encode_member_id(id),
            [this, id, add_replacement](const RpcResult& result) {
              result.ok() ? add_replacement(true) : confirm_removal(id, add_replacement);
            });
  });
}

// Isolates a member other than the leader from all members except the replaced one. The isolated member's old list
// still contains the replaced member (core M6).
void Operator::isolate_other_member(MachineId replaced) {
  std::vector<MachineId> members = world_.members();
  std::erase_if(members, [&](MachineId machine) { return machine == replaced || machine == world_.leader(); });
  const MachineId isolated = members[rng_.below(members.size())];
  std::vector<MachineId> others = world_.members();
  std::erase_if(others, [&](MachineId machine) { return machine == replaced || machine == isolated; });
  world_.count("fault: member isolated during a replacement");
  world_.journal().note(fmt::format("m{} can reach only m{}, which is replaced", isolated, replaced));
  Network& network = world_.network();
  for (const MachineId other : others) {
    network.block(isolated, other);
    network.block(other, isolated);
  }
  world_.scheduler().after(Duration(rng_.between(1'000'000'000, 8'000'000'000)), [&network, isolated, others] {
    for (const MachineId other : others) {
      network.unblock(isolated, other);
      network.unblock(other, isolated);
    }
  });
}

void Operator::start_replacement(MachineId machine) {
  world_.count("fault: member replaced");
  world_.journal().note(fmt::format("m{} is replaced by a new machine", machine));
  replaced_.insert(world_.member(machine).id());
  world_.replace(machine);
  promote_later(machine);
}

void Operator::remove_during_outage(MachineId machine, const std::vector<MachineId>& killed) {
  const MachineId leader = world_.leader();
  if (busy_) return;
  busy_ = true;
  const uint64_t id = world_.member(machine).id();
  std::vector<std::pair<MachineId, uint64_t>> killed_starts;
  for (const MachineId member : killed) killed_starts.emplace_back(member, world_.member(member).starts());
  world_.count("fault: removal during an outage");
  to_leader_->set_endpoints({world_.member(leader).client_address()});
  if (to_leader_->server() != leader) to_leader_->reconnect();
  renew_token(*to_leader_);
  to_leader_->call("/etcdserverpb.Cluster/MemberRemove", etcd::encode_member_id(id), seconds(3),
                   [this, id, machine](const RpcResult& result) {
                     const auto finish = [this, machine](bool gone) {
                       gone ? stop_removed(machine) : void(busy_ = false);
                     };
                     result.ok() ? finish(true) : confirm_removal(id, finish);
                   });
  world_.scheduler().after(milliseconds(300), [this, id, leader, machine, killed_starts] {
    const raft::Configuration* known = world_.observer().in_force(leader);
    const bool still_down = std::ranges::all_of(killed_starts, [this](const auto& member_starts) {
      const Member& member = world_.member(member_starts.first);
      return !member.running() && member.starts() == member_starts.second;
    });
    if (!still_down || known == nullptr || known->find(MemberId(id)) != nullptr) return;
    world_.findings().add(
        "quorum", fmt::format("m{} removed m{}, although the remaining members have no quorum without the killed ones",
                              leader, machine));
  });
}

// ---- Leadership and compaction ------------------------------------------------------------------

MachineId Operator::move_leader() {
  const std::vector<MachineId> members = world_.members();
  const MachineId successor = members[rng_.below(members.size())];
  return move_leader(successor) ? successor : 0;
}

bool Operator::move_leader(MachineId successor) {
  const MachineId leader = world_.leader();
  if (leader == 0 || !world_.should_run(leader)) return false;
  const uint64_t to = world_.member(successor).id();
  to_leader_->set_endpoints({world_.member(leader).client_address()});
  if (to_leader_->server() != leader) to_leader_->reconnect();
  renew_token(*to_leader_);
  to_leader_->call("/etcdserverpb.Maintenance/MoveLeader", etcd::encode_move_leader(to), seconds(5),
                   [this](const RpcResult& result) {
                     if (result.ok()) world_.count("fault: leadership transferred");
                   });
  return true;
}

void Operator::compact() {
  const int64_t revision = world_.observer().truth().revision() - rng_.between(0, 20);
  if (revision < 2) return;
  request("/etcdserverpb.KV/Compact", etcd::encode_compaction(revision), [this](const RpcResult& result) {
    if (result.ok()) world_.count("fault: compaction");
  });
}

}  // namespace witan::sim
