// SplitBrain: applications that write on both sides of a mirror, and an operator who changes the direction.
#pragma once

#include <optional>
#include <string>

#include "foundation/base/rng.h"
#include "recipes/mirror/mirror.h"
#include "recipes/mirror/sim/record.h"

namespace witan::sim {

// All processes use the prefixes of MirrorRecord::writes. No mirror has a mode that asks for the loss of values.
class SplitBrain {
 public:
  // All references must outlive this object. `name` differs between the processes.
  SplitBrain(client::Api& source, client::Api& destination, MirrorRecord& record, std::string name, Rng rng);

  // Takes one random step: a write, a promotion, or another mirror.
  void act();
  void stop();

 private:
  void write();
  void start_mirror();

  client::Api& source_;
  client::Api& destination_;
  MirrorRecord& record_;
  const std::string name_;
  Rng rng_;
  int writes_ = 0;
  std::optional<mirror::Mirror> mirror_;
};

}  // namespace witan::sim
