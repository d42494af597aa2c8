// The functions of Placement that run for long: drain() and control().
#include <memory>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "client/library/access.h"
#include "client/library/user_code.h"
#include "client/library/watch_state.h"
#include "recipes/placement/definition_watch.h"
#include "recipes/placement/drain.h"
#include "recipes/placement/library/caller_executor.h"
#include "recipes/placement/library/conversions.h"
#include "witan/placement.h"

namespace witan {
namespace library {
namespace {

struct DrainSubscription final : Subscription {
  DrainSubscription(client::Api& api, placement::Keys keys, std::string id, Drain mode,
                    placement::Drainer::Handlers handlers)
      : drainer(api, std::move(keys), std::move(id), {.evacuate = mode == Drain::Evacuate}, std::move(handlers)) {}
  placement::Drainer drainer;
};

Result<Watch> begin_drain(const std::shared_ptr<Engine>& engine, const std::string& name, const std::string& id,
                          Drain mode, Cancelled cancelled, placement::Drainer::Handlers handlers) {
  placement::Keys keys = TRY(placement_keys(name));
  TRY(placement::check_id(id));
  if (mode == Drain::None) return fail(Code::Invalid, "a drain needs the mode Evacuate or Restart; enable() ends one");
  return Access::watch(std::make_shared<WatchState>(
      engine, std::move(cancelled),
      [keys = std::move(keys), id, mode, handlers = std::move(handlers)](client::Api& api) mutable {
        return std::make_unique<DrainSubscription>(api, std::move(keys), id, mode, std::move(handlers));
      }));
}

// A controller that is no participant. Lives on the loop.
class LoneController {
 public:
  LoneController(client::Session& session, const placement::Keys& keys, placement::ControllerOptions options,
                 placement::ControllerHandlers handlers, CallerExecutor& executor)
      : executor_(executor), has_planner_(options.has_planner),
        controller_(session, keys, std::move(options), with_errors(std::move(handlers))),
        watch_(session.api(), keys,
               [this](const Result<placement::Definition>& definition) { on_definition(definition); }) {}

 private:
  placement::ControllerHandlers with_errors(placement::ControllerHandlers handlers) {
    handlers.on_error = [this](const Error& error) { executor_.end(error); };
    return handlers;
  }
  void on_definition(const Result<placement::Definition>& definition) {
    if (!definition) return executor_.end(definition.error());
    if (definition->own_planner && !has_planner_) {
      executor_.end(fail(Code::Invalid,
                         "the placement has a planner of its own, so only a program with that planner can control it"));
    }
    controller_.set_definition(*definition);
  }

  CallerExecutor& executor_;
  const bool has_planner_;
  placement::Controller controller_;
  placement::DefinitionWatch watch_;
};

}  // namespace
}  // namespace library

Result<> Placement::drain(const std::string& id, const Wait& wait, DrainOptions options) const {
  if (auto refused = engine_->refusal()) return *std::move(refused);
  const auto executor = std::make_shared<library::CallerExecutor>();
  std::optional<size_t> left;
  auto on_progress = [executor, &options, &left](size_t replicas) {
    executor->post([&options, &left, replicas] {
      left = replicas;
      if (options.on_progress) options.on_progress({replicas});
    });
  };
  const Watch watch =
      TRY(library::begin_drain(engine_, name_, id, options.mode, std::make_shared<std::atomic<bool>>(false),
                               {on_progress, [executor](Result<> result) { executor->end(std::move(result)); }}));
  if (std::optional<Result<>> result = executor->serve(wait)) return *std::move(result);
  if (!left) return fail(Code::Timeout, fmt::format("the wait ended before a server confirmed the drain of {}", id));
  return fail(Code::Timeout,
              fmt::format("the wait ended while {} still had {} replicas; the drain goes on", id, *left));
}

Watch Placement::drain(const std::string& id, DrainOptions options, Callback<void> done) const {
  if (engine_->refuse(done)) return {};
  library::Engine& engine = *engine_;
  const auto cancelled = std::make_shared<std::atomic<bool>>(false);
  const auto on_end = [&engine, cancelled, callback = engine.adopt(std::move(done))](Result<> result) {
    engine.call_back([cancelled, callback, result = std::move(result)] {
      if (!*cancelled) library::run_callback(*callback, result);
    });
  };
  auto on_progress = [&engine, cancelled, callback = engine.adopt(std::move(options.on_progress))](size_t replicas) {
    engine.call_back([cancelled, callback, replicas] {
      if (!*cancelled && *callback) library::run_callback(*callback, DrainProgress{replicas});
    });
  };
  Result<Watch> watch =
      library::begin_drain(engine_, name_, id, options.mode, cancelled, {std::move(on_progress), on_end});
  if (watch) return *std::move(watch);
  on_end(watch.error());
  return {};
}

Result<> Placement::control(const Session& session, const std::stop_token& stop, const ControlOptions& options) const {
  library::SessionState& state = *library::Access::state(session);
  if (auto refused = state.engine().refusal()) return *std::move(refused);
  const placement::Keys keys = TRY(library::placement_keys(name_));
  const placement::ControllerOptions checked = TRY(library::controller_options(options, library::process_name()));
  library::CallerExecutor executor;
  std::unique_ptr<library::LoneController> controller;  // used on the loop only
  state.run([&](client::Session& held) {
    controller = std::make_unique<library::LoneController>(held, keys, checked,
                                                           executor.controller_handlers(state, options), executor);
  });
  const Result<> result = executor.serve(stop).value_or(Result<>());
  library::CallerExecutor ended;
  state.run([&](client::Session&) {
    controller.reset();
    executor.end({});
    ended.end({});
  });
  ended.serve();
  executor.serve();
  return result;
}

}  // namespace witan
