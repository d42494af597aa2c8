#include "witan/registry.h"

#include <condition_variable>
#include <mutex>
#include <optional>

#include <fmt/format.h>

#include "client/connection/instance_set.h"
#include "client/connection/login.h"
#include "client/connection/picker.h"
#include "client/connection/registration.h"
#include "client/connection/registry.h"
#include "client/library/access.h"
#include "client/library/boot_clock.h"
#include "client/library/engine.h"
#include "client/library/policy_follower.h"
#include "client/library/session_state.h"
#include "client/library/view_waits.h"
#include "foundation/os/machine.h"

namespace witan {
namespace library {
namespace {

constexpr registry::Status status_of(Health health) { return static_cast<registry::Status>(health); }
static_assert(status_of(Health::Warning) == registry::Status::Warning &&
              status_of(Health::Critical) == registry::Status::Critical);

registry::Probe record_of(const Probe& probe, const std::string& endpoint) {
  registry::Probe out{.target = probe.target, .interval = probe.interval, .timeout = probe.timeout, .tls = probe.tls};
  std::string scheme;
  switch (probe.kind) {
    case Probe::Kind::None: return {};
    case Probe::Kind::Tcp: out.kind = registry::CheckKind::Tcp; break;
    case Probe::Kind::Grpc: out.kind = registry::CheckKind::Grpc; break;
    case Probe::Kind::Http:
      out.kind = registry::CheckKind::Http;
      scheme = probe.tls ? "https://" : "http://";
      break;
  }
  if (out.target.empty() || out.target.starts_with('/')) out.target = scheme + endpoint + out.target;
  return out;
}

registry::Service record_of(const std::string& service, const Instance& instance) {
  return {.name = service,
          .node = instance.node.empty() ? registry::node_of_address(instance.address) : instance.node,
          .id = instance.id.empty() ? fmt::format("{}-{}", service, instance.port) : instance.id,
          .address = instance.address,
          .port = instance.port,
          .zone = instance.zone,
          .tags = instance.tags,
          .meta = instance.meta};
}

Instance instance_of(client::InstanceEntry entry) {
  Instance instance{.address = std::move(entry.address),
                    .port = entry.port,
                    .zone = std::move(entry.zone),
                    .tags = std::move(entry.tags),
                    .node = std::move(entry.node),
                    .id = std::move(entry.id),
                    .health = static_cast<Health>(entry.status),
                    .weight = entry.weight};
  for (auto& [name, value] : entry.meta) instance.meta.emplace(std::move(name), std::move(value));
  return instance;
}

std::optional<registry::GuardRule> guard_rule_of(const ServiceOptions& options) {
  if (!options.guard) return {};
  return registry::GuardRule{options.guard->share_percent, options.guard->limit, options.guard->window};
}

Result<> check_guard(const ServiceOptions& options) {
  const std::optional<registry::GuardRule> rule = guard_rule_of(options);
  return rule ? rule->check() : Result<>();
}

// An instance set with the number of its view.
struct NumberedInstanceSet {
  uint64_t number = 0;
  client::InstanceSet instances;
  std::optional<Error> lost_access;  // if set, the instance set is empty
  bool from_cache = false;

  ServiceView view() const {
    ServiceView view{.number = number, .instances = {}};
    view.instances.reserve(instances.size());
    for (client::InstanceEntry& entry : instances.entries()) view.instances.push_back(instance_of(std::move(entry)));
    return view;
  }
};

}  // namespace

struct RegistrationState {
  RegistrationState(const std::shared_ptr<SessionState>& owner, const client::RegistrationEntry& entry)
      : session(owner), registration(owner->shared_engine(), [owner, entry](client::Api&) {
          return std::make_unique<client::Registration>(owner->on_loop(), entry);
        }) {}

  const std::shared_ptr<SessionState> session;  // lives longer than the registration
  OnLoop<client::Registration> registration;
};

struct RegistryState : OnLoop<client::Registry> {
  using OnLoop::OnLoop;
};

// The latest instance set of a service, written by the loop and read by user threads. The mutex is held only for
// constant time, because the loop waits for it.
struct LatestInstances {
  void set(const Result<client::InstanceSet>& found, const client::Resumption& rule);
  std::shared_ptr<const NumberedInstanceSet> get() {
    const std::lock_guard lock(mutex);
    return current;
  }
  bool has_news(uint64_t known) {
    const std::lock_guard lock(mutex);
    return refusal || current->number != known;
  }
  // A later view counts before a refusal.
  Result<ServiceView> news(uint64_t known) {
    std::unique_lock lock(mutex);
    if (refusal && current->number == known) return *refusal;
    lock.unlock();
    return get()->view();
  }

  ViewWaits waits;
  client::Registry::FollowerId follower = 0;  // used on the loop only
  std::mutex mutex;                           // guards the fields below
  std::condition_variable_any changed;
  std::shared_ptr<const NumberedInstanceSet> current = std::make_shared<const NumberedInstanceSet>();
  bool was_refused = false;      // by the last answer
  std::optional<Error> refusal;  // the last answer, if that answer ends the waits for a view
};

void LatestInstances::set(const Result<client::InstanceSet>& found, const client::Resumption& rule) {
  const std::lock_guard lock(mutex);
  changed.notify_all();
  // The first refusal may be that of a watch at a member that is behind.
  const bool is_final = !found && was_refused && client::Login::is_loss_of_access(found.error());
  was_refused = !found;
  refusal = found || rule.waits(found.error(), client::Life::Starting) ? std::nullopt : std::optional(found.error());
  const bool has_instances = current->number != 0 && !current->lost_access;
  if (is_final && has_instances) {
    current = std::make_shared<const NumberedInstanceSet>(
        NumberedInstanceSet{.number = current->number + 1, .lost_access = found.error()});
  }
  if (!found || (has_instances && !current->from_cache && found->version() == current->instances.version())) return;
  current = std::make_shared<const NumberedInstanceSet>(NumberedInstanceSet{current->number + 1, *found});
}

// All functions may be called from any thread.
class ServiceState {
 public:
  ServiceState(std::shared_ptr<RegistryState> source, std::string name, ServiceOptions options,
               std::vector<std::shared_ptr<ServiceState>> fallbacks = {}, FollowPolicy policy = {})
      : source_(std::move(source)), name_(std::move(name)), options_(std::move(options)),
        fallbacks_(std::move(fallbacks)), cache_(policy.cache),
        picker_(Rng(os::random_seed()), options_.zone,
                policy.weighted ? client::Picker::Shares::Weighted : client::Picker::Shares::Equal) {
    if (engine().forked()) return;
    // An empty file is no reason to start without the registry.
    if (policy.cached && policy.cached->usable().size() > 0) {
      latest_->current = std::make_shared<const NumberedInstanceSet>(
          NumberedInstanceSet{.number = 1, .instances = *policy.cached, .from_cache = true});
    }
    source_->run([latest = latest_, service = name_, policy = std::move(policy)](client::Registry& all) {
      PolicyFollower::OnChange on_change = [latest, &api = all.api()](const Result<client::InstanceSet>& found) {
        latest->set(found, api.resumption());
        latest->waits.notify();
      };
      if (policy.guard || policy.cache || policy.cached) {
        auto follower = std::make_unique<PolicyFollower>(all.api(), service, policy, std::move(on_change));
        on_change = [follower = std::move(follower)](const Result<client::InstanceSet>& found) {
          follower->update(found);
        };
      }
      latest->follower = all.follow(service, std::move(on_change));
    });
  }
  ~ServiceState() {
    if (engine().forked()) return;
    source_->run([latest = latest_](client::Registry& all) { all.unfollow(latest->follower); });
    // The exit of the process waits for this callback, so that a short program leaves its file behind.
    if (cache_) engine().call_back([cache = *cache_] { cache.wait(seconds(1)); });
  }
  ServiceState(const ServiceState&) = delete;
  ServiceState& operator=(const ServiceState&) = delete;

  Result<ServiceView> next(const ServiceView& known, const Wait& wait) const {
    if (auto refused = engine().refusal()) return *std::move(refused);
    if (!validity_) return validity_.error();
    std::unique_lock lock(latest_->mutex);
    const auto differs = [&] { return latest_->current->number != known.number; };
    latest_->changed.wait_for(lock, wait.stop(), wait.limit(), [&] { return latest_->refusal || differs(); });
    if (differs()) {
      lock.unlock();
      return latest_->get()->view();
    }
    if (latest_->refusal) return *latest_->refusal;
    return Error{Code::Timeout, fmt::format("the wait ended before there was a new view of the service {}", name_)};
  }

  Watch on_next(uint64_t known, Callback<ServiceView> done) const {
    return latest_->waits.add<ServiceView>(
        source_->shared_engine(),
        [latest = latest_, known, is_valid = validity_.has_value()] { return !is_valid || latest->has_news(known); },
        [latest = latest_, known, validity = validity_] { return validity ? latest->news(known) : validity.error(); },
        std::move(done));
  }

  ServiceView view() const {
    if (engine().forked()) return {};
    return latest_->get()->view();
  }

  ServiceCondition condition() const {
    if (engine().forked()) return {};
    const auto current = latest_->get();
    ServiceCondition made{
        .kept = {}, .from_cache = current->from_cache, .cache_problem = cache_ ? cache_->problem() : ""};
    for (client::InstanceEntry& entry : current->instances.entries()) {
      if (entry.kept_until_ms != 0) made.kept.push_back(instance_of(std::move(entry)));
    }
    return made;
  }

  Result<client::InstanceSet> confirmed_instances() const {
    const auto current = latest_->get();
    if (current->lost_access) return *current->lost_access;
    if (current->number == 0 || current->from_cache) return fail(Code::Unavailable, "the registry is not read yet");
    return current->instances;
  }

  Duration age() const {
    const auto ask = [this](client::Api&, Done<Duration> done) {
      const Instant confirmed = source_->object().confirmed(latest_->follower);
      done(confirmed == Instant() ? Wait::kForever : boot_now() - confirmed);
    };
    return engine().wait<Duration>(ask).value_or(Wait::kForever);
  }

  // If no service has a choice, an instance that was reported as failed is better than none.
  Result<Pick> pick(std::optional<std::string_view> key) {
    if (auto refused = engine().refusal()) return *std::move(refused);
    if (!validity_) return validity_.error();
    if (fallbacks_.empty() || has_own_choice()) return pick_own(key);
    for (const auto& fallback : fallbacks_) {
      if (!fallback->has_choice()) continue;
      if (Result<Pick> other = fallback->pick(key)) return other;
    }
    Result<Pick> own = pick_own(key);
    for (size_t i = 0; !own && i < fallbacks_.size(); ++i) {
      if (Result<Pick> other = fallbacks_[i]->pick(key)) return other;
    }
    return own;
  }

  // Datacenters may have the same names of nodes and instances, so the address tells whose instance has failed.
  void report_failure(const Instance& instance) {
    if (fallbacks_.empty() || lists(instance)) return quarantine(instance);
    for (const auto& fallback : fallbacks_) {
      if (fallback->lists_anywhere(instance)) return fallback->report_failure(instance);
    }
  }

 private:
  bool has_own_choice() {
    const auto current = latest_->get();
    const std::lock_guard lock(picker_mutex_);
    return picker_.has_choice(current->instances, boot_now());
  }
  bool has_choice() {
    const auto has = [](const auto& one) { return one->has_choice(); };
    return !engine().refusal() && (has_own_choice() || std::ranges::any_of(fallbacks_, has));
  }

  bool lists(const Instance& instance) const {
    const auto is_same = [&](const Instance& one) {
      return one.id == instance.id && one.node == instance.node && one.endpoint() == instance.endpoint();
    };
    return std::ranges::any_of(view().instances, is_same);
  }
  bool lists_anywhere(const Instance& instance) const {
    return lists(instance) ||
           std::ranges::any_of(fallbacks_, [&](const auto& one) { return one->lists_anywhere(instance); });
  }

  Result<Pick> pick_own(std::optional<std::string_view> key) {
    const auto current = latest_->get();
    if (current->lost_access) return *current->lost_access;
    if (current->number == 0) return Error{Code::Unavailable, "the registry is not read yet"};
    if (current->instances.usable().size() == 0) {
      return Error{Code::NotFound, fmt::format("the service {} has no healthy instance ({} critical)", name_,
                                               current->instances.size())};
    }
    std::unique_lock lock(picker_mutex_);
    const client::Item& chosen = choose(current->instances, key);
    std::shared_ptr<const void> load = options_.balance == Balance::RandomOfTwo ? picker_.add_load(chosen) : nullptr;
    lock.unlock();
    return Pick(instance_of(client::InstanceSet::entry_of(chosen)), std::move(load));
  }

  void quarantine(const Instance& instance) {
    if (engine().forked()) return;
    const auto current = latest_->get();
    const std::lock_guard lock(picker_mutex_);
    picker_.quarantine(current->instances, client::InstanceSet::path_of(instance.node, instance.id),
                       boot_now() + Wait(options_.quarantine).limit());
  }

  Engine& engine() const { return source_->engine(); }
  const client::Item& choose(const client::InstanceSet& instances, std::optional<std::string_view> key) {
    const Instant now = boot_now();
    if (key) return picker_.by_hash(instances, now, *key);
    return options_.balance == Balance::RoundRobin ? picker_.round_robin(instances, now)
                                                   : picker_.random_of_two(instances, now);
  }

  const std::shared_ptr<RegistryState> source_;
  const std::string name_;
  const ServiceOptions options_;
  const Result<> validity_ = check_guard(options_);
  const std::vector<std::shared_ptr<ServiceState>> fallbacks_;
  const std::optional<InstanceCache> cache_;
  const std::shared_ptr<LatestInstances> latest_ = std::make_shared<LatestInstances>();
  std::mutex picker_mutex_;  // the loop never takes this mutex
  client::Picker picker_;
};

// The private parts of the handles, for the functions of policy_follower.h.
struct RegistryAccess {
  static Service service(const Registry& source, std::string name, ServiceOptions options,
                         const std::vector<Service>& fallbacks, FollowPolicy policy) {
    std::vector<std::shared_ptr<ServiceState>> states;
    states.reserve(fallbacks.size());
    for (const Service& one : fallbacks) states.push_back(one.state_);
    return Service(std::make_shared<ServiceState>(source.state_, std::move(name), std::move(options), std::move(states),
                                                  std::move(policy)));
  }
  static const ServiceState& state(const Service& service) { return *service.state_; }
};

Service follow_with(const Registry& source, std::string name, FollowPolicy policy) {
  return RegistryAccess::service(source, std::move(name), {}, {}, std::move(policy));
}

Result<client::InstanceSet> confirmed_instances(const Service& service) {
  return RegistryAccess::state(service).confirmed_instances();
}

}  // namespace library

std::string Instance::endpoint() const { return env::Address{address, port}.text(); }

Registration::Registration(const Session& session, const std::string& service, const Instance& instance,
                           const Probe& probe) {
  client::RegistrationEntry entry{.service = library::record_of(service, instance),
                                  .probe = library::record_of(probe, instance.endpoint()),
                                  .status = library::status_of(instance.health),
                                  .token = os::random_seed(),
                                  .has_default_node = instance.node.empty()};
  entry.service.weight = instance.weight;
  state_ = std::make_shared<library::RegistrationState>(library::Access::state(session), entry);
}

void Registration::set_health(Health health, std::string note) const {
  if (state_->session->engine().forked()) return;
  state_->registration.run([health, note = std::move(note)](client::Registration& registration) mutable {
    registration.set_status(library::status_of(health), std::move(note));
  });
}

Result<> Registration::confirm() const {
  library::Engine& engine = state_->session->engine();
  return engine.wait<void>([this, timeout = engine.timeout()](client::Api&, library::Done<void> done) {
    state_->registration.object().confirm(timeout, std::move(done));
  });
}

Registry::Registry(const Client& client)
    : state_(std::make_shared<library::RegistryState>(
          client.engine_, [](client::Api& api) { return std::make_unique<client::Registry>(api); })) {}

Service::Service(const Registry& source, std::string name, ServiceOptions options)
    : Service(source, std::move(name), std::move(options), {}) {}

Service::Service(const Registry& source, std::string name, ServiceOptions options,
                 const std::vector<Service>& fallbacks) {
  library::FollowPolicy policy{.weighted = options.weighted};
  if (library::check_guard(options)) policy.guard = library::guard_rule_of(options);
  if (!options.cache_file.empty()) policy.cached = policy.cache.emplace(options.cache_file, name).read();
  *this = library::RegistryAccess::service(source, std::move(name), std::move(options), fallbacks, std::move(policy));
}

ServiceCondition Service::condition() const { return state_->condition(); }
Result<ServiceView> Service::next(const ServiceView& known, const Wait& wait) const {
  return state_->next(known, wait);
}
Watch Service::on_next(const ServiceView& known, Callback<ServiceView> done) const {
  return state_->on_next(known.number, std::move(done));
}
ServiceView Service::view() const { return state_->view(); }
std::chrono::nanoseconds Service::age() const { return state_->age(); }
Result<Pick> Service::pick() const { return state_->pick(std::nullopt); }
Result<Pick> Service::pick(std::string_view key) const { return state_->pick(key); }
void Service::report_failure(const Instance& instance) const { state_->report_failure(instance); }

}  // namespace witan
