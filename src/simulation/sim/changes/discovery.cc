// Programs that register as instances of one service, and follow that service.
#include <utility>

#include "client/connection/registration.h"
#include "client/connection/registry.h"
#include "simulation/sim/changes/application.h"

namespace witan::sim::changes {
namespace {

class Provider final : public Instance {
 public:
  explicit Provider(Site site) : Instance(std::move(site)), registration_(site_.session, entry()), registry_(api()) {
    registry_.follow("web", [this](const Result<client::InstanceSet>& instances) {
      if (!instances) return;
      seen_.clear();
      for (const client::InstanceEntry& each : instances->entries()) seen_.insert(each.id);
    });
  }

  std::string missing(const std::set<std::string>& running) const override { return difference(seen_, running); }

 private:
  client::RegistrationEntry entry() {
    client::RegistrationEntry made;
    made.service.name = "web";
    made.service.node = made.service.address = site_.host;
    made.service.id = site_.id;
    made.token = site_.rng.next();
    return made;
  }

  std::set<std::string> seen_;
  client::Registration registration_;
  client::Registry registry_;
};

}  // namespace

std::unique_ptr<Application> make_discovery(Rng /*rng*/) { return std::make_unique<PlainApplication<Provider>>(); }

}  // namespace witan::sim::changes
