// The programs of a simulated placement: a participant with its handlers, and a controller that runs alone.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "client/connection/session.h"
#include "foundation/base/guard.h"
#include "foundation/base/rng.h"
#include "recipes/placement/controller.h"
#include "recipes/placement/definition_watch.h"
#include "recipes/placement/participant.h"
#include "recipes/placement/sim/recorded.h"
#include "recipes/placement/sim/shards.h"

namespace witan::sim {

// A program from its start to its end. Its destruction before has_ended() is a crash.
class PlacementProgram {
 public:
  struct Surroundings {
    std::string process;
    client::Session& session;
    RecordedPlacement& recorded;
    Function<void()> crash;  // destroys the program
    Rng rng;
  };

  virtual ~PlacementProgram();
  // Begins an orderly end.
  virtual void stop() = 0;
  bool has_ended() const { return ended_; }

 protected:
  explicit PlacementProgram(Surroundings surroundings);

  // Runs the task after a random time, unless the program is destroyed before.
  void after(Duration most, Task task);
  // The handlers plan after a random time, and sometimes crash the program while it carries out the plan.
  placement::ControllerHandlers controller_handlers();

  const std::string process_;
  client::Session& session_;
  RecordedPlacement& recorded_;
  Rng rng_;
  bool ended_ = false;

 private:
  Function<void()> crash_;
  Guard guard_;
};

class LoneController final : public PlacementProgram {
 public:
  explicit LoneController(Surroundings surroundings);
  void stop() override;

 private:
  std::optional<placement::Controller> controller_;
  std::optional<placement::DefinitionWatch> definition_;
};

// Its handlers are slow, fail and hang. It releases roles, and writes with them.
class SimulatedParticipant final : public PlacementProgram {
 public:
  SimulatedParticipant(Surroundings surroundings, placement::ParticipantOptions options);
  ~SimulatedParticipant() override;
  void stop() override { participant_.stop(); }

 private:
  placement::Participant::Handlers handlers();
  void on_role(const placement::RoleGrant& role);
  void on_role_ended(const placement::RoleGrant& role);
  void write_with(const placement::RoleGrant& role, int times);
  void on_hop(const placement::Hop& hop);
  void finish(const placement::Hop& hop, size_t index, Instant began);
  // Null unless the placement compares versions. The reads fail and hang as often as the handlers.
  placement::VersionReader version_reader();
  void on_end(const Result<>& result);

  const std::string name_;
  std::map<uint64_t, size_t> roles_;  // by RoleGrant::id: the index of the recorded role
  std::optional<Shards> shards_;      // in a strict placement
  placement::Participant participant_;
};

}  // namespace witan::sim
