// The service registry.
#include "witan/registry.h"
#include <optional>
#include <string>
#include <vector>
#include "python/native/binding.h"
#include "witan/service_policy.h"

namespace witan::python {

namespace {

Result<Pick> pick_instance(const Service& service, const std::optional<std::string>& key) {
  return key ? service.pick(*key) : service.pick();
}

}  // namespace

void bind_registry(nb::module_& module) {
  module.def("register", [](const nb::args& given) {
    using Parameters = std::tuple<Session, std::string, Instance, uint16_t, Probe>;
    return to_python(
        std::apply(register_with_weight, read_arguments<Parameters>({}, given, std::make_index_sequence<5>())));
  });
  Binding<Registration>(module, "Registration")
      .now("set_health", &Registration::set_health)
      .in_pool("confirm", &Registration::confirm);
  Binding<Registry>(module, "Registry").made_from<Client>().now("follow", follow_service);
  Binding<Service>(module, "Service")
      .now("condition", condition_of)
      .later("on_next", &Service::on_next)
      .now("pick", pick_instance)
      .now("view", &Service::view)
      .now("age", &Service::age)
      .now("report_failure", &Service::report_failure);
  Binding<Pick>(module, "Pick").now("instance", +[](const Instance& self) { return self; });
}

}  // namespace witan::python
