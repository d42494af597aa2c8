#include "simulation/sim/channel.h"

#include <string>
#include <utility>

#include "foundation/base/check.h"

namespace witan::sim {

Channel::Channel(Context context, MachineId machine, Rng rng)
    : ClientProcess(context, machine, rng.fork("loop")),
      client::Channel(ClientProcess::loop_, *ClientProcess::network_, std::move(rng)) {}

Channel::~Channel() { loop().close(); }

MachineId Channel::server() const {
  const std::string& host = endpoint().host;
  return host.empty() ? 0 : static_cast<MachineId>(std::stoul(host.substr(host.rfind('.') + 1)));
}

void Channel::on_protocol_error() { CHECK(false, "a member broke HTTP/2"); }

}  // namespace witan::sim
