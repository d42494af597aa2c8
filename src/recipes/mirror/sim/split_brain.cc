#include "recipes/mirror/sim/split_brain.h"

#include <array>
#include <utility>

#include <fmt/format.h>

#include "recipes/mirror/promotion.h"

namespace witan::sim {

SplitBrain::SplitBrain(client::Api& source, client::Api& destination, MirrorRecord& record, std::string name, Rng rng)
    : source_(source), destination_(destination), record_(record), name_(std::move(name)), rng_(rng) {}

// A failover swaps the sides for all processes. The mirrors that still run in the former direction end at the fence.
void SplitBrain::act() {
  if (rng_.chance(1, 20) || !mirror_) return start_mirror();
  if (!rng_.chance(1, 150)) return write();
  std::array<std::string, 2>& sides = record_.writes.sides;
  mirror::fence_copy(destination_, sides[1], rng_.next(), [&sides, copy = sides[1]](const auto& last) {
    if (last && sides[1] == copy) std::swap(sides[0], sides[1]);
  });
}

// Few keys, so that the source soon changes a key that an application has written in the copy.
void SplitBrain::write() {
  constexpr uint64_t kKeys = 4;
  const std::string key = record_.writes.sides[rng_.chance(1, 4) ? 1 : 0] + std::to_string(rng_.below(kKeys));
  if (rng_.chance(1, 6)) return source_.delete_range({.key = key}, seconds(3), [](const auto&) {});
  source_.put({.key = key, .value = fmt::format("{}-{}", name_, ++writes_)}, seconds(3), [](const auto&) {});
}

void SplitBrain::start_mirror() {
  using enum mirror::Mode;
  constexpr std::array kModes{Follow, Follow, Follow, Once, Repair, Failback, Failback};
  stop();
  const mirror::Options options{.prefixes = {record_.writes.sides[0], record_.writes.sides[1]},
                                .name = name_,
                                .ttl = seconds(2),
                                .mode = kModes.at(rng_.below(kModes.size())),
                                .id = rng_.next() | 1U};
  mirror_.emplace(source_, destination_, options, [](const Result<>&) {}, Logger());
}

void SplitBrain::stop() {
  if (!mirror_) return;
  mirror_->stop({});
  record_.counts["values set aside"] += mirror_->progress().conflicts;
  mirror_.reset();
}

}  // namespace witan::sim
