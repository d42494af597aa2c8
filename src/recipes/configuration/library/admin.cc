// ConfigAdmin: runs the pushes and reads of the recipe on the loop, and converts their results on other threads.
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <stop_token>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/connection/listing.h"
#include "client/library/access.h"
#include "client/library/engine.h"
#include "foundation/os/machine.h"
#include "recipes/configuration/inspect.h"
#include "recipes/configuration/push.h"
#include "witan/config.h"

namespace witan {
namespace library {
namespace {

constexpr PushProgress::Phase push_phase_of(configuration::Phase phase) {
  return static_cast<PushProgress::Phase>(phase);
}
static_assert(push_phase_of(configuration::Phase::Observing) == PushProgress::Phase::Observing &&
              push_phase_of(configuration::Phase::Spreading) == PushProgress::Phase::Spreading);

std::vector<ConfigFollower> config_followers_of(const configuration::Reports& reports) {
  std::vector<ConfigFollower> followers;
  for (const auto& [id, report] : reports) {
    followers.push_back({.id = id,
                         .program = report.name,
                         .version = report.uses ? std::optional(report.uses->number) : std::nullopt,
                         .busy = report.busy,
                         .accepted = report.accepts ? report.accepts->number : 0,
                         .rejected = report.problem ? report.problem->id.number : 0,
                         .reason = report.problem ? report.problem->reason : "",
                         .warning = report.warning});
  }
  return followers;
}

ConfigVersion config_version_of(const configuration::Activation& activation) {
  return {.number = activation.id.number,
          .size = activation.size,
          .time = decltype(ConfigVersion::time)(milliseconds(activation.time.ms)),
          .author = activation.author,
          .note = activation.note,
          .restores = activation.restores};
}

PushResult push_result_of(const configuration::PushEnd& end) {
  PushResult result{
      .outcome = end.outcome, .version = end.version.number, .followers = config_followers_of(end.reports)};
  for (ConfigFollower& gone : config_followers_of(end.departed)) {
    gone.warning = configuration::kDeparted;
    result.followers.push_back(std::move(gone));
  }
  for (const auto& [id, name] : end.canaries) result.canaries.push_back(id);
  return result;
}

// One push. The callback of the push owns this object until the push has ended, which takes a limited time.
class RunningPush {
 public:
  using OnEnd = Function<void(configuration::PushEnd)>;  // runs on the loop

  static void start(const std::shared_ptr<Engine>& engine, configuration::Keys keys, configuration::PushRequest request,
                    PushOptions options, OnEnd on_end) {
    auto self = std::make_shared<RunningPush>();
    auto create = [keys = std::move(keys), request = std::move(request), self, on_end = std::move(on_end),
                   on_progress = progress_handler(*engine, std::move(options.on_progress))](client::Api& api) mutable {
      auto done = [self = std::move(self), on_end = std::move(on_end)](configuration::PushEnd end) mutable {
        on_end(std::move(end));
        self.reset();
      };
      return std::make_unique<configuration::Push>(api, keys, std::move(request), std::move(on_progress),
                                                   std::move(done));
    };
    OnLoop<configuration::Push>& push = self->push_.emplace(engine, std::move(create));
    self->on_stop_.emplace(options.stop, [&push] {
      if (!push.engine().forked()) push.run([](configuration::Push& running) { running.cancel(); });
    });
  }

 private:
  static Function<void(const configuration::Progress&)> progress_handler(
      Engine& engine, Callable<void(const PushProgress&)> on_progress) {
    if (!on_progress) return nullptr;
    return [&engine, callback = engine.adopt(std::move(on_progress))](const configuration::Progress& now) {
      engine.call_back([callback, now] {
        run_callback(*callback, PushProgress{push_phase_of(now.phase), now.version, now.done, now.total});
      });
    };
  }

  std::optional<OnLoop<configuration::Push>> push_;
  std::optional<std::stop_callback<std::function<void()>>> on_stop_;  // is destroyed first
};

// Calls `on_end` on the loop, unless the result is an error.
Result<> start_config_push(const std::shared_ptr<Engine>& engine, const std::string& name,
                           configuration::PushRequest request, PushOptions options, RunningPush::OnEnd on_end) {
  if (auto refused = engine->refusal()) return *std::move(refused);
  configuration::Keys keys = TRY(configuration::Keys::of(name));
  if (options.stop.stop_requested()) return fail(Code::Refused, "the push was stopped");
  if (options.author.empty()) {
    const os::Host host = os::describe_host();
    options.author = fmt::format("{}@{}", host.user, host.name);
  }
  request.author = std::move(options.author);
  request.note = std::move(options.note);
  request.canary_percent = options.canary_percent;
  request.canary_time = Wait(options.canary_time).limit();
  request.patience = Wait(options.timeout).limit();
  request.ttl = Wait(options.ttl).limit();
  request.request_timeout = engine->timeout();
  RunningPush::start(engine, std::move(keys), std::move(request), std::move(options), std::move(on_end));
  return {};
}

PushResult wait_for_push(const std::shared_ptr<Engine>& engine, const std::string& name,
                         configuration::PushRequest request, PushOptions options) {
  std::promise<configuration::PushEnd> promise;
  std::future<configuration::PushEnd> end = promise.get_future();
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the destructor of Function frees the closure
  auto on_end = [promise = std::move(promise)](configuration::PushEnd each) mutable {
    promise.set_value(std::move(each));
  };
  Result<> started = start_config_push(engine, name, std::move(request), std::move(options), std::move(on_end));
  return started ? push_result_of(end.get()) : PushResult{.outcome = std::move(started)};
}

void begin_push(const std::shared_ptr<Engine>& engine, const std::string& name, configuration::PushRequest request,
                PushOptions options, Callable<void(PushResult)> done) {
  if (engine->forked()) return run_callback(done, PushResult{.outcome = engine->refusal().value_or(Error())});
  const auto deliver = [&owner = *engine, callback = engine->adopt(std::move(done))](configuration::PushEnd end) {
    owner.call_back([callback, end = std::move(end)] { run_callback(*callback, push_result_of(end)); });
  };
  Result<> started = start_config_push(engine, name, std::move(request), std::move(options), deliver);
  if (!started) deliver({.outcome = std::move(started)});
}

// ---- Reads: a call for the loop, and a conversion for another thread ------------------------------

template <class T>
using ConfigRead = Function<void(client::Api&, const configuration::Keys&, Duration, Done<T>)>;

template <class T>
Call<T> config_call(const Engine& engine, const std::string& name, ConfigRead<T> read) {
  return [keys = configuration::Keys::of(name), timeout = engine.timeout(), read = std::move(read)](
             client::Api& api, Done<T> done) mutable {
    keys ? read(api, *keys, timeout, std::move(done)) : done(keys.error());
  };
}

void list_config_state(client::Api& api, const configuration::Keys& keys, Duration timeout,
                       Done<client::Listing> done) {
  client::read_all(api, keys.state(), client::prefix_end(keys.state()), timeout, std::move(done));
}

Result<ConfigStatus> config_status_of(const std::string& name, Result<client::Listing> listing) {
  const std::vector<client::KeyValue> kvs = TRY(std::move(listing)).kvs;
  const configuration::State state = configuration::state_in(TRY(configuration::Keys::of(name)), kvs);
  ConfigStatus status;
  if (!state.history.versions.empty()) status.active = config_version_of(state.history.versions.front());
  if (state.offer) status.offered = state.offer->id.number;
  status.canary = state.offer && state.offer->chosen_at != 0;
  status.followers = config_followers_of(state.reports);
  for (const auto& [key, reason] : state.unreadable) status.unreadable.push_back({key, reason});
  return status;
}

Result<std::vector<ConfigVersion>> config_versions_of(const Result<configuration::History>& history) {
  if (!history) return history.error();
  std::vector<ConfigVersion> versions;
  for (const configuration::Activation& each : history->versions) versions.push_back(config_version_of(each));
  return versions;
}

ConfigRead<std::string> read_config_bytes(int64_t version) {
  return [version](client::Api& api, const configuration::Keys& keys, Duration timeout, Done<std::string> done) {
    configuration::read_version(api, keys, version, configuration::Default::Active, timeout,
                                [done = std::move(done)](Result<configuration::StoredVersion> read) mutable {
                                  read ? done(std::move(read->bytes)) : done(std::move(read).error());
                                });
  };
}

}  // namespace
}  // namespace library

ConfigAdmin::ConfigAdmin(const Client& client, std::string name)
    : engine_(library::Access::engine(client)), name_(std::move(name)) {}

PushResult ConfigAdmin::push(std::string bytes, PushOptions options) const {
  return library::wait_for_push(engine_, name_, {.bytes = std::move(bytes)}, std::move(options));
}
void ConfigAdmin::push(std::string bytes, PushOptions options, Callable<void(PushResult)> done) const {
  library::begin_push(engine_, name_, {.bytes = std::move(bytes)}, std::move(options), std::move(done));
}

PushResult ConfigAdmin::rollback(int64_t version, PushOptions options) const {
  return library::wait_for_push(engine_, name_, {.restore = version}, std::move(options));
}
void ConfigAdmin::rollback(int64_t version, PushOptions options, Callable<void(PushResult)> done) const {
  library::begin_push(engine_, name_, {.restore = version}, std::move(options), std::move(done));
}

Result<ConfigStatus> ConfigAdmin::status() const {
  return library::config_status_of(
      name_, engine_->wait(library::config_call<client::Listing>(*engine_, name_, library::list_config_state)));
}
void ConfigAdmin::status(Callback<ConfigStatus> done) const {
  engine_->begin<client::Listing>(library::config_call<client::Listing>(*engine_, name_, library::list_config_state),
                                  [name = name_, done = std::move(done)](Result<client::Listing> listing) {
                                    done(library::config_status_of(name, std::move(listing)));
                                  });
}

Result<std::vector<ConfigVersion>> ConfigAdmin::history() const {
  return library::config_versions_of(
      engine_->wait(library::config_call<configuration::History>(*engine_, name_, configuration::read_history)));
}
void ConfigAdmin::history(Callback<std::vector<ConfigVersion>> done) const {
  engine_->begin<configuration::History>(
      library::config_call<configuration::History>(*engine_, name_, configuration::read_history),
      [done = std::move(done)](const Result<configuration::History>& read) {
        done(library::config_versions_of(read));
      });
}

Result<std::string> ConfigAdmin::read(int64_t version) const {
  return engine_->wait(library::config_call(*engine_, name_, library::read_config_bytes(version)));
}
void ConfigAdmin::read(int64_t version, Callback<std::string> done) const {
  engine_->begin(library::config_call(*engine_, name_, library::read_config_bytes(version)), std::move(done));
}

}  // namespace witan
