#include "services/undo/counters.h"

#include <cstdint>
#include <optional>
#include <string>
#include "core/auth/rights.h"
#include "foundation/base/text.h"
#include "services/inventory/recipe_keys.h"

namespace witan::undo {

bool is_counter(const store::Past& past, std::string_view key) {
  const std::string adds = std::string(key).append(inventory::counter::kAdds);
  return !past.keys({adds, auth::end_of_prefix(adds)}, 1).empty();
}

bool is_counter_mark(std::string_view key) { return key.ends_with(inventory::counter::kMark); }

const store::Version* deleted_counter(const store::Past& past, std::string_view key, Revision since, Revision seen) {
  const store::Version* highest = nullptr;
  for (const store::KeyLife& life : past.lives(key, seen)) {
    if (life.deleted <= since || !whole_text_as<int64_t>(life.last->value.view())) continue;
    if (highest == nullptr || is_higher_number(life.last->value.view(), highest->value.view())) highest = life.last;
  }
  return highest;
}

bool is_higher_number(std::string_view value, std::string_view other) {
  const std::optional<int64_t> number = whole_text_as<int64_t>(value);
  const std::optional<int64_t> other_number = whole_text_as<int64_t>(other);
  return number && other_number && *number > *other_number;
}

}  // namespace witan::undo
