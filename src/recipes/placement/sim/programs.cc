#include "recipes/placement/sim/programs.h"

#include <algorithm>

#include <fmt/format.h>

#include "client/connection/api.h"
#include "recipes/placement/planner/planner.h"

namespace witan::sim {

PlacementProgram::PlacementProgram(Surroundings surroundings)
    : process_(std::move(surroundings.process)), session_(surroundings.session), recorded_(surroundings.recorded),
      rng_(surroundings.rng), crash_(std::move(surroundings.crash)) {
  recorded_.programs.emplace(process_, &session_);
}

PlacementProgram::~PlacementProgram() { recorded_.programs.erase(process_); }

void PlacementProgram::after(Duration most, Task task) {
  env::Loop& loop = session_.api().loop();
  loop.call_at(loop.now() + Duration(rng_.between(0, most.count())), guard_.wrap(std::move(task)));
}

placement::ControllerHandlers PlacementProgram::controller_handlers() {
  const auto crash = [this] {
    if (recorded_.calm) return;
    ++recorded_.counts["fault: placement controller crashes after a plan"];
    std::exchange(crash_, nullptr)();
  };
  const auto plan = [this, crash](const placement::Definition&, placement::PlanInput input,
                                  Function<void(Result<placement::Plan>)> done) {
    ++recorded_.counts["placement: plans"];
    const Duration most = milliseconds(!recorded_.calm && rng_.chance(1, 6) ? 1500 : 20);
    recorded_.plans_until = std::max(recorded_.plans_until, recorded_.now() + most);
    after(most, [this, crash, input = std::move(input), done = std::move(done)]() mutable {
      // The steps of a plan take a few round trips, or the time of some handlers.
      if (rng_.chance(recorded_.parameters.controller_crashes, 100)) {
        after(milliseconds(rng_.chance(1, 2) ? 20 : 400), crash);
      }
      done(placement::plan(input));
    });
  };
  return {.plan = plan,
          .on_leading = [this](bool leads) { recorded_.counts["placement: elections"] += leads ? 1 : 0; },
          .on_error = [this](const Error& error) { recorded_.add_error("a controller", error); }};
}

// ---- LoneController -----------------------------------------------------------------------------

LoneController::LoneController(Surroundings surroundings) : PlacementProgram(std::move(surroundings)) {
  controller_.emplace(session_, recorded_.keys, placement::ControllerOptions{.name = process_}, controller_handlers());
  definition_.emplace(session_.api(), recorded_.keys, [this](const Result<placement::Definition>& definition) {
    definition ? controller_->set_definition(*definition) : recorded_.add_error("a controller", definition.error());
  });
}

void LoneController::stop() {
  definition_.reset();
  controller_.reset();
  ended_ = true;
}

// ---- SimulatedParticipant -----------------------------------------------------------------------

SimulatedParticipant::SimulatedParticipant(Surroundings surroundings, placement::ParticipantOptions options)
    : PlacementProgram(std::move(surroundings)),
      name_(fmt::format("{}#{}", options.id, ++recorded_.counts["placement: participants started"])),
      participant_(session_, recorded_.keys, std::move(options), handlers()) {
  if (recorded_.parameters.definition.is_strict())
    shards_.emplace(session_.api(), recorded_, process_, Rng(rng_.next()));
}

SimulatedParticipant::~SimulatedParticipant() {
  for (const auto& [id, role] : roles_) recorded_.end_role(role);
}

placement::Participant::Handlers SimulatedParticipant::handlers() {
  const auto on_interrupt = [this](placement::PartitionId) {
    ++recorded_.counts["path: placement handler interrupted"];
  };
  return {.replicas = {.on_role = [this](const placement::RoleGrant& role) { on_role(role); },
                       .on_role_ended = [this](const placement::RoleGrant& role) { on_role_ended(role); },
                       .on_hop = [this](const placement::Hop& hop) { on_hop(hop); },
                       .on_interrupt = on_interrupt,
                       .on_serving = [](const placement::RoleGrant&, placement::StateId) {}},
          .controller = controller_handlers(),
          .on_model = [](const placement::Model&) {},
          .on_notice = [this](const std::string&) { ++recorded_.counts["placement: notices"]; },
          .on_end = [this](const Result<>& result) { on_end(result); },
          .read_version = version_reader()};
}

placement::VersionReader SimulatedParticipant::version_reader() {
  if (!recorded_.parameters.definition.extensions.compares_versions) return nullptr;
  return [this](placement::PartitionId partition, Function<void(Result<placement::Version>)> done) {
    ++recorded_.counts["placement: versions read"];
    // A replica that cannot read its version reveals no lost writes.
    const bool may_fail = !recorded_.calm && !recorded_.parameters.old_disk_can_be_alone;
    const auto is_bad = [&] { return may_fail && rng_.chance(recorded_.parameters.bad_handlers, 200); };
    Result<placement::Version> version = recorded_.disks.at(process_).files[partition].version;
    if (is_bad()) version = fail(Code::Io, "no luck");
    after(milliseconds(is_bad() ? 9000 : 10), [version, done = std::move(done)]() mutable { done(version); });
  };
}

void SimulatedParticipant::on_role(const placement::RoleGrant& role) {
  if (rng_.chance(recorded_.parameters.releases, 100)) {
    after(seconds(2), [this, role, incarnation = participant_.incarnation()] {
      if (recorded_.calm) return;
      ++recorded_.counts["fault: placement role released"];
      participant_.release(incarnation, role.partition, role.id);
    });
  }
  if (role.bounded_state.empty() || !session_.holds(role.place.lease)) return;
  roles_[role.id] = recorded_.begin_role(name_, role, session_);
  if (rng_.chance(1, 3)) write_with(role, 3);
}

void SimulatedParticipant::on_role_ended(const placement::RoleGrant& role) {
  const auto ended = roles_.extract(role.id);
  if (!ended) return;
  if (!session_.holds(role.place.lease)) ++recorded_.counts["path: placement role outlived its lease"];
  recorded_.end_role(ended.mapped());
}

// Writes with a role that has ended, too, because a paused program does not know of the end.
void SimulatedParticipant::write_with(const placement::RoleGrant& role, int times) {
  if (times == 0 || recorded_.calm) return;
  after(seconds(3), [this, role, times] {
    const client::PutRequest put{.key = recorded_.effects.slot(role.partition, role.bounded_state, 0),
                                 .value = std::to_string(role.place.create_revision)};
    const auto count = [&counts = recorded_.counts](const Result<client::TxnResponse>& response) {
      if (response) ++counts[response->succeeded ? "placement: fenced writes" : "path: placement write fenced off"];
    };
    session_.api().txn({.compare = {role.place.owns()}, .success = {{put}}, .failure = {}}, seconds(3), count);
    write_with(role, times - 1);
  });
}

void SimulatedParticipant::on_hop(const placement::Hop& hop) {
  ++recorded_.counts[fmt::format("placement: transitions, {}", placement::reason_name(hop.reason))];
  const size_t index = recorded_.told.hops.size();
  recorded_.told.hops.push_back({name_, hop.partition, hop.from, hop.to, hop.role.bounded_state, recorded_.now()});
  const bool hangs = !recorded_.calm && rng_.chance(recorded_.parameters.bad_handlers, 200);
  const Duration most = hangs ? seconds(6) : recorded_.calm ? milliseconds(5) : recorded_.parameters.handler_time;
  if (shards_) shards_->begin(hop);
  after(most, [this, hop, index, began = session_.api().loop().now()] { finish(hop, index, began); });
}

void SimulatedParticipant::finish(const placement::Hop& hop, size_t index, Instant began) {
  using enum verify::PlacementHop::Outcome;
  const bool fails = !recorded_.calm && rng_.chance(recorded_.parameters.bad_handlers, 200);
  // The participant starts its timer a moment before or after the handler.
  const bool late = session_.api().loop().now() - began > recorded_.parameters.definition.transition_timeout * 9 / 10;
  if (fails) ++recorded_.counts["fault: placement handler fails"];
  if (late) ++recorded_.counts["path: placement handler outlived its timeout"];
  verify::PlacementHop& told = recorded_.told.hops[index];
  told.ended = recorded_.now();
  told.outcome = fails ? Failed : late ? Late : Done;
  if (hop.ascent && !session_.holds(hop.role.place.lease)) {
    ++recorded_.counts["path: placement lease lost during a move"];
  }
  if (shards_ && !fails) shards_->end(hop);
  participant_.finish(hop.partition, fails ? fail(Code::Refused, "no luck") : Result<>());
}

void SimulatedParticipant::on_end(const Result<>& result) {
  ended_ = true;
  if (result) return void(++recorded_.counts["placement: participants stopped"]);
  // Changes of the cluster's leader can extend the lease of an earlier program beyond the participant's patience.
  if (result.error().code == Code::Exists) return void(++recorded_.counts["path: placement id still in use"]);
  // A participant that has never joined reports a full quota.
  if (result.error().code == Code::Exhausted) {
    return void(++recorded_.counts["path: placement quota full at the start"]);
  }
  recorded_.add_error(name_, result.error());
}

}  // namespace witan::sim
