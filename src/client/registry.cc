#include "client/registry.h"

#include <algorithm>
#include <utility>

namespace witan::client {
namespace {

// Limits the wait for a revision, because a restored cluster may never reach the revision.
constexpr Duration kMergeTimeout = seconds(5);

static_assert(registry::kChecks < registry::kNodes && registry::kNodes < registry::kServices &&
              registry::kServices < registry::kSettings);

std::vector<TableChange> changes_between(const Table& before, const Table& after) {
  const std::string_view no_end("\0", 1);
  return difference(before.list({}, no_end), after.list({}, no_end), 0);
}

registry::Settings settings_in(const Table& table) {
  const Item* item = table.find(registry::kSettings);
  if (item == nullptr) return {};
  return registry::decode_settings(item->value()).value_or(registry::Settings());
}

}  // namespace

// The keys below one prefix of another registry.
struct Registry::Foreign {
  Foreign(Registry& owner, const std::string& prefix)
      : cache(owner.api_, prefix, prefix_end(prefix), [this, &owner](const CacheUpdate&) {
          outdated = true;
          owner.merge(*this);
        }) {}

  Cache cache;
  Table merged;                      // the state that the catalog has
  std::optional<Instant> confirmed;  // of `merged`; null before the first merge
  bool outdated = false;             // the cache was updated after the last merge began
  Cache::WaitId wait = 0;            // in Registry::own_; 0: none
};

Registry::Registry(Api& api)
    : api_(api), own_(api, std::string(registry::kChecks), std::string(registry::kSettings) + '\0',
                      [this](const CacheUpdate& update) { on_update(update); }) {
  report_refusal(own_);
}

Registry::~Registry() = default;

Registry::FollowerId Registry::follow(std::string_view service, Function<void(Result<Instances>)> on_change) {
  if (refusal_) on_change(*refusal_);
  followers_.emplace(++last_follower_, Follower{std::string(service), std::move(on_change)});
  publish();
  return last_follower_;
}

void Registry::on_update(const CacheUpdate& update) {
  if (registry::Settings settings = settings_in(own_.table()); !built_ || settings != catalog_.settings()) {
    rebuild(std::move(settings));
  } else {
    apply(update.changes);
  }
  publish();
}

// The followers keep their last instances until all prefixes of the new settings were read.
void Registry::rebuild(registry::Settings settings) {
  built_ = true;
  for (const auto& foreign : foreign_) own_.stop_waiting(foreign->wait);
  foreign_.clear();
  std::set<std::string> prefixes(settings.curator.begin(), settings.curator.end());
  prefixes.insert(settings.endpoints.begin(), settings.endpoints.end());
  std::string_view last;
  for (const std::string& prefix : prefixes) {
    if (!last.empty() && prefix.starts_with(last)) continue;  // each key must come from one cache
    last = prefix;
    report_refusal(foreign_.emplace_back(std::make_unique<Foreign>(*this, prefix))->cache);
  }
  catalog_ = registry::Catalog(std::move(settings));
  apply(changes_between({}, own_.table()));
  catalog_.observe([this](registry::Subject subject, std::string_view name) {
    if (subject == registry::Subject::Health) changed_.insert(registry::segment(name));
  });
  for (auto& [id, follower] : followers_) follower.outdated = true;
}

void Registry::merge(Foreign& foreign) {
  if (foreign.wait != 0 || !foreign.outdated) return;
  foreign.outdated = false;
  const Cache& cache = foreign.cache;
  auto done = [this, &foreign, table = cache.table(), as_of = cache.confirmed()](const Result<>& reached) {
    foreign.wait = 0;
    if (reached) {
      apply(changes_between(foreign.merged, table));
      foreign.merged = table;
      foreign.confirmed = as_of;
      publish();
    } else {
      foreign.outdated = true;
    }
    merge(foreign);
  };
  foreign.wait = own_.wait_for(cache.revision(), api_.loop().now() + kMergeTimeout, std::move(done));
}

void Registry::apply(const std::vector<TableChange>& changes) {
  for (const auto& [item, deleted] : changes) {
    if (deleted) {
      catalog_.erase(item.key());
    } else {
      catalog_.put({std::string(item.key()), item.create_revision(), item.mod_revision()}, item.value());
    }
  }
}

void Registry::report_refusal(Cache& cache) {
  cache.wait_for(0, Instant::never(), [this](const Result<>& read) {
    if (read) return;
    refusal_ = read.error();
    for (auto& [id, follower] : followers_) follower.on_change(read.error());
  });
}

// All followers are outdated while the catalog is incomplete, so the changes of that time need no record.
void Registry::publish() {
  const std::set<std::string> changed = std::exchange(changed_, {});
  if (!built_ || std::ranges::any_of(foreign_, [](const auto& foreign) { return !foreign->confirmed; })) return;
  refusal_.reset();
  confirmed_ = own_.confirmed();
  for (const auto& foreign : foreign_) confirmed_ = std::min(confirmed_, *foreign->confirmed);
  for (auto& [id, follower] : followers_) {
    if (std::exchange(follower.outdated, false) || changed.contains(registry::segment(follower.service))) {
      follower.on_change(catalog_.instances(follower.service));
    }
  }
}

}  // namespace witan::client
