#include "recipes/placement/sim/shards.h"

#include <algorithm>
#include <utility>

namespace witan::sim {
namespace {

constexpr Duration kShardCallTimeout = seconds(2);
constexpr Duration kShardRound = milliseconds(25);
constexpr uint64_t kRoundsOfWrite = 12;  // on average, so that a replica sometimes restarts between two writes

}  // namespace

Shards::Shards(client::Api& api, RecordedPlacement& recorded, const std::string& id, Rng rng)
    : api_(api), recorded_(recorded), disk_(recorded.disks.at(id)), self_{id, disk_.identity}, rng_(rng),
      timer_(api.loop()) {
  recorded_.shards[id] = this;
  work();
}

Shards::~Shards() { recorded_.shards.erase(self_.id); }

placement::PartitionQuery Shards::query(placement::PartitionId partition) const {
  return {recorded_.keys, partition, kShardCallTimeout};
}

bool Shards::loses_message() { return !recorded_.calm && rng_.chance(recorded_.parameters.lost_messages, 100); }

// ---- Transitions --------------------------------------------------------------------------------

void Shards::begin(const placement::Hop& hop) {
  ShardDisk::File& file = disk_.files[hop.partition];
  primaries_.erase(hop.partition);
  if (hop.to == "offline") open_.erase(hop.partition);
  if (hop.reason == placement::Reason::Dropped) file = {.token = file.token};
  if (hop.to == "primary") {
    const placement::Revision token = hop.role.place.create_revision;
    file.token = std::max(file.token, token);
    recorded_.data[hop.partition].copies.push_back({self_.id, token, file.writes});
  }
  if (!hop.ascent) return;
  open_.insert(hop.partition);
  request_copy(hop);
}

void Shards::end(const placement::Hop& hop) {
  if (hop.to == "primary") primaries_.try_emplace(hop.partition, query(hop.partition), hop.role.place.create_revision);
}

void Shards::request_copy(const placement::Hop& hop) {
  auto on_view = [this, hop, began = recorded_.now()](const Result<placement::HolderView>& view) {
    if (!view) return;
    const placement::HopData data = describe_ascent(*hop.ascent, self_, *view);
    if (data.origin == placement::Origin::NewPartition) recorded_.data[hop.partition].told_new.push_back(began);
    if (data.online.empty() || !data.online.front().primary || loses_message()) return;
    const auto source = recorded_.shards.find(data.online.front().holder.id);
    if (source == recorded_.shards.end() || !source->second->primaries_.contains(hop.partition)) return;
    source->second->primaries_.at(hop.partition).requests.push_back({self_, hop.ascent->ticket});
  };
  look_up_holders(api_, query(hop.partition), guard_.wrap(std::move(on_view)));
}

// ---- The primary --------------------------------------------------------------------------------

void Shards::work() {
  timer_.start(kShardRound, [this] { work(); });
  for (auto& [partition, primary] : primaries_) {
    if (primary.busy || primary.token < disk_.files[partition].token) continue;
    if (!primary.requests.empty()) {
      copy_and_admit(primary);
    } else if (!recorded_.calm && rng_.chance(1, kRoundsOfWrite)) {
      write(primary);
    }
  }
}

// The receiver rejects a primary with an older fencing token than the highest that the receiver has seen.
bool Shards::send(const Primary& primary, const placement::Holder& to) {
  const auto found = recorded_.shards.find(to.id);
  if (found == recorded_.shards.end() || loses_message()) return false;
  Shards& receiver = *found->second;
  ShardDisk::File& file = receiver.disk_.files[primary.partition];
  if (receiver.self_ != to || !receiver.open_.contains(primary.partition) || primary.token < file.token) return false;
  const ShardDisk::File& own = disk_.files[primary.partition];
  for (const uint64_t write : file.writes) {
    if (!own.writes.contains(write)) recorded_.data[primary.partition].overwritten.emplace(write, primary.token);
  }
  file = own;
  return true;
}

void Shards::copy_and_admit(Primary& primary) {
  const Request request = primary.requests.front();
  primary.requests.pop_front();
  const bool copied = send(primary, request.from);
  if (!copied) return;
  primary.busy = true;
  primary.holders.admit(api_, request.ticket, [this, &primary](const Result<>& admitted) {
    primary.busy = false;
    if (admitted) ++recorded_.counts["placement: holders admitted"];
    if (!admitted && admitted.error().code == Code::Unknown) ++recorded_.counts["path: placement admission in doubt"];
  });
}

void Shards::write(Primary& primary) {
  if (!primary.holders.recipients()) {
    primary.busy = true;
    return primary.holders.refresh(api_, [&primary](const Result<>&) { primary.busy = false; });
  }
  const uint64_t number = ++recorded_.counts["placement: writes begun"];
  disk_.files[primary.partition].writes.insert(number);
  disk_.files[primary.partition].version = {primary.token, static_cast<int64_t>(number)};
  std::vector<std::string> lacking;
  for (const placement::LocatedHolder& each : *primary.holders.recipients()) {
    const bool confirmed = send(primary, each.holder);
    if (!confirmed) lacking.push_back(each.holder.id);
  }
  acknowledge(primary, number, std::move(lacking));
}

// A write is acknowledged only when every holder has it, so the holders that lack the write are removed first.
void Shards::acknowledge(Primary& primary, uint64_t number, std::vector<std::string> lacking) {
  if (lacking.empty()) {
    ++recorded_.counts["placement: writes acknowledged"];
    recorded_.data[primary.partition].acknowledged.push_back({number, primary.token, recorded_.now()});
    return;
  }
  const std::string id = lacking.back();
  lacking.pop_back();
  primary.busy = true;
  primary.holders.remove(api_, id, [this, &primary, number, lacking = std::move(lacking)](const Result<>& removed) {
    primary.busy = false;
    ++recorded_.counts[removed ? "placement: holders removed" : "path: placement removal failed"];
    if (!removed) return;
    has_removed_ = true;
    acknowledge(primary, number, lacking);
  });
}

}  // namespace witan::sim
