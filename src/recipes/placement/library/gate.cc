#include "recipes/placement/library/gate.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "recipes/placement/library/conversions.h"
#include "recipes/placement/routed_call.h"

namespace witan::library {
namespace {

constexpr Duration kHangCheck = milliseconds(100);
constexpr Duration kHangsAfterDeadline = seconds(1);  // a handler needs a moment to notice its stop
constexpr Duration kLongWaitForRequests = seconds(5);

}  // namespace

void PartitionGate::set_model(const placement::Model& model) {
  const std::lock_guard lock(mutex_);
  model_ = model;
}

void PartitionGate::open(int partition, placement::StateId state, std::shared_ptr<HoldingState> holding) {
  const std::lock_guard lock(mutex_);
  Entry& entry = entries_[partition];
  entry.holding = std::move(holding);
  entry.is_open = true;
  entry.state = state;
  changed_.notify_all();
}

void PartitionGate::close(int partition) {
  const std::lock_guard lock(mutex_);
  const auto entry = entries_.find(partition);
  if (entry == entries_.end()) return;
  entry->second.is_open = false;
  erase_if_unused(entry);
}

void PartitionGate::erase_if_unused(std::map<int, Entry>::iterator entry) {
  if (entry->second.is_open || !entry->second.requests.empty()) return;
  entries_.erase(entry);
  changed_.notify_all();
}

Result<PartitionGate::Admission> PartitionGate::admit(int partition, std::string_view worst, Duration patience,
                                                      Deadline deadline) {
  std::unique_lock lock(mutex_);
  const placement::StateId state = model_ ? TRY(serving_state(*model_, worst)) : 0;
  Entry* entry = nullptr;
  const auto serves = [&] {
    const auto found = entries_.find(partition);
    entry = found == entries_.end() ? nullptr : &found->second;
    return entry != nullptr && entry->is_open && entry->state <= state &&
           entry->holding->remaining() > Duration::zero();
  };
  if (!serves() && (patience == Duration::zero() || !changed_.wait_for(lock, patience, serves))) {
    return fail(placement::kNotOwner, fmt::format("partition {} is not served here in the wanted state", partition));
  }
  entry->requests.push_back({++last_request_, deadline});
  return Admission{entry->holding, model_->name(entry->state), last_request_};
}

void PartitionGate::leave(int partition, uint64_t request) {
  const std::lock_guard lock(mutex_);
  const auto entry = entries_.find(partition);
  std::erase_if(entry->second.requests, [request](const Running& one) { return one.request == request; });
  erase_if_unused(entry);
}

bool PartitionGate::wait_until_empty(int partition, const std::stop_token& stop, Task on_delay) {
  std::unique_lock lock(mutex_);
  const auto is_empty = [&] { return !entries_.contains(partition); };
  const Deadline begun = Deadline::clock::now();
  // Only these requests can open the gate, so that a stream of late calls cannot delay the transition for ever.
  const uint64_t last_earlier_request = last_request_;
  while (!changed_.wait_for(lock, stop, kHangCheck, is_empty)) {
    const Deadline now = Deadline::clock::now();
    const bool is_stopped = stop.stop_requested();
    const auto entry = entries_.find(partition);
    const bool hangs = std::ranges::any_of(entry->second.requests, [&](const Running& one) {
      return one.request <= last_earlier_request && one.deadline < now - kHangsAfterDeadline;
    });
    entry->second.is_open = hangs && !is_stopped && model_->is_bounded(entry->second.state);
    erase_if_unused(entry);
    if (is_stopped) return is_empty();
    if (on_delay && (hangs || now - begun > kLongWaitForRequests)) std::exchange(on_delay, nullptr)();
  }
  return true;
}

}  // namespace witan::library
