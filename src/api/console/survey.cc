#include "api/console/survey.h"

#include <algorithm>
#include <optional>

#include "api/console/walk.h"
#include "core/serving/member_keys.h"
#include "foundation/env/activity.h"
#include "services/discovery/rows.h"
#include "services/inventory/recipe_keys.h"
#include "services/registry/records.h"

namespace witan::console {
namespace {

constexpr Duration kLongestPause = seconds(60);
constexpr size_t kMaxPrefixes = 4096;
// Parsing this much JSON takes a few milliseconds, after which the loop serves its clients again.
constexpr size_t kParsedBytesPerTurn = size_t{512} << 10;

}  // namespace

size_t Survey::add(const store::KeyVersion& key) {
  add_size(key);
  const std::string_view name = key.key;
  if (key.version->lease != store::LeaseId(0)) add_leased(key);
  if (!name.starts_with(registry::kRoot)) return add_to_recipe(key);
  if (name.starts_with(api::kAttributes) && !discovery::decode_attributes(key.version->value).session.empty()) {
    join(name.substr(api::kAttributes.size()), Form::Entry, key);
  }
  return 0;
}

bool Survey::has_room(size_t entries) {
  incomplete = incomplete || entries >= kMaxEntries;
  return entries < kMaxEntries;
}

// Keeps the largest prefixes in bounded memory: a full table drops its smaller half. Keys arrive in order, so most keys
// have the prefix of the key before.
void Survey::add_size(const store::KeyVersion& key) {
  const std::string_view prefix = env::prefix_of(key.key);
  if (last_prefix_ == nullptr || last_prefix_->first != prefix) {
    if (prefixes.size() >= kMaxPrefixes) {
      std::vector<size_t> sizes;
      sizes.reserve(prefixes.size());
      for (const auto& [name, size] : prefixes) sizes.push_back(size.bytes);
      const auto middle = sizes.begin() + kMaxPrefixes / 2;
      std::ranges::nth_element(sizes, middle);
      std::erase_if(prefixes, [&](const auto& one) { return one.second.bytes <= *middle; });
    }
    last_prefix_ = &*prefixes.try_emplace(prefixes.end(), std::string(prefix));
  }
  ++last_prefix_->second.keys;
  last_prefix_->second.bytes += key.key.size() + key.version->value.size();
}

inventory::RecipeState* Survey::state_of(const inventory::RecipeKey& key) {
  Recipes& of_kind = recipes[key.kind];
  if (const auto known = of_kind.find(key.name); known != of_kind.end()) return known->second.get();
  const bool exists = inventory::RecipeState::proves_existence(key);
  const auto early = key.kind == inventory::RecipeKind::Placement ? undefined_.find(key.name) : undefined_.end();
  if (early != undefined_.end() && !exists) return early->second.get();
  Recipes& list = exists ? of_kind : undefined_;
  if (!has_room(list.size())) return nullptr;
  if (early != undefined_.end()) return list.insert(undefined_.extract(early)).position->second.get();
  return list.emplace(key.name, inventory::RecipeState::make(key.kind, key.name, cluster)).first->second.get();
}

size_t Survey::add_to_recipe(const store::KeyVersion& key) {
  const std::optional<inventory::RecipeKey> part = inventory::recipe_key_of(key.key);
  inventory::RecipeState* const state = part ? state_of(*part) : nullptr;
  if (state == nullptr) return 0;
  const store::Version& version = *key.version;
  state->add(*part, {.value = version.value.view(),
                     .create_revision = version.create_revision.value,
                     .has_lease = version.lease != store::LeaseId(0),
                     .written = {version.modified.ms()}});
  return version.value.size();
}

Survey::Line* Survey::line_of(std::string_view name, Form form) {
  std::pair id(std::string(name), form);
  return lines.contains(id) || has_room(lines.size()) ? &lines[std::move(id)] : nullptr;
}

void Survey::join(std::string_view name, Form form, const store::KeyVersion& key, uint64_t limit) {
  Line* const line = line_of(name, form);
  if (line == nullptr) return;
  line->keys.push_back(key);
  line->limit = limit;
}

void Survey::add_leased(const store::KeyVersion& key) {
  const int64_t id = key.version->lease.value;
  if (leases.contains(id) || has_room(leases.size())) {
    if (Owned& owned = leases[id]; owned.keys++ == 0) owned.first = key.key;
  }
  const std::string_view name = key.key;
  if (name.starts_with(registry::kRoot)) return;
  if (const auto lock = inventory::lock_key_of(name, id)) return join(lock->name, lock->form, key, lock->limit);
  // A group with messages stores the id of each member in a second key.
  namespace paths = inventory::messaging;
  const size_t group = name.find(paths::kRoot);
  if (group == std::string_view::npos || !name.substr(group + paths::kRoot.size()).starts_with(paths::kIds)) return;
  if (Line* const line = line_of(name.substr(0, group), Form::Leases)) line->ids.push_back(key);
}

void Surveyor::get(Context& context, Done done) {
  if (last_ != nullptr && context.loop.now() < last_->due) return done(last_);
  waiting_.push_back(std::move(done));
  if (next_ != nullptr) return;
  next_ = std::make_unique<Survey>();
  next_->begun = context.loop.now();
  next_->revision = context.client.revision();
  next_->cluster.now = context.loop.wall();
  context.client.status([this, &context](const node::Status& status) {
    next_->cluster.has_space_alarm =
        std::ranges::count(status.alarms, store::AlarmKind::NoSpace, &store::AlarmChange::kind) > 0;
    context.client.quotas([this, &context](const std::vector<store::PrefixQuota>& quotas) {
      for (const store::PrefixQuota& quota : quotas) next_->cluster.add_quota(quota);
      read_from(context, store::KeyRange::all().begin);
    });
  });
}

// Most values are never read, so walk() must not count their bytes. The survey ends a walk itself when it has parsed
// enough, and continues with another walk, whose first keys arrive in a later turn.
void Surveyor::read_from(Context& context, std::string first_key) {
  auto visit = [this, parsed = size_t{0}](const store::KeyVersion& key, std::string& /*from*/) mutable {
    if (parsed > kParsedBytesPerTurn) return false;
    parsed += next_->add(key);
    return true;
  };
  const auto walked = [this, &context](const Result<std::optional<std::string>>& ended) {
    if (!ended) return finish(context, std::unexpected(ended.error()));
    const std::optional<std::string>& next_key = *ended;
    next_key ? read_from(context, *next_key) : finish(context, {});
  };
  walk(context,
       {.subject = std::string(auth::kMemberSubject),
        .rights = std::make_shared<const auth::Rights>(auth::Rights::root())},
       {{std::move(first_key), ""}, kLargeSlice, visit, walked, false});
}

void Surveyor::finish(Context& context, const Result<>& result) {
  const Instant now = context.loop.now();
  next_->took = now - next_->begun;
  const Duration pause = std::min(kPausesPerSurvey * next_->took, kLongestPause);
  next_->due = now + pause;
  last_ = std::move(next_);
  if (!result) last_.reset();
  forget_.start(pause, [this] { last_.reset(); });
  for (Done& done : std::exchange(waiting_, {})) {
    done(result ? Result<SurveyPtr>(last_) : std::unexpected(result.error()));
  }
}

}  // namespace witan::console
