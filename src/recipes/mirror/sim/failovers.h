// Failovers: an operator who runs mirrors of overlapping prefixes in each mode, and promotes their copies.
#pragma once

#include <optional>

#include "foundation/base/guard.h"
#include "foundation/base/rng.h"
#include "recipes/mirror/mirror.h"
#include "recipes/mirror/sim/record.h"

namespace witan::sim {

// The operators of all processes use the same prefixes, which are not those of MirrorRecord::history.
class Failovers {
 public:
  // All references must outlive this object. `now` returns the time of the world.
  Failovers(client::Api& source, client::Api& destination, MirrorRecord& record, Function<Instant()> now, Rng rng);

  // Takes one random step: a write, a promotion, or another mirror.
  void act();
  void stop();

 private:
  void promote(const std::string& copy);
  void start_mirror(const mirror::Prefixes& prefixes);

  client::Api& source_;
  client::Api& destination_;
  MirrorRecord& record_;
  Function<Instant()> now_;
  Rng rng_;
  std::optional<size_t> demotion_;  // the running one, as an index of FailoverHistory::demotions
  std::optional<mirror::Mirror> mirror_;
  Guard guard_;
};

}  // namespace witan::sim
