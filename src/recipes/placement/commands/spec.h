// The settings of a placement: from the flags of `create`, `ensure`, `set` and `plan`, and as text and JSON.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "foundation/wire/json.h"
#include "program/cli/key_text.h"
#include "program/cli/subcommand.h"
#include "witan/placement.h"

namespace witan::cli {

// Returns `own` with a flag for each setting. Without `creates`, the help names no defaults.
std::vector<Parameter> with_spec_flags(std::vector<Parameter> own, bool creates);

// The flags of with_spec_flags() that a command has.
class SpecFlags {
 public:
  // Reads the file of --model-file. `arguments` must outlive the result. Errors: Invalid.
  static Result<SpecFlags> read(const Arguments& arguments);

  bool empty() const;
  // Returns `settings` with the values of the flags.
  PlacementSettings applied_to(PlacementSettings settings) const;
  // Errors: Invalid if the flags would change the partitions, the model or the strictness of `stored`.
  Result<> check_change(const PlacementSettings& stored) const;

 private:
  explicit SpecFlags(const Arguments& arguments) : arguments_(&arguments) {}

  const Arguments* arguments_;
  std::optional<StateModel> model_;
};

// Two lines for people, with the name of the placement and all fields.
std::string spec_text(std::string_view name, const PlacementSettings& settings);
// Opens an object, and writes its fields "name" and "spec".
wire::JsonWriter open_placement_json(std::string_view name, const PlacementSettings& settings);

}  // namespace witan::cli
