#include "witan/registry.h"

#include <condition_variable>
#include <mutex>
#include <optional>

#include <fmt/format.h>

#include "client/picker.h"
#include "client/registration.h"
#include "client/registry.h"
#include "library/boot_clock.h"
#include "library/engine.h"
#include "library/session_state.h"
#include "os/machine.h"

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

Instance instance_of(const registry::Instance& found) {
  const registry::Service& service = *found.service;
  return {.address = found.address(),
          .port = service.port,
          .zone = service.zone,
          .tags = service.tags,
          .meta = service.meta,
          .node = service.node,
          .id = service.id,
          .health = static_cast<Health>(found.status())};
}

std::string identity_of(const Instance& instance) {
  return fmt::format("{}/{}", registry::segment(instance.node), registry::segment(instance.id));
}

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

// The latest view of a service, written by the loop and read by user threads.
struct LatestInstances {
  void set(const Result<client::Registry::Instances>& found, const std::string& zone);

  client::Registry::FollowerId follower = 0;  // used on the loop only
  std::mutex mutex;                           // guards the fields below
  std::condition_variable_any changed;
  ServiceView view;
  std::optional<Error> refusal;
  std::vector<const Instance*> targets;  // of the picker: the instances of `view` that are not critical
  client::Picker picker{Rng(os::random_seed())};
};

void LatestInstances::set(const Result<client::Registry::Instances>& found, const std::string& zone) {
  const std::lock_guard lock(mutex);
  changed.notify_all();
  refusal = found ? std::nullopt : std::optional(found.error());
  if (!found) return;
  std::vector<Instance> instances;
  for (const registry::Instance& instance : *found) instances.push_back(instance_of(instance));
  if (view.number != 0 && instances == view.instances) return;
  view = {view.number + 1, std::move(instances)};
  targets.clear();
  std::vector<client::Picker::Target> names;
  for (const Instance& instance : view.instances) {
    if (instance.health == Health::Critical) continue;
    targets.push_back(&instance);
    names.push_back({identity_of(instance), !zone.empty() && instance.zone == zone});
  }
  picker.set_targets(names);
}

// All functions may be called from any thread.
class ServiceState {
 public:
  ServiceState(std::shared_ptr<RegistryState> source, std::string name, ServiceOptions options)
      : source_(std::move(source)), name_(std::move(name)), options_(std::move(options)) {
    if (engine().forked()) return;
    source_->run([latest = latest_, service = name_, zone = options_.zone](client::Registry& all) {
      latest->follower = all.follow(service, [latest, zone](const auto& found) { latest->set(found, zone); });
    });
  }
  ~ServiceState() {
    if (!engine().forked()) source_->run([latest = latest_](client::Registry& all) { all.unfollow(latest->follower); });
  }
  ServiceState(const ServiceState&) = delete;
  ServiceState& operator=(const ServiceState&) = delete;

  Result<ServiceView> next(const ServiceView& known, const Wait& wait) const {
    if (auto refused = engine().refusal()) return *std::move(refused);
    std::unique_lock lock(latest_->mutex);
    const auto differs = [&] { return latest_->view.number != known.number; };
    latest_->changed.wait_for(lock, wait.stop(), wait.limit(), [&] { return latest_->refusal || differs(); });
    if (differs()) return latest_->view;
    if (latest_->refusal) return *latest_->refusal;
    return Error{Code::Timeout, fmt::format("the wait ended before there was a new view of the service {}", name_)};
  }

  ServiceView view() const {
    if (engine().forked()) return {};
    const std::lock_guard lock(latest_->mutex);
    return latest_->view;
  }

  Duration age() const {
    const auto ask = [this](client::Api&, Done<Duration> done) {
      const Instant confirmed = source_->object().confirmed();
      done(confirmed == Instant() ? Wait::kForever : boot_now() - confirmed);
    };
    return engine().wait<Duration>(ask).value_or(Wait::kForever);
  }

  Result<Pick> pick(std::optional<std::string_view> key) const {
    if (auto refused = engine().refusal()) return *std::move(refused);
    const std::lock_guard lock(latest_->mutex);
    if (latest_->view.number == 0) return Error{Code::Unavailable, "the registry is not read yet"};
    if (latest_->targets.empty()) {
      return Error{Code::NotFound, fmt::format("the service {} has no healthy instance ({} critical)", name_,
                                               latest_->view.instances.size())};
    }
    client::Picker::Choice choice = choose(latest_->picker, key);
    return Pick(*latest_->targets[choice.index], std::move(choice.load));
  }

  void report_failure(const Instance& instance) const {
    if (engine().forked()) return;
    const std::lock_guard lock(latest_->mutex);
    latest_->picker.quarantine(identity_of(instance), boot_now() + Wait(options_.quarantine).limit());
  }

 private:
  Engine& engine() const { return source_->engine(); }
  client::Picker::Choice choose(client::Picker& picker, std::optional<std::string_view> key) const {
    if (key) return picker.by_hash(boot_now(), *key);
    return options_.balance == Balance::RoundRobin ? picker.round_robin(boot_now()) : picker.random_of_two(boot_now());
  }

  const std::shared_ptr<RegistryState> source_;
  const std::string name_;
  const ServiceOptions options_;
  const std::shared_ptr<LatestInstances> latest_ = std::make_shared<LatestInstances>();
};

}  // namespace library

std::string Instance::endpoint() const { return env::Address{address, port}.text(); }

Registration::Registration(const Session& session, const std::string& service, const Instance& instance,
                           const Probe& probe) {
  const client::RegistrationEntry entry{.service = library::record_of(service, instance),
                                        .probe = library::record_of(probe, instance.endpoint()),
                                        .status = library::status_of(instance.health),
                                        .token = os::random_seed()};
  state_ = std::make_shared<library::RegistrationState>(session.state_, entry);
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
    : state_(std::make_shared<library::ServiceState>(source.state_, std::move(name), std::move(options))) {}

Result<ServiceView> Service::next(const ServiceView& known, const Wait& wait) const {
  return state_->next(known, wait);
}
ServiceView Service::view() const { return state_->view(); }
std::chrono::nanoseconds Service::age() const { return state_->age(); }
Result<Pick> Service::pick() const { return state_->pick(std::nullopt); }
Result<Pick> Service::pick(std::string_view key) const { return state_->pick(key); }
void Service::report_failure(const Instance& instance) const { state_->report_failure(instance); }

}  // namespace witan
