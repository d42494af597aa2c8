#include "services/undo/recipes.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>
#include "core/auth/rights.h"
#include "services/inventory/recipe_keys.h"

namespace witan::undo {

namespace {

enum class RecipeRole : uint8_t { Data, Record };

// A key or, with a final slash, a folder below the name of a recipe.
struct RecipePart {
  RecipeKind kind;
  std::string_view path;
  RecipeRole role = RecipeRole::Data;
  std::string_view field{};  // each record has this field of JSON

  bool is_folder() const { return path.ends_with('/'); }
};

constexpr RecipePart kRecipeParts[] = {
    {RecipeKind::Queue, inventory::queue::kTasks, RecipeRole::Record, R"("state")"},
    {RecipeKind::Queue, inventory::queue::kSchedules, RecipeRole::Record, R"("when")"},
    {RecipeKind::Queue, inventory::queue::kWorkers, RecipeRole::Record, R"("capacity")"},
    {RecipeKind::Queue, inventory::queue::kData},
    {RecipeKind::Queue, inventory::queue::kResults},
    {RecipeKind::Queue, inventory::queue::kPins},
    {RecipeKind::Queue, inventory::queue::kLimit},
    {RecipeKind::Configuration, inventory::configuration::kHistory, RecipeRole::Record, R"("last")"},
    {RecipeKind::Configuration, inventory::configuration::kVersions},
    {RecipeKind::Placement, inventory::placement::kDefinition, RecipeRole::Record, R"("partitions")"},
    {RecipeKind::Placement, inventory::placement::kHolders},
    {RecipeKind::Placement, inventory::placement::kOwners},
    {RecipeKind::Placement, inventory::placement::kMembers},
    {RecipeKind::Placement, inventory::placement::kPreferences},
    {RecipeKind::Placement, inventory::placement::kWeights},
    {RecipeKind::Placement, inventory::placement::kDrains},
};

constexpr size_t kMostDeletions = 64;  // the newest ones count
constexpr Revision kNeverDeleted(INT64_MAX);

std::vector<std::string_view> keys_of_part(const store::Past& past, std::string_view name, const RecipePart& part,
                                           size_t limit) {
  const std::string begin = std::string(name).append(part.path);
  return past.keys({begin, part.is_folder() ? auth::end_of_prefix(begin) : "", !part.is_folder()}, limit);
}

// A record is an object of JSON with a number in "format", and with the field of its part. A lease owns the record of
// a worker. The text is searched and not parsed, because this test runs for each key of a recipe.
bool is_record(const store::Version& version, const RecipePart& part) {
  constexpr std::string_view kFormatField = R"("format")";
  if (part.path == inventory::queue::kWorkers && version.lease == store::LeaseId(0)) return false;
  const std::string_view text = version.value.view();
  const size_t field = text.find(kFormatField);
  if (field == std::string_view::npos || !text.contains(part.field)) return false;
  const size_t value = text.find_first_not_of(": \t\r\n", field + kFormatField.size());
  return value != std::string_view::npos && text[value] >= '1' && text[value] <= '9';
}

bool has_record(const store::Past& past, std::string_view name, RecipeKind kind) {
  constexpr size_t kSampledKeys = 4;
  return std::ranges::any_of(kRecipeParts, [&](const RecipePart& part) {
    if (part.kind != kind || part.role != RecipeRole::Record) return false;
    return std::ranges::any_of(keys_of_part(past, name, part, kSampledKeys), [&](std::string_view key) {
      const Revision last = past.last_change(key);
      const store::Version* version = past.version(key, last);
      if (version == nullptr) version = past.version(key, last - 1);
      return version == nullptr || is_record(*version, part);  // null: the value is compacted
    });
  });
}

struct PartLife {
  Revision created;
  Revision deleted;
  const RecipePart* part = nullptr;
  bool is_leased = false;
};

// The lives that end after `to`, in the order of their beginnings.
std::vector<PartLife> lives_of_recipe(const store::Past& past, const RecipeKey& recipe, Revision to, Revision seen) {
  std::vector<PartLife> lives;
  const auto add = [&](const RecipePart& part, std::string_view key) {
    for (const auto& [last, deleted] : past.lives(key, seen)) {
      const Revision end = deleted == Revision(0) ? kNeverDeleted : deleted;
      if (end > to) lives.push_back({last->create_revision, end, &part, last->lease != store::LeaseId(0)});
    }
  };
  for (const RecipePart& part : kRecipeParts) {
    if (part.kind != recipe.kind) continue;
    for (const std::string_view key : keys_of_part(past, recipe.name, part, SIZE_MAX)) add(part, key);
  }
  std::ranges::sort(lives, {}, &PartLife::created);
  return lives;
}

// The revisions that have deleted a key without a lease, and have left no key at all.
std::vector<Revision> whole_deletions(const std::vector<PartLife>& lives) {
  std::vector<Revision> found;
  Revision end;
  Revision end_of_data;
  for (size_t i = 0; i < lives.size(); ++i) {
    end = std::max(end, lives[i].deleted);
    if (!lives[i].is_leased) end_of_data = std::max(end_of_data, lives[i].deleted);
    const Revision next = i + 1 < lives.size() ? lives[i + 1].created : kNeverDeleted;
    if (end < next && end == end_of_data) found.push_back(end);
  }
  return found;
}

}  // namespace

std::optional<RecipeKey> recipe_of(const store::Past& past, std::string_view key) {
  constexpr size_t kLongestName = 4096;  // bounds the work for a hostile key
  for (size_t slash = key.find('/'); slash <= kLongestName; slash = key.find('/', slash + 1)) {
    const std::string_view name = key.substr(0, slash);
    const std::string_view rest = key.substr(slash);
    for (const RecipePart& part : kRecipeParts) {
      const bool matches = part.is_folder() ? rest.starts_with(part.path) : rest == part.path;
      if (matches && has_record(past, name, part.kind))
        return RecipeKey{name, part.kind, part.role == RecipeRole::Record};
    }
  }
  return std::nullopt;
}

RecipeMemo find_deletions(const store::Past& past, const RecipeKey& recipe, Revision to, Revision seen) {
  RecipeMemo memo{std::string(recipe.name), static_cast<uint32_t>(recipe.kind), {}};
  const std::vector<PartLife> lives = lives_of_recipe(past, recipe, to, seen);
  if (lives.empty() || lives.front().created > to) return memo;
  const std::vector<Revision> whole = whole_deletions(lives);
  // Tasks are independent of each other, so the deleted ones join those that were submitted later.
  if (recipe.kind == RecipeKind::Queue) {
    memo.deletions.assign(whole.end() - static_cast<ptrdiff_t>(std::min(whole.size(), kMostDeletions)), whole.end());
    return memo;
  }
  Revision last;  // the deletion of the only record
  for (const PartLife& life : lives) {
    if (life.part->role == RecipeRole::Record) last = std::max(last, life.deleted);
  }
  // A placement that was deleted key by key would come back without the epochs of its partitions.
  const auto was_lost_before = [&](const PartLife& life) {
    return life.part->path == inventory::placement::kHolders && life.deleted < last &&
           !std::ranges::binary_search(whole, life.deleted);
  };
  if (std::ranges::binary_search(whole, last) && std::ranges::none_of(lives, was_lost_before)) memo.deletions = {last};
  return memo;
}

}  // namespace witan::undo
