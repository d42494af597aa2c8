// Survey: the locks, groups, queues and large prefixes of the whole tree. The store has no index of them, so a survey
// reads all keys, and recognizes a recipe by the form of its keys (services/inventory/key_forms.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "api/console/call.h"
#include "foundation/env/timer.h"
#include "services/inventory/key_forms.h"
#include "services/inventory/recipe_state.h"

namespace witan::console {

class Survey {
 public:
  // Names of recipes, and leases. Further ones are left out, so that the memory is bounded.
  static constexpr size_t kMaxEntries = 200'000;

  using Form = inventory::LockForm;
  using Recipes = std::map<std::string, std::unique_ptr<inventory::RecipeState>, std::less<>>;  // by name
  // The keys that hold or wait for one lock, or the members of one group.
  struct Line {
    std::vector<store::KeyVersion> keys;
    std::vector<store::KeyVersion> ids;  // of the members of a group with messages
    uint64_t limit = 0;                  // the permits of a semaphore, or the size of a double barrier
  };
  struct Size {
    size_t keys = 0;
    size_t bytes = 0;
  };
  struct Owned {
    size_t keys = 0;
    Blob first;
  };

  // Keys must be added in their order. Returns the bytes of the value that were parsed.
  size_t add(const store::KeyVersion& key);

  std::map<std::pair<std::string, Form>, Line> lines;  // by name, without a final '/'
  std::map<inventory::RecipeKind, Recipes> recipes;
  std::map<std::string, Size, std::less<>> prefixes;  // see env::prefix_of(); small ones may be missing
  absl::flat_hash_map<int64_t, Owned> leases;
  bool incomplete = false;  // kMaxEntries was reached
  inventory::ClusterFacts cluster;
  Instant begun;
  Duration took{};
  Instant due;               // the next survey is not made before
  store::Revision revision;  // no key was read before it

 private:
  void add_size(const store::KeyVersion& key);
  size_t add_to_recipe(const store::KeyVersion& key);
  // Null if the key belongs to no recipe, or if there are too many.
  inventory::RecipeState* state_of(const inventory::RecipeKey& key);
  void add_leased(const store::KeyVersion& key);
  // Null if there are too many.
  Line* line_of(std::string_view name, Form form);
  void join(std::string_view name, Form form, const store::KeyVersion& key, uint64_t limit = 0);
  bool has_room(size_t entries);

  std::pair<const std::string, Size>* last_prefix_ = nullptr;
  Recipes undefined_;  // placements whose definition has not been read, because it follows their control keys
};

using SurveyPtr = std::shared_ptr<const Survey>;

// The pause after a survey is this multiple of its duration, so that surveys do not slow down the clients. A pause
// lasts at most a minute.
inline constexpr int kPausesPerSurvey = 50;

// Makes a survey when a page or the metrics need one, and shares it among them.
class Surveyor {
 public:
  using Done = Function<void(const Result<SurveyPtr>&)>;

  explicit Surveyor(env::Loop& loop) : forget_(loop) {}
  // `done` may run within this call. The survey has the keys of all users.
  void get(Context& context, Done done);

 private:
  void read_from(Context& context, std::string first_key);
  void finish(Context& context, const Result<>& result);

  SurveyPtr last_;
  std::unique_ptr<Survey> next_;  // in progress
  std::vector<Done> waiting_;
  env::Timer forget_;
};

}  // namespace witan::console
