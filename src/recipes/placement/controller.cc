#include "recipes/placement/controller.h"

#include <utility>

#include "recipes/placement/reconciler.h"

namespace witan::placement {

Controller::Controller(client::Session& session, Keys keys, ControllerOptions options, ControllerHandlers handlers)
    : session_(session), keys_(std::move(keys)), options_(std::move(options)), handlers_(std::move(handlers)),
      timer_(session.api().loop()) {
  // client::Queue enters again by itself as long as it has granted no place.
  listener_ = session.listen({.on_lost = [this](LeaseId) {
    backoff_.reset();
    if (leads()) enter_later();
  }});
}

Controller::~Controller() {
  session_.unlisten(listener_);
  resign();
}

void Controller::set_definition(const Definition& definition) {
  const bool could_plan = can_plan();
  definition_ = definition;
  if (can_plan() != could_plan) can_plan() ? enter() : resign();
}

void Controller::enter() {
  ticket_ = session_.queue().enter(
      keys_.election(), encode(ControllerRecord{.name = options_.name}), Instant::never(),
      [this](const Result<client::Place>& place) { on_elected(place); }, life_);
}

void Controller::on_elected(const Result<client::Place>& place) {
  if (!place) return on_error(place.error());
  life_ = client::Life::Running;
  const auto on_end = [this](const Result<>& result) {
    if (!result) return on_error(result.error());
    backoff_.reset();
    enter_later();
  };
  reconciler_ = std::make_unique<Reconciler>(session_.api(), Reconciler::Basis{keys_, *definition_, *place, options_},
                                             handlers_, on_end);
  if (handlers_.on_leading) handlers_.on_leading(true);
}

// A full quota never ends a controller, because its participant may have started.
void Controller::on_error(const Error& error) {
  const bool waits =
      client::setback_of(error) == client::Setback::Limit || session_.api().resumption().waits(error, life_);
  if (!session_.closed() && waits) return enter_later();
  resign();
  handlers_.on_error(error);
}

void Controller::resign() {
  timer_.cancel();
  session_.queue().leave(std::exchange(ticket_, 0));
  if (!leads()) return;
  reconciler_.reset();
  if (handlers_.on_leading) handlers_.on_leading(false);
}

void Controller::enter_later() {
  resign();
  timer_.start(session_.api().pause(backoff_), [this] { enter(); });
}

}  // namespace witan::placement
