#include "client/connection/registry.h"

#include <algorithm>
#include <deque>
#include <set>
#include <utility>

#include "client/connection/followed_service.h"
#include "client/connection/slices.h"

namespace witan::client {
namespace {

// Limits the wait for a revision, because a restored cluster may never reach the revision.
constexpr Duration kMergeTimeout = seconds(5);
// Updates of another registry that may wait for Witan's own keys. Above the limit, the services are read again.
constexpr size_t kMostUnmerged = 65'536;
// A member accepts 256 prefixes in a watch. With more services than this, the watch needs the right on its whole range.
constexpr size_t kMostNamedServices = 250;
constexpr Duration kRightTestTimeout = seconds(5);

static_assert(registry::kChecks < registry::kNodes && registry::kNodes < registry::kServices &&
              registry::kServices < registry::kSettings);

registry::Settings settings_in(const Table& table) {
  const Item* item = table.find(registry::kSettings);
  if (item == nullptr) return {};
  return registry::decode_settings(item->value()).value_or(registry::Settings());
}

}  // namespace

// The changes below one prefix of another registry.
struct Registry::Foreign {
  Foreign(Registry& owner, const std::string& prefix)
      : cache(
            owner.api_, prefix, prefix_end(prefix),
            [this, &owner](CacheUpdate& update) { owner.on_foreign_update(*this, update); }, prefix) {
    cache.on_refusal([&owner](const Error& error) { owner.on_refusal(error); });
  }

  Cache cache;
  std::deque<RegistryNews> unmerged;  // their revisions are above that of Registry::own_
  Instant confirmed;                  // of the merged changes
  Cache::WaitId wait = 0;             // in Registry::own_; 0: none
};

struct Registry::Followed {
  Followed(Api& api, std::string_view name)
      : service(api, std::string(name),
                [this](const Result<InstanceSet>& instances) {
                  for (auto& [id, on_change] : followers) on_change(instances);
                }),
        prefix(registry::service_prefix(name)), next_test(api.loop()) {}

  std::map<FollowerId, Function<void(const Result<InstanceSet>&)>> followers;  // not empty
  FollowedService service;
  const std::string prefix;
  std::optional<Error> denial;  // if set, the service is stopped, and the watch does not name the service
  env::Timer next_test;
  Backoff backoff;
  Guard guard;
};

Registry::Registry(Api& api)
    : api_(api), own_(
                     api, std::string(registry::kChecks), std::string(registry::kSettings) + '\0',
                     [this](CacheUpdate& update) { on_update(update); }, std::string(registry::kSettings)) {
  own_.on_refusal([this](const Error& error) { on_own_refusal(error); });
  set_prefixes();
}

Registry::~Registry() = default;

Registry::FollowerId Registry::follow(std::string_view service, Function<void(const Result<InstanceSet>&)> on_change) {
  const std::string name = registry::segment(service);
  std::unique_ptr<Followed>& followed = services_[name];
  if (followed == nullptr) {
    followed = std::make_unique<Followed>(api_, service);
    set_prefixes();
    if (watching_) followed->service.start(settings_);
  }
  if (const std::optional<InstanceSet>& instances = followed->service.instances()) on_change(*instances);
  if (const std::optional<Error>& error = followed->denial ? followed->denial : refusal_) on_change(*error);
  followed->followers.emplace(++last_follower_, std::move(on_change));
  followers_.emplace(last_follower_, name);
  return last_follower_;
}

void Registry::unfollow(FollowerId id) {
  const auto followed = services_.find(followers_.at(id));
  followers_.erase(id);
  followed->second->followers.erase(id);
  if (followed->second->followers.empty()) services_.erase(followed);
}

Instant Registry::confirmed(FollowerId id) const { return services_.at(followers_.at(id))->service.confirmed(); }

void Registry::on_update(CacheUpdate& update) {
  if (registry::Settings settings = settings_in(own_.table()); settings != settings_) {
    settings_ = std::move(settings);
    watch_foreign();
    return restart();
  }
  if (update.listed) return restart();
  unexplained_ = false;
  pass_on(std::move(update.changes));
}

void Registry::watch_foreign() {
  for (const auto& foreign : foreign_) own_.stop_waiting(foreign->wait);
  foreign_.clear();
  std::set<std::string> prefixes(settings_.curator.begin(), settings_.curator.end());
  prefixes.insert(settings_.endpoints.begin(), settings_.endpoints.end());
  std::string_view last;
  for (const std::string& prefix : prefixes) {
    if (!last.empty() && prefix.starts_with(last)) continue;  // each key must come from one watch
    last = prefix;
    foreign_.push_back(std::make_unique<Foreign>(*this, prefix));
  }
}

void Registry::on_foreign_update(Foreign& foreign, CacheUpdate& update) {
  if (update.listed || foreign.unmerged.size() == kMostUnmerged) {
    discard(api_.loop(), std::exchange(foreign.unmerged, {}));
    return restart();
  }
  foreign.unmerged.push_back({std::move(update.changes), update.revision, foreign.cache.confirmed()});
  merge(foreign);
}

void Registry::merge(Foreign& foreign) {
  for (; !foreign.unmerged.empty(); foreign.unmerged.pop_front()) {
    RegistryNews& first = foreign.unmerged.front();
    if (first.revision > own_.revision()) break;
    foreign.confirmed = first.confirmed;
    pass_on(std::move(first.changes));
  }
  if (foreign.unmerged.empty() || foreign.wait != 0) return;
  const Instant limit = api_.loop().now() + kMergeTimeout;
  foreign.wait = own_.wait_for(foreign.unmerged.front().revision, limit, [this, &foreign](const Result<>&) {
    foreign.wait = 0;
    merge(foreign);
  });
}

// Called when changes were skipped. The followers keep their last instance sets until the services were read again.
void Registry::restart() {
  watching_ = std::ranges::all_of(foreign_, [](const auto& foreign) { return foreign->cache.revision() != 0; });
  if (watching_) refusal_.reset();
  for (const auto& [name, followed] : services_) {
    watching_ && !followed->denial ? followed->service.start(settings_) : followed->service.stop();
  }
}

void Registry::pass_on(std::vector<TableChange> changes) {
  Instant confirmed = own_.confirmed();
  for (const auto& foreign : foreign_) confirmed = std::min(confirmed, foreign->confirmed);
  const auto destroy = [&loop = api_.loop()](RegistryNews* dropped) {
    discard(loop, std::move(std::unique_ptr<RegistryNews>(dropped)->changes));
  };
  const std::shared_ptr<const RegistryNews> news(new RegistryNews{std::move(changes), own_.revision(), confirmed},
                                                 destroy);
  for (const auto& [name, followed] : services_) followed->service.add(news);
}

void Registry::on_refusal(const Error& error) {
  refusal_ = error;
  for (const auto& [name, followed] : services_) followed->service.refuse(error);
}

// ---- Rights on single services ------------------------------------------------------------------

void Registry::set_prefixes() {
  if (services_.size() > kMostNamedServices) return own_.set_prefixes({});
  std::vector prefixes = {std::string(registry::kChecks), std::string(registry::kNodes),
                          std::string(registry::kSettings)};
  for (const auto& [name, followed] : services_) {
    if (!followed->denial) prefixes.push_back(followed->prefix);
  }
  own_.set_prefixes(std::move(prefixes));
}

void Registry::on_own_refusal(const Error& error) {
  if (unexplained_) on_refusal(error);
  unexplained_ = true;
  set_prefixes();  // the watch may still name a service that has lost its followers
  for (const auto& [name, followed] : services_) {
    if (!followed->denial) test_right(*followed);
  }
}

void Registry::test_right(Followed& followed) {
  const RangeRequest count{.key = followed.prefix, .range_end = prefix_end(followed.prefix), .count_only = true};
  const auto done = [this, &followed](const Result<RangeResponse>& response) { on_right_tested(followed, response); };
  api_.range(count, kRightTestTimeout, followed.guard.wrap(done));
}

void Registry::on_right_tested(Followed& followed, const Result<RangeResponse>& response) {
  if (response && followed.denial) {
    followed.denial.reset();
    set_prefixes();
    if (watching_) followed.service.start(settings_);
  } else if (!response && !is_passing(response.error())) {
    if (!followed.denial) unexplained_ = false;
    followed.denial = response.error();
    set_prefixes();
    followed.service.stop();
    followed.service.refuse(response.error());
  }
  if (!followed.denial) return;
  followed.next_test.start(api_.pause(followed.backoff), [this, &followed] { test_right(followed); });
}

}  // namespace witan::client
