// PlacementParameters: the definition of a world's placement, and how often its programs misbehave.
#pragma once

#include <cstdint>

#include "foundation/base/rng.h"
#include "foundation/base/time.h"
#include "recipes/placement/records.h"

namespace witan::sim {

struct PlacementParameters {
  placement::Definition definition;  // the first one
  enum class Controllers : uint8_t { Participants, Alone, Both } controllers = Controllers::Both;
  uint64_t zones = 0;  // 0: each participant has a zone of its own
  int64_t most_weight = 1;
  Duration handler_time{};  // the longest, unless the handler hangs
  bool has_rogue = false;
  bool old_disk_can_be_alone = false;  // as a holder, so that an older copy loses acknowledged writes

  // Chances in percent.
  uint64_t restarts = 0;            // of a program, about every two seconds
  uint64_t controller_crashes = 0;  // after each plan
  uint64_t bad_handlers = 0;        // half of them fail, and half of them hang
  uint64_t releases = 0;            // of each role
  uint64_t drains = 0;              // in each round of the operator
  uint64_t changes = 0;             // of the definition, likewise
  uint64_t deposals = 0;            // of the controller, likewise
  bool declares_data = true;        // the participants name their storage
  uint64_t lost_disks = 0;          // at each start of a participant
  uint64_t lost_messages = 0;       // between the replicas of a strict placement
  uint64_t old_disks = 0;           // at each start of the first participant, in a placement that compares versions
  uint64_t power_failures = 0;      // of all participants, in each round of the operator; likewise
};

PlacementParameters draw_parameters(Rng& rng);
// Changes the number of replicas and the minimums.
void draw_replicas(const PlacementParameters& parameters, placement::Definition& definition, Rng& rng);

}  // namespace witan::sim
