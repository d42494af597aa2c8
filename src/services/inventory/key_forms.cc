#include "services/inventory/key_forms.h"

#include <algorithm>
#include <charconv>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "services/inventory/recipe_keys.h"

namespace witan::inventory {
namespace {

constexpr size_t kNowhere = std::string_view::npos;

constexpr std::pair<std::string_view, RecipeKind> kStateKeys[] = {{queue::kSchedules, RecipeKind::Queue},
                                                                  {queue::kTasks, RecipeKind::Queue},
                                                                  {queue::kWorkers, RecipeKind::Queue},
                                                                  {configuration::kHistory, RecipeKind::Configuration},
                                                                  {configuration::kOffer, RecipeKind::Configuration},
                                                                  {configuration::kReports, RecipeKind::Configuration},
                                                                  {placement::kControllers, RecipeKind::Placement},
                                                                  {placement::kHolders, RecipeKind::Placement},
                                                                  {placement::kDefinition, RecipeKind::Placement},
                                                                  {placement::kLive, RecipeKind::Placement},
                                                                  {placement::kReplicas, RecipeKind::Placement}};

// ZooKeeper appends ten digits to a sequential znode.
bool is_sequential(std::string_view name) {
  constexpr size_t kDigits = 10;
  return name.size() >= kDigits && name.find_first_not_of("0123456789", name.size() - kDigits) == kNowhere;
}

// Other recipes have keys that end with their lease or with ten digits, too.
bool is_of_another_recipe(std::string_view folder) {
  constexpr std::string_view kFolders[] = {queue::kWorkers, queue::kAssigned, placement::kLive, configuration::kReports,
                                           messaging::kRoot};
  return folder.ends_with(configuration::kVersions) ||
         std::ranges::any_of(kFolders, [&](std::string_view one) { return folder.contains(one); });
}

// The library's synchronization recipes name themselves in a folder: NAME/semaphore.v1.3/ has three permits.
std::optional<LockKey> synchronization_key_of(std::string_view folder) {
  constexpr std::pair<std::string_view, LockForm> kMarks[] = {
      {synchronization::kSharedMutex, LockForm::SharedLock},
      {synchronization::kSemaphore, LockForm::Semaphore},
      {synchronization::kDoubleBarrier, LockForm::DoubleBarrier},
      {synchronization::kBarrier, LockForm::Barrier}};
  for (const auto& [mark, form] : kMarks) {
    const size_t at = folder.rfind(mark);
    if (at == kNowhere) continue;
    LockKey lock{folder.substr(0, at), form};
    std::from_chars(folder.data() + at + mark.size(), folder.data() + folder.size(), lock.limit);
    return lock;
  }
  return std::nullopt;
}

}  // namespace

// The name of a recipe may have slashes, so the name can end at each slash. The first match counts, because the id of a
// task may look like the key of another recipe.
std::optional<RecipeKey> recipe_key_of(std::string_view key) {
  static_assert(queue::kState == configuration::kState);
  for (size_t slash = key.find('/'); slash != kNowhere; slash = key.find('/', slash + 1)) {
    const std::string_view tail = key.substr(slash);
    const bool is_control = tail.starts_with(placement::kControl) && std::ranges::count(tail, '/') == 3;
    if (!is_control && !tail.starts_with(queue::kState) && !tail.starts_with(placement::kView)) continue;  // most keys
    for (const auto& [folder, kind] : kStateKeys) {
      const bool matches = folder.ends_with('/') ? tail.starts_with(folder) : tail == folder;
      if (matches) return RecipeKey{kind, key.substr(0, slash), folder, tail.substr(folder.size())};
    }
  }
  return std::nullopt;
}

std::string_view state_folder(RecipeKind kind) {
  return kind == RecipeKind::Placement ? placement::kView : queue::kState;
}

std::string_view name_of(RecipeKind kind) {
  if (kind == RecipeKind::Queue) return "queue";
  return kind == RecipeKind::Placement ? "placement" : "configuration";
}

std::optional<LockKey> lock_key_of(std::string_view key, int64_t lease) {
  const size_t slash = key.rfind('/');
  if (slash == kNowhere) return std::nullopt;
  const std::string_view name = key.substr(0, slash);
  const std::string_view folder = key.substr(0, slash + 1);
  const std::string_view last = key.substr(slash + 1);
  if (is_of_another_recipe(folder)) return std::nullopt;
  const std::string digits = fmt::format("{:x}", static_cast<uint64_t>(lease));
  if (last == digits) return LockKey{name, LockForm::Leases};
  if (last.starts_with(digits + '-')) {
    if (const std::optional<LockKey> lock = synchronization_key_of(folder)) return lock;
  }
  // kazoo begins its names with 32 random digits, the last of which may look like a sequence number.
  constexpr size_t kRandomDigits = 32;
  const bool is_of_kazoo = std::min(last.find_first_not_of("0123456789abcdef"), last.size()) >= kRandomDigits;
  if (is_sequential(last.substr(is_of_kazoo ? kRandomDigits : 0))) return LockKey{name, LockForm::Sequence};
  if (is_of_kazoo) return LockKey{name, LockForm::Party};
  return std::nullopt;
}

void LockKind::add_value(std::string_view value) {
  all_empty_ = all_empty_ && value.empty();
  all_have_lines_ = all_have_lines_ && form_ == LockForm::Leases && value.contains('\n');
}

std::string_view LockKind::name() const {
  switch (form_) {
    case LockForm::SharedLock: return "shared lock";
    case LockForm::Semaphore: return "semaphore";
    case LockForm::Barrier: return "barrier";
    case LockForm::DoubleBarrier: return "double barrier";
    case LockForm::Sequence: return "zookeeper";
    case LockForm::Party: return "party";
    case LockForm::Entry: return "consul";
    case LockForm::Leases: break;
  }
  if (is_group()) return "group";
  return all_empty_ ? "lock" : "election";
}

}  // namespace witan::inventory
