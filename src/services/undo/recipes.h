// Recognizes the keys of task queues, configurations and placements (docs/internals/formats/). An earlier state of such
// keys would run tasks twice, or repeat versions and epochs, so an undo takes back only a whole deletion (core U2).
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include "core/store/past.h"
#include "services/undo/messages.h"

namespace witan::undo {

enum class RecipeKind : uint8_t { Queue = 1, Configuration, Placement };

struct RecipeKey {
  std::string_view name;  // a part of the key
  RecipeKind kind = RecipeKind::Queue;
  // The programs of the recipe act on this key, so the key returns after the others, in the order of its creation.
  bool is_record = false;
};

// Nullopt unless the key has the form of a key of a recipe, and the history has a record of that recipe.
std::optional<RecipeKey> recipe_of(const store::Past& past, std::string_view key);

// Finds the revisions in (to, seen] that deleted the whole recipe. Finds none if the recipe did not exist at `to`, or
// if a configuration or placement was created again. Visits all keys of the recipe.
RecipeMemo find_deletions(const store::Past& past, const RecipeKey& recipe, Revision to, Revision seen);

}  // namespace witan::undo
