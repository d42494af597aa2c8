// RecipeState: the figures and problems of one queue, placement or configuration, counted from its keys. The console,
// its metrics and `witan list` all use this class, so that they agree.
//
// The server runs no code of the recipes. So this class reads the few fields that it needs from the stored records
// (docs/internals/formats/). As the recipes do, it skips a record that it cannot read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "services/inventory/key_forms.h"

namespace witan::inventory {

struct StoredRecord {
  std::string_view value;
  int64_t create_revision = 0;
  bool has_lease = false;
};

struct Figure {
  std::string_view name;  // a constant, which is the field in JSON and the column of a table
  uint64_t value = 0;
};

struct Summary {
  std::vector<Figure> figures;        // the same names in the same order for all recipes of a kind
  std::vector<std::string> problems;  // for people: "2 failed tasks". They contain no text of a client

  // Requires that the figure exists.
  uint64_t figure(std::string_view name) const;
};

class RecipeState {
 public:
  static std::unique_ptr<RecipeState> make(RecipeKind kind);
  // False for the keys that the participants of a deleted placement leave behind.
  static bool proves_existence(const RecipeKey& key);

  virtual ~RecipeState() = default;

  // The keys of a recipe must be added in byte order. That order puts each record before the records that refer to it.
  // The memory grows with the added keys only, and never with a number in a record.
  virtual void add(const RecipeKey& key, const StoredRecord& record) = 0;
  // Takes constant time.
  virtual Summary summary() const = 0;
};

}  // namespace witan::inventory
