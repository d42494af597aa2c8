#include "recipes/placement/library/gate.h"

#include <utility>

#include <fmt/format.h>

#include "recipes/placement/library/conversions.h"
#include "recipes/placement/routed_call.h"

namespace witan::library {

void PartitionGate::set_model(const placement::Model& model) {
  const std::lock_guard lock(mutex_);
  model_ = model;
}

void PartitionGate::open(int partition, placement::StateId state, std::shared_ptr<HoldingState> holding) {
  const std::lock_guard lock(mutex_);
  Entry& entry = entries_[partition];
  entry.holding = std::move(holding);
  entry.state = state;
  changed_.notify_all();
}

void PartitionGate::close(int partition) {
  const std::lock_guard lock(mutex_);
  const auto entry = entries_.find(partition);
  if (entry == entries_.end()) return;
  entry->second.holding.reset();
  if (entry->second.requests == 0) entries_.erase(entry);
}

Result<PartitionGate::Admission> PartitionGate::admit(int partition, std::string_view worst, Duration patience) {
  std::unique_lock lock(mutex_);
  const placement::StateId state = model_ ? TRY(serving_state(*model_, worst)) : 0;
  Entry* entry = nullptr;
  const auto serves = [&] {
    const auto found = entries_.find(partition);
    entry = found == entries_.end() ? nullptr : &found->second;
    return entry != nullptr && entry->holding != nullptr && entry->state <= state &&
           entry->holding->remaining() > Duration::zero();
  };
  if (!serves() && (patience == Duration::zero() || !changed_.wait_for(lock, patience, serves))) {
    return fail(placement::kNotOwner, fmt::format("partition {} is not served here in the wanted state", partition));
  }
  ++entry->requests;
  return Admission{entry->holding, model_->name(entry->state)};
}

void PartitionGate::leave(int partition) {
  const std::lock_guard lock(mutex_);
  const auto entry = entries_.find(partition);
  if (--entry->second.requests > 0 || entry->second.holding != nullptr) return;
  entries_.erase(entry);
  changed_.notify_all();
}

bool PartitionGate::wait_until_empty(int partition, const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  return changed_.wait(lock, stop, [&] { return !entries_.contains(partition); });
}

}  // namespace witan::library
