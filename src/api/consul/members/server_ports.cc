#include "api/consul/members/server_ports.h"

#include <cstdint>
#include <string>
#include <string_view>

#include "api/consul/members/member_monitor.h"
#include "foundation/base/text.h"

namespace witan::api::consul {
namespace {

constexpr uint16_t kDefaultServerPort = 8300;

std::string server_port_key(std::string_view member) { return "/witan/server-ports/" + registry::segment(member); }

}  // namespace

uint16_t server_port_of(const View& view, std::string_view member) {
  const store::VersionRef stored = view.find(server_port_key(member));
  return stored ? whole_text_as<uint16_t>(stored->value.view()).value_or(kDefaultServerPort) : kDefaultServerPort;
}

void ServerPort::announce() {
  const View& view = context_.live.view();
  const uint16_t port = context_.monitor->setup().server_port;
  const bool can_be_removed = view.ready() && view.membership().members.size() > 1;
  if (busy_ || port == 0 || !can_be_removed || server_port_of(view, view.options().name) == port) return;
  busy_ = true;
  const auto plan = [key = server_port_key(view.options().name), port](Draft& draft) {
    draft.put(key, std::to_string(port));
    return Result<>();
  };
  context_.committer.run(plan, guard_.wrap([this](const Result<>& /*stored*/) {
    pause_.start(seconds(1), [this] {
      busy_ = false;
      announce();
    });
  }));
}

}  // namespace witan::api::consul
