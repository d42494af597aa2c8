// Placements, their participants and their routers.
#include "witan/placement.h"
#include <chrono>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include "python/native/binding.h"
#include "witan/data_versions.h"
#include "witan/participant.h"
#include "witan/placement_weights.h"
#include "witan/router.h"

namespace witan::python {

namespace {

// The settings stay as they are if `change` fails.
Result<> update_placement(const Placement& placement,
                          const Callable<Result<PlacementSettings>(const PlacementSettings&)>& change, bool force) {
  Result<PlacementSettings> changed;
  const auto apply = [&](PlacementSettings& settings) {
    changed = change(settings);
    if (changed) settings = *changed;
  };
  const Result<> stored = placement.update(apply, force);
  return changed ? stored : changed.error();
}

// A transition has its role only once, because the role moves to Python.
template <class Kind>
Binding<Kind> bind_transition(nb::module_& module, const char* name) {
  Binding<Kind> binding(module, name);
  binding.now("source", &Transition::from)
      .now("target", &Transition::to)
      .now("reason", &Transition::reason)
      .now("stop_token", &Transition::stop_token)
      .now("take_role", +[](Kind& self) { return std::move(self.role()); });
  return binding;
}

auto data_of_transition(const DataTransition& self) {
  return std::tuple(self.origin(), self.epoch(), self.held_epoch(), self.online_holders(), self.ticket());
}

Result<Route> find_route(const Router& router, std::string_view key) {
  return router.find(key, std::chrono::seconds(0));
}

void bind_versions_and_weights(nb::module_& module) {
  Binding<DataVersions>(module, "DataVersions")
      .made_from<Placement>()
      .in_pool("enable", &DataVersions::enable)
      .in_pool("disable", &DataVersions::disable)
      .in_pool("status", &DataVersions::status)
      .in_pool("give_up", &DataVersions::give_up)
      .in_pool("keep_data_of", &DataVersions::keep_data_of);
  Binding<PlacementWeights>(module, "PlacementWeights")
      .made_from<Placement>()
      .in_pool("apply", &PlacementWeights::apply)
      .in_pool("plan", &PlacementWeights::plan)
      .in_pool("status", &PlacementWeights::status);
}

}  // namespace

void bind_placement(nb::module_& module) {
  Binding<Placement>(module, "Placement")
      .made_from<Client, std::string>()
      .in_pool("ensure", &Placement::ensure)
      .in_pool("settings", &Placement::settings)
      .in_pool("prefer", &Placement::prefer)
      .in_pool("remove", &Placement::remove)
      .in_pool("status", &Placement::status)
      .in_pool("data_status", &Placement::data_status)
      .in_pool("plan", &Placement::plan)
      .on_thread("drain", &Placement::drain)
      .in_pool("enable", &Placement::enable)
      .in_pool("reset", &Placement::reset)
      .in_pool("accept_loss", &Placement::accept_loss)
      .in_pool("accept_data_loss", &Placement::accept_data_loss)
      .on_thread("control", &Placement::control)
      .on_thread("update", update_placement);
  bind_versions_and_weights(module);
  Binding<HolderSet>(module, "HolderSet")
      .made_from<Placement, int, Revision>()
      .on_thread("replicate", &HolderSet::replicate)
      .in_pool("admit", &HolderSet::admit)
      .in_pool("remove", &HolderSet::remove)
      .in_pool("read", &HolderSet::read);
  Binding<Participant>(module, "Participant")
      .made_from<Session, std::string, ParticipantOptions>()
      .on_thread("run", &Participant::run)
      .on_thread("run_with_data", &Participant::run_with_data)
      .on_thread("work", &Participant::work)
      .now("enter", &Participant::enter)
      .now("handle", &Participant::handle);
  Binding<Role>(module, "Role").as_holding().now("partition", &Role::partition).now("state", &Role::state);
  bind_transition<Transition>(module, "Transition");
  bind_transition<DataTransition>(module, "DataTransition").now("data", data_of_transition);
  Binding<Router>(module, "Router")
      .made_from<Client, std::string>()
      .now("find", find_route)
      .in_pool("partitions", &Router::partitions)
      .in_pool("replicas", &Router::replicas)
      .later("subscribe", &Router::subscribe)
      .later("call", &Router::call)
      .later("scatter", &Router::scatter);
  module.def("state_models", [] {
    return to_python(
        std::vector{StateModel::primary_replica(), StateModel::leader_standby(), StateModel::online_offline()});
  });
  module.def("check_spec", [](nb::handle spec) { Reader().read<PlacementSpec>(spec); });
  module.def("partition_of",
             [](const nb::args& given) { return partition_of(read_bytes(given[0]), Reader().read<int>(given[1])); });
  module.def("plan_placement",
             [](nb::handle request) { return to_python(plan_placement(Reader().read<PlanRequest>(request))); });
}

}  // namespace witan::python
