// ConfigRecord: what the programs of a world have recorded of their configuration. check() adds the cluster's side.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "recipes/configuration/format.h"
#include "recipes/configuration/verify/configuration.h"
#include "simulation/sim/recipe_history.h"

namespace witan::sim {

configuration::Keys simulated_config_keys();

// The parser of a simulated program rejects the bytes that contain its `poison`.
inline bool config_parser_accepts(std::string_view poison, std::string_view bytes) { return !bytes.contains(poison); }

struct ConfigRecord final : RecipeHistory {
  std::vector<verify::Violation> check(const verify::Truth& truth) const override;

  std::map<std::string, verify::ConfigProgram> programs;
  std::vector<verify::ConfigPush> pushes;
  std::map<std::string, std::string> running;  // program -> its poison
  int open_pushes = 0;
  Instant rest;  // the clients are disconnected afterwards, which ends their leases
};

}  // namespace witan::sim
