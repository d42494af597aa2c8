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
  Seat& seat = seats_[partition];
  seat.holding = std::move(holding);
  seat.state = state;
  changed_.notify_all();
}

void PartitionGate::close(int partition) {
  const std::lock_guard lock(mutex_);
  const auto seat = seats_.find(partition);
  if (seat == seats_.end()) return;
  seat->second.holding.reset();
  if (seat->second.requests == 0) seats_.erase(seat);
}

Result<PartitionGate::Admission> PartitionGate::admit(int partition, std::string_view worst, Duration patience) {
  std::unique_lock lock(mutex_);
  const placement::StateId state = model_ ? TRY(serving_state(*model_, worst)) : 0;
  Seat* seat = nullptr;
  const auto serves = [&] {
    const auto found = seats_.find(partition);
    seat = found == seats_.end() ? nullptr : &found->second;
    return seat != nullptr && seat->holding != nullptr && seat->state <= state &&
           seat->holding->remaining() > Duration::zero();
  };
  if (!serves() && (patience == Duration::zero() || !changed_.wait_for(lock, patience, serves))) {
    return fail(placement::kNotOwner, fmt::format("partition {} is not served here in the wanted state", partition));
  }
  ++seat->requests;
  return Admission{seat->holding, model_->name(seat->state)};
}

void PartitionGate::leave(int partition) {
  const std::lock_guard lock(mutex_);
  const auto seat = seats_.find(partition);
  if (--seat->second.requests > 0 || seat->second.holding != nullptr) return;
  seats_.erase(seat);
  changed_.notify_all();
}

bool PartitionGate::wait_until_empty(int partition, const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  return changed_.wait(lock, stop, [&] { return !seats_.contains(partition); });
}

}  // namespace witan::library
