#include "recipes/placement/library/caller_executor.h"

#include <utility>

#include "client/connection/names.h"
#include "client/library/user_code.h"
#include "recipes/placement/library/conversions.h"

namespace witan::library {
namespace {

constexpr size_t kMostCallerTasks = 100;

}  // namespace

void CallerExecutor::post(Task task) {
  const std::lock_guard lock(mutex_);
  if (result_) return;
  if (tasks_.size() == kMostCallerTasks) tasks_.pop_front();
  tasks_.push_back(std::move(task));
  changed_.notify_one();
}

void CallerExecutor::end(Result<> result) {
  const std::lock_guard lock(mutex_);
  if (!result_) result_ = std::move(result);
  changed_.notify_one();
}

std::optional<Result<>> CallerExecutor::serve(const Wait& wait) {
  const Instant deadline = boot_now() + wait.limit();
  std::unique_lock lock(mutex_);
  while (changed_.wait_for(lock, wait.stop(), deadline - boot_now(),
                           [this] { return result_ || plan_ || !tasks_.empty(); })) {
    if (tasks_.empty() && result_) return result_;
    // The callbacks come first, because a plan can take long.
    if (tasks_.empty()) tasks_.push_back(std::exchange(plan_, nullptr));
    Task task = std::move(tasks_.front());
    tasks_.pop_front();
    lock.unlock();
    run_callback([&task] { task(); });
    lock.lock();
    if (!result_ && (wait.stop().stop_requested() || boot_now() >= deadline)) break;
  }
  return {};
}

placement::ControllerHandlers CallerExecutor::controller_handlers(SessionState& session,
                                                                  const ControlOptions& options) {
  placement::ControllerHandlers handlers;
  handlers.plan = [this, &session, &options](placement::Definition definition, placement::PlanInput input,
                                             Function<void(Result<placement::Plan>)> done) {
    const std::lock_guard lock(mutex_);
    plan_ = [&session, &options, definition = std::move(definition), input = std::move(input),
             done = std::move(done)]() mutable {
      Result<placement::Plan> plan =
          definition.own_planner ? run_own_planner(options.planner, definition, input) : placement::plan(input);
      session.run(
          [done = std::move(done), plan = std::move(plan)](client::Session&) mutable { done(std::move(plan)); });
    };
    changed_.notify_one();
  };
  if (options.on_leading)
    handlers.on_leading = [this, &options](bool leads) { post([&options, leads] { options.on_leading(leads); }); };
  return handlers;
}

Result<placement::ControllerOptions> controller_options(const ControlOptions& options,
                                                        const std::string& default_name) {
  placement::ControllerOptions made{.name = options.name.empty() ? default_name : options.name,
                                    .has_planner = options.planner != nullptr};
  TRY(client::check_name("the name of a controller", made.name, placement::kMaxName));
  return made;
}

}  // namespace witan::library
