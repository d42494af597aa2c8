// Access control in the worlds of recipes (Plan::logins): programs log in with a password, and their tokens expire
// within seconds. Rights never change here, so a recipe must keep all its guarantees.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "core/serving/access/options.h"
#include "simulation/sim/workload.h"

namespace witan::sim {

class World;

// The settings for logins of the members of any world.
api::AccessOptions access_options(const Plan& plan);

// Creates History::program_user with rights on the keys of programs. Switches access control on, unless the plan does
// that later. Requires that the members serve and that no fault has begun.
void set_up_logins(World& world, Channel& channel);

// Switches access control on at Logins::enabled_after.
std::unique_ptr<Workload> make_access_enabler(Context context, MachineId machine, int number, History& history,
                                              Rng rng);

// Signs a token of root that is valid at its first use, whatever the clocks of the members show. Each `number` gives
// another token. Requires set_up_logins().
std::string sign_root_token(World& world, int64_t number);

}  // namespace witan::sim
