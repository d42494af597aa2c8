#include "simulation/sim/changes/application.h"

#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "services/inventory/recipe_state.h"

namespace witan::sim::changes {

void Instance::after(Duration most, Task task) {
  env::Loop& loop = api().loop();
  loop.call_at(loop.now() + Duration(site_.rng.between(0, most.count())), guard_.wrap(std::move(task)));
}

std::vector<verify::KeyVersion> keys_below(const verify::Truth& truth, const std::string& prefix) {
  return truth.range(prefix, verify::end_of_prefix(prefix), truth.revision());
}

std::vector<std::string> listed_problems(const verify::Truth& truth, inventory::RecipeKind kind,
                                         const std::string& name, WallTime now) {
  const std::unique_ptr<inventory::RecipeState> state = inventory::RecipeState::make(kind, name, {.now = now});
  for (const verify::KeyVersion& kv : keys_below(truth, name + "/")) {
    const std::optional<inventory::RecipeKey> key = inventory::recipe_key_of(kv.key);
    if (key) state->add(*key, {kv.version.value, kv.version.create_revision, kv.version.lease != 0});
  }
  return state->summary(inventory::Sight::All).problems;
}

std::string difference(const std::set<std::string>& seen, const std::set<std::string>& running) {
  return seen == running ? "" : fmt::format("sees {}, but {} run", seen, running);
}

}  // namespace witan::sim::changes
