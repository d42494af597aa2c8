#include "recipes/placement/sim/operator.h"

#include <algorithm>
#include <utility>

#include "recipes/placement/board.h"
#include "recipes/placement/loss.h"

namespace witan::sim {
namespace {

constexpr Duration kPlacementCallTimeout = seconds(3);

placement::Revision modified_at(const std::map<std::string, client::KeyValue>& keys, const std::string& key) {
  const auto found = keys.find(key);
  return found == keys.end() ? 0 : found->second.mod_revision;
}

}  // namespace

PlacementOperator::PlacementOperator(client::Api& api, RecordedPlacement& recorded, Rng rng)
    : api_(api), recorded_(recorded), rng_(rng), batcher_(api) {
  read();
}

void PlacementOperator::read() {
  if (recorded_.phase != RecordedPlacement::Phase::Running) return;
  const std::string all = recorded_.keys.all();
  auto on_read = [this](const Result<client::RangeResponse>& response) {
    api_.loop().call_at(api_.loop().now() + milliseconds(rng_.between(50, 700)), guard_.wrap([this] { read(); }));
    if (!response) return;
    Snapshot keys;
    for (const client::KeyValue& kv : response->kvs) keys.emplace(kv.key, kv);
    if (!keys.contains(recorded_.keys.definition())) return define(keys, recorded_.parameters.definition);
    recorded_.created = true;
    recorded_.calm ? repair(keys) : act(keys);
    if (recorded_.parameters.declares_data) accept_losses(keys, response->header.revision);
  };
  api_.range({.key = all, .range_end = client::prefix_end(all)}, kPlacementCallTimeout, guard_.wrap(on_read));
}

void PlacementOperator::act(const Snapshot& keys) {
  const PlacementParameters& parameters = recorded_.parameters;
  if (parameters.power_failures > 0 && rng_.chance(parameters.power_failures, 100)) {
    recorded_.power_failures = ++recorded_.counts["fault: placement power failure"];
  }
  if (parameters.definition.extensions.has_weights() && rng_.chance(1, 3)) {
    weigh(keys, static_cast<placement::PartitionId>(rng_.below(recorded_.data.size())));
  }
  if (parameters.has_rogue) give_rogue_order(keys);
  if (rng_.chance(parameters.deposals, 100)) depose(keys);
  if (rng_.chance(1, 3)) reset(keys);
  const std::string& id = any_id();
  const bool is_drained = keys.contains(recorded_.keys.drain(id));
  if (rng_.chance(parameters.drains, 100)) {
    drain(id);
    if (rng_.chance(1, 3)) drain(any_id());
  } else if (is_drained && rng_.chance(1, 2)) {
    enable(keys, id);
  }
  auto definition = placement::decode<placement::Definition>(keys.at(recorded_.keys.definition()).value).value();
  if (!rng_.chance(definition.maintenance ? 15 : parameters.changes, 100)) return;
  if (definition.maintenance || rng_.chance(1, 2)) {
    definition.maintenance = !definition.maintenance;
  } else {
    draw_replicas(parameters, definition, rng_);
  }
  define(keys, definition);
}

void PlacementOperator::repair(const Snapshot& keys) {
  drainers_.clear();
  for (const auto& [key, kv] : keys) {
    const placement::ParsedKey parsed = recorded_.keys.parse(key);
    const bool is_weights = parsed.kind == placement::ParsedKey::Kind::Weights;
    if (is_weights && kv.value.contains(std::to_string(RecordedPlacement::kImpossibleWeight)))
      weigh(keys, parsed.partition);
  }
  for (const placement::Host& host : recorded_.hosts) enable(keys, host.id);
  reset(keys);
  auto definition = placement::decode<placement::Definition>(keys.at(recorded_.keys.definition()).value).value();
  if (std::exchange(definition.maintenance, false)) define(keys, definition);
}

void PlacementOperator::define(const Snapshot& keys, const placement::Definition& definition) {
  const std::string key = recorded_.keys.definition();
  client::Write write;
  write.require(key, client::Condition::Kind::ModifiedAt, modified_at(keys, key)).put(key, encode(definition));
  commit(std::move(write), definition.maintenance ? "placement: maintenance" : "placement: definitions");
}

void PlacementOperator::drain(const std::string& id) {
  const placement::DrainRecord record{.evacuate = rng_.chance(1, 2)};
  const auto on_end = [this, id, record, began = recorded_.now()](const Result<>& result) {
    if (result) {
      ++recorded_.counts[record.evacuate ? "placement: drains to evacuate" : "placement: drains to restart"];
      recorded_.drains.push_back({id, began, recorded_.now()});
    } else if (result.error().code == Code::Refused) {
      ++recorded_.counts["path: placement drain ended by enable"];
    } else if (result.error().code == Code::Exhausted) {
      ++recorded_.counts["path: placement drain refused at the quota"];
    } else if (result.error().code != Code::NotFound) {  // The participant may never have run.
      recorded_.add_error("a drain", result.error());
    }
  };
  drainers_[id] = std::make_unique<placement::Drainer>(
      api_, recorded_.keys, id, record, placement::Drainer::Handlers{.on_progress = [](size_t) {}, .on_end = on_end});
}

void PlacementOperator::enable(const Snapshot& keys, const std::string& id) {
  const std::string key = recorded_.keys.drain(id);
  if (!keys.contains(key)) return;
  client::Write write;
  write.require(key, client::Condition::Kind::ModifiedAt, modified_at(keys, key)).erase(key);
  commit(std::move(write), "placement: enabled");
}

void PlacementOperator::reset(const Snapshot& keys) {
  const placement::Model& model = recorded_.parameters.definition.model;
  for (const auto& [key, kv] : keys) {
    if (!key.starts_with(recorded_.keys.reports())) continue;
    if (placement::decode<placement::Report>(kv.value).value().state != placement::kErrorName) continue;
    order(keys, kv, {.state = model.name(model.initial()), .reason = placement::Reason::Reset}, "placement: resets");
  }
}

void PlacementOperator::weigh(const Snapshot& keys, placement::PartitionId partition) {
  placement::WeightRecord record{{{"cpu", rng_.between(0, 60)}, {"disk", rng_.between(0, 60)}}};
  if (!recorded_.calm && rng_.chance(1, 8)) record.weights["disk"] = RecordedPlacement::kImpossibleWeight;
  const std::string key = recorded_.keys.weights(partition);
  client::Write write;
  write.require(key, client::Condition::Kind::ModifiedAt, modified_at(keys, key)).put(key, encode(record));
  commit(std::move(write), "placement: weights changed");
}

bool PlacementOperator::needs_operator(const placement::PartitionView& view) const {
  const auto has_disk = [this](const placement::Holder& each) {
    return each.storage.empty() || recorded_.disks.at(each.id).identity == each.storage;
  };
  const placement::Holders& holders = view.holders.value();
  if (!holders.versions) return std::ranges::none_of(holders.current, has_disk);
  if (view.comparison.state == placement::Comparison::State::Stopped) return true;
  // The old copy of a disk can lack a write that no other holder has got, but that has won the last comparison.
  if (view.comparison.state == placement::Comparison::State::Waiting &&
      view.comparison.available.size() == holders.current.size())
    return true;
  return !std::ranges::all_of(holders.current, has_disk);
}

void PlacementOperator::accept_losses(const Snapshot& keys, placement::Revision revision) {
  placement::Board board(recorded_.keys, recorded_.parameters.definition);
  for (const auto& [key, kv] : keys) {
    // The board rejects some orders of the rogue controller.
    [[maybe_unused]] const Result<> applied = board.apply({.kv = kv, .prev_kv = {}});
  }
  board.review(Instant());
  const auto count = [this](const Result<client::TxnResponse>& response) {
    if (response && response->succeeded) ++recorded_.counts["placement: losses accepted"];
  };
  for (placement::PartitionId partition = 0; partition < board.partitions().size(); ++partition) {
    std::optional<client::TxnRequest> request = loss_acceptance(board, recorded_.keys, partition, revision);
    if (!request) continue;
    const bool is_impatient = !recorded_.calm && rng_.chance(1, 100);
    const placement::PartitionView view = board.view_of(board.partitions()[partition]);
    if (!is_impatient && !needs_operator(view)) continue;
    if (view.comparison.state == placement::Comparison::State::Stopped) {
      ++recorded_.counts["path: placement stopped for newer data"];
      if (recorded_.parameters.old_disk_can_be_alone) ++recorded_.counts["path: placement stopped for an old disk"];
      recorded_.data[partition].has_stopped = true;
      auto other_choice = return_to_holder(board, recorded_.keys, partition, any_id());
      if (other_choice) request = std::move(other_choice);
    }
    request->success.push_back({client::PutRequest{.key = std::string(RecordedPlacement::kOperatorMark)}});
    api_.txn(*request, kPlacementCallTimeout, guard_.wrap(count));
  }
}

// Deletes the leader's key in the election. The leader goes on until its watch delivers the deletion.
void PlacementOperator::depose(const Snapshot& keys) {
  const client::KeyValue* leader = nullptr;
  for (const auto& [key, kv] : keys) {
    if (!key.starts_with(recorded_.keys.election())) continue;
    if (leader == nullptr || kv.create_revision < leader->create_revision) leader = &kv;
  }
  if (leader == nullptr) return;
  client::Write write;
  write.require(leader->key, client::Condition::Kind::CreatedAt, leader->create_revision).erase(leader->key);
  commit(std::move(write), "fault: placement controller deposed");
}

void PlacementOperator::give_rogue_order(const Snapshot& keys) {
  const placement::Model& model = recorded_.parameters.definition.model;
  std::vector<const client::KeyValue*> reports;
  for (const auto& [key, kv] : keys) {
    if (key.starts_with(recorded_.keys.reports())) reports.push_back(&kv);
  }
  if (reports.empty() || !model.has_primary()) return;
  const placement::ModelState& state = model.states()[rng_.below(model.resting())];
  // One order in eight names a slot beyond the bound.
  const auto slot = static_cast<uint32_t>(rng_.chance(1, 8) ? state.bound : rng_.below(state.bound));
  order(keys, *reports[rng_.below(reports.size())], {.state = state.name, .slot = slot},
        "fault: placement rogue order");
}

void PlacementOperator::order(const Snapshot& keys, const client::KeyValue& report, const placement::Order& order,
                              const char* what) {
  using enum client::Condition::Kind;
  const placement::ParsedKey replica = recorded_.keys.parse(report.key);
  const std::string key = recorded_.keys.order({std::string(replica.id), replica.incarnation}, replica.partition);
  client::Write write;
  write.require(report.key, ModifiedAt, report.mod_revision).require(key, ModifiedAt, modified_at(keys, key));
  write.put(key, encode(order), report.lease).pins.emplace_back(RecordedPlacement::kOperatorMark);
  commit(std::move(write), what);
}

void PlacementOperator::commit(client::Write write, const char* what) {
  batcher_.add(std::move(write), api_.loop().now() + kPlacementCallTimeout,
               [this, what](const Result<client::Written>& written) {
                 if (written && !written->refused_by) ++recorded_.counts[what];
               });
}

}  // namespace witan::sim
