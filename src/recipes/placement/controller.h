// Controller: takes part in the election of a placement's controller, and gives the orders while it leads (rule P3).
// The numbered rules are in docs/internals/guarantees/placement.md.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "client/connection/backoff.h"
#include "client/connection/queue.h"
#include "client/connection/session.h"
#include "foundation/base/function.h"
#include "foundation/env/timer.h"
#include "recipes/placement/keys.h"
#include "recipes/placement/planner/planner.h"
#include "recipes/placement/records.h"

namespace witan::placement {

class Reconciler;

struct ControllerOptions {
  std::string name;
  bool has_planner = false;  // ControllerHandlers::plan can plan for Definition::own_planner
};

struct ControllerHandlers {
  // Plans on another thread, and calls `done` once, later, on the loop. Uses plan() unless the definition has
  // own_planner. A controller that has lost its leadership may ask again before the answer.
  Function<void(Definition, PlanInput, Function<void(Result<Plan>)> done)> plan;
  Function<void(bool leads)> on_leading = nullptr;
  // The servers refuse the keys for good. The controller has left the election.
  Function<void(const Error&)> on_error;
};

// All calls and callbacks run on the loop of the session. Callbacks must not destroy the controller.
class Controller {
 public:
  // `session` must outlive the controller.
  Controller(client::Session& session, Keys keys, ControllerOptions options, ControllerHandlers handlers);
  // Leaves the election in the background, and calls on_leading if the controller leads.
  ~Controller();

  // Stands for election as long as this controller can plan for the definition. Must be called with each definition.
  void set_definition(const Definition& definition);
  bool leads() const { return reconciler_ != nullptr; }

 private:
  bool can_plan() const { return definition_ && (options_.has_planner || !definition_->own_planner); }
  // Joins the election. on_elected() then starts the reconciler.
  void enter();
  void on_elected(const Result<client::Place>& place);
  // Leaves the election, and ends the reconciler.
  void resign();
  // Resigns, and joins again after a pause.
  void enter_later();
  // Resigns, and then either joins again or calls on_error.
  void on_error(const Error& error);

  client::Session& session_;
  const Keys keys_;
  const ControllerOptions options_;
  ControllerHandlers handlers_;
  client::Session::ListenerId listener_ = 0;
  std::optional<Definition> definition_;
  client::Ticket ticket_ = 0;
  std::unique_ptr<Reconciler> reconciler_;
  client::Life life_ = client::Life::Starting;
  client::Backoff backoff_;
  env::Timer timer_;
};

}  // namespace witan::placement
