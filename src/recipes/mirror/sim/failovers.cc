#include "recipes/mirror/sim/failovers.h"

#include <array>
#include <string>
#include <utility>

#include "recipes/mirror/promotion.h"
#include "simulation/sim/workload.h"

namespace witan::sim {
namespace {

constexpr std::array kOverlappingEndings{"", "/", "/db/"};

}  // namespace

Failovers::Failovers(client::Api& source, client::Api& destination, MirrorRecord& record, Function<Instant()> now,
                     Rng rng)
    : source_(source), destination_(destination), record_(record), now_(std::move(now)), rng_(rng) {}

void Failovers::act() {
  const std::string active = std::string(kLibraryPrefix) + "active";
  const std::string standby = std::string(kLibraryPrefix) + "standby";
  const char* const ending = kOverlappingEndings.at(rng_.below(kOverlappingEndings.size()));
  if (rng_.chance(1, 12)) return promote(standby + ending);
  if (rng_.chance(1, 8)) return start_mirror({active + ending, standby + ending});
  source_.put({.key = active + "/db/key", .value = std::to_string(rng_.next())}, seconds(3), [](const auto&) {});
}

// The checkers of a world need revisions without gaps, so the rest of a promotion is checked in two_sites_test.cc.
void Failovers::promote(const std::string& copy) {
  auto record = [this, copy, begun = now_()](const Result<mirror::Checkpoint>& last) {
    if (!last) return;
    ++record_.counts["promotions"];
    record_.failovers.promotions.push_back({.copy = copy, .begun = begun, .ended = now_()});
  };
  mirror::fence_copy(destination_, copy, rng_.next(), guard_.wrap(std::move(record)));
}

void Failovers::start_mirror(const mirror::Prefixes& prefixes) {
  using enum mirror::Mode;
  constexpr std::array kModes{Follow, Once, Overwrite, Overwrite, OverwriteOnce, Repair, Failback, ForcedFailback};
  stop();
  const mirror::Mode mode = kModes.at(rng_.below(kModes.size()));
  // The source is never promoted here, so a failback that is not forced must leave each promoted copy alone.
  if (mode == ForcedFailback) {
    demotion_ = record_.failovers.demotions.size();
    record_.failovers.demotions.push_back({.begun = now_()});
  }
  const auto on_end = [this](const Result<>& result) {
    if (!demotion_) return;
    if (result) ++record_.counts["demotions"];
    record_.failovers.demotions[*std::exchange(demotion_, std::nullopt)].ended = now_();
  };
  const mirror::Options options{.prefixes = prefixes, .name = "failover", .ttl = seconds(2), .mode = mode};
  mirror_.emplace(source_, destination_, options, on_end, Logger());
}

void Failovers::stop() {
  if (mirror_) mirror_->stop(fail(Code::Unavailable, "stopped"));
  mirror_.reset();
}

}  // namespace witan::sim
