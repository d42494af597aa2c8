#include "core/store/feature_level.h"

#include <variant>

#include "core/store/command.h"
#include "core/store/command_layout.h"
#include "foundation/base/check.h"
#include "foundation/base/coding.h"

namespace witan::store {

Blob encode_mark(uint32_t level) {
  CHECK(level >= kFeatureOfZnodes, "level {} cannot be marked", level);
  return encode(Command{.header = {.feature_level = level}, .body = Nothing{}});
}

std::optional<uint32_t> marked_level(const Command& command) {
  if (!std::holds_alternative<Nothing>(command.body) || command.header.feature_level < kFeatureOfZnodes) return {};
  return command.header.feature_level;
}

uint32_t needed_level(std::string_view command) {
  return has_fixed_part(command) ? get_fixed32(command.data() + kFeatureOffset) : 0;
}

}  // namespace witan::store
