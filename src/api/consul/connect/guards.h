// The guards of the routes of the mesh. Each is in the file of its endpoint, because both read the same fields.
#pragma once

#include "api/consul/acl/guards.h"

namespace witan::api::consul {

void authorization_use(Demand& demand);
void intention_write(Demand& demand);
void match_read(Demand& demand);
void decision_read(Demand& demand);
void config_entry_read(Demand& demand);
void config_entry_write(Demand& demand);

}  // namespace witan::api::consul
