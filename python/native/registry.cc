// The service registry.
#include "witan/registry.h"
#include <optional>
#include <string>
#include <vector>
#include "python/native/binding.h"

namespace witan::python {

namespace {

Result<Pick> pick_instance(const Service& service, const std::optional<std::string>& key) {
  return key ? service.pick(*key) : service.pick();
}

}  // namespace

void bind_registry(nb::module_& module) {
  Binding<Registration>(module, "Registration")
      .made_from<Session, std::string, Instance, Probe>()
      .now("set_health", &Registration::set_health)
      .in_pool("confirm", &Registration::confirm);
  Binding<Registry>(module, "Registry").made_from<Client>();
  Binding<Service>(module, "Service")
      .made_from<Registry, std::string, ServiceOptions, std::vector<Service>>()
      .now("condition", &Service::condition)
      .later("on_next", &Service::on_next)
      .now("pick", pick_instance)
      .now("view", &Service::view)
      .now("age", &Service::age)
      .now("report_failure", &Service::report_failure);
  Binding<Pick>(module, "Pick").now("instance", +[](const Instance& self) { return self; });
}

}  // namespace witan::python
