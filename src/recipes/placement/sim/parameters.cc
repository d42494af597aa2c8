#include "recipes/placement/sim/parameters.h"

#include <algorithm>

namespace witan::sim {
namespace {

placement::Model draw_state_model(Rng& rng) {
  using placement::Model;
  switch (rng.below(7)) {
    case 0: return Model::chain("online");
    case 1: return Model::make({{"leader", 1}, {"offline"}}, {{"offline", "leader"}, {"leader", "offline"}}).value();
    case 2:
      return Model::make({{"writer", 2}, {"reader"}, {"copying"}, {"offline"}}, {{"offline", "copying"},
                                                                                 {"copying", "reader"},
                                                                                 {"reader", "writer"},
                                                                                 {"writer", "reader"},
                                                                                 {"reader", "offline"},
                                                                                 {"copying", "offline"}})
          .value();
    case 3:
      return Model::make({{"primary", 1}, {"backup", 2}, {"replica"}, {"closing"}, {"offline"}},
                         {{"offline", "replica"},
                          {"replica", "backup"},
                          {"replica", "primary"},
                          {"backup", "primary"},
                          {"primary", "replica"},
                          {"backup", "replica"},
                          {"replica", "closing"},
                          {"closing", "offline"},
                          {"closing", "replica"}})
          .value();
    default: return Model::chain("replica", "primary");
  }
}

placement::Model draw_strict_model(Rng& rng) {
  if (rng.chance(2, 3)) return placement::Model::chain("replica", "primary");
  const placement::ModelTransitions transitions{{"offline", "copying"}, {"copying", "replica"}, {"copying", "offline"},
                                                {"replica", "primary"}, {"primary", "replica"}, {"replica", "offline"}};
  return placement::Model::make({{"primary", 1}, {"replica"}, {"copying"}, {"offline"}}, transitions).value();
}

// Half of the strict placements compare versions, and a third of all placements have weights.
void draw_extensions(PlacementParameters& parameters, Rng rng) {
  placement::Extensions& extensions = parameters.definition.extensions;
  if (parameters.definition.is_strict() && rng.chance(1, 2)) {
    extensions.compares_versions = true;
    extensions.holder_timeout = milliseconds(rng.chance(1, 2) ? 0 : rng.between(100, 3000));
    parameters.old_disks = rng.chance(1, 4) ? 0 : 70;
    parameters.power_failures = rng.below(8);
    // A timeout would excuse the losses that these worlds look for.
    parameters.old_disk_can_be_alone =
        parameters.old_disks > 0 && extensions.holder_timeout == milliseconds::zero() && rng.fork("alone").chance(1, 2);
    if (parameters.old_disk_can_be_alone) {
      parameters.lost_messages += 10;  // each one removes a holder
      parameters.power_failures /= 4;  // leaves time for writes
    }
    draw_replicas(parameters, parameters.definition, rng);
  }
  if (!rng.chance(1, 3)) return;
  // All weights fit after the faults: a participant has room for 16 partitions with the weight 60.
  extensions.dimensions = {{"cpu", 5, 1000}, {"disk", 5, 1000}};
  extensions.tolerance_percent = rng.between(1, 20);
}

}  // namespace

void draw_replicas(const PlacementParameters& parameters, placement::Definition& definition, Rng& rng) {
  definition.replicas = rng.between(1, std::min<int64_t>(static_cast<int64_t>(definition.model.most_replicas()), 4));
  definition.min_replicas = rng.chance(2, 3) ? 0 : rng.between(1, definition.replicas);
  if (definition.is_strict()) definition.min_holders = rng.between(1, std::min<int64_t>(definition.replicas, 2));
  if (parameters.old_disks == 0) return;
  if (parameters.old_disk_can_be_alone) {
    definition.min_holders = 1;
    definition.replicas = 2;
    definition.min_replicas = 0;
    return;
  }
  // Only one participant gets old disks, so each write is also on a disk that stays whole.
  definition.min_holders = 2;
  definition.replicas = std::max<int64_t>(definition.replicas, 2);
}

PlacementParameters draw_parameters(Rng& rng) {
  // As in draw_faults(), each fault also occurs without the others.
  const auto often = [&rng](int64_t most) {
    return static_cast<uint64_t>(rng.chance(1, 3) ? 0 : rng.between(1, most));
  };
  PlacementParameters parameters{.definition = {.partitions = rng.between(4, 16),
                                                .model = draw_state_model(rng),
                                                .delay = milliseconds(rng.chance(1, 3) ? 0 : rng.between(100, 8000)),
                                                .throttle = rng.chance(1, 4) ? 10 : rng.between(1, 3),
                                                .total_throttle = rng.chance(1, 2) ? 1000 : rng.between(1, 6),
                                                .transition_timeout = milliseconds(rng.between(1000, 5000)),
                                                .max_absent_percent = rng.chance(1, 2) ? 100 : rng.between(0, 60)},
                                 .controllers = static_cast<PlacementParameters::Controllers>(rng.below(3)),
                                 .zones = rng.below(4),
                                 .most_weight = rng.chance(1, 2) ? 1 : 4,
                                 .handler_time = milliseconds(rng.chance(1, 2) ? 20 : 400),
                                 .has_rogue = rng.chance(1, 3),
                                 .restarts = often(30),
                                 .controller_crashes = often(25),
                                 .bad_handlers = often(12),
                                 .releases = often(15),
                                 .drains = often(20),
                                 .changes = often(10),
                                 .deposals = often(10),
                                 .lost_disks = often(20),
                                 .lost_messages = often(10)};
  if (rng.chance(2, 5)) {
    parameters.definition.strictness = placement::Strictness::Strict;
    parameters.definition.model = draw_strict_model(rng);
  }
  draw_replicas(parameters, parameters.definition, rng);
  draw_extensions(parameters, rng.fork("extensions"));
  parameters.declares_data = parameters.definition.is_strict() ||
                             (parameters.definition.model.has_standby() && rng.fork("storage").chance(1, 2));
  return parameters;
}

}  // namespace witan::sim
