// Passes bytes to both ends of a trunk, whose streams are tunnels to local connections that never read. Checks that no
// local connection gets more than the limits allow.
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "foundation/base/check.h"
#include "foundation/env/testing/fake_socket.h"
#include "foundation/env/testing/test_loop.h"
#include "foundation/wire/testing/expand.h"
#include "services/proxy/trunk.h"
#include "services/proxy/tunnel.h"

namespace witan::proxy {
namespace {

using env::testing::FakeSocket;
using env::testing::Wire;

void fuzz(std::string_view bytes, bool accepts) {
  env::testing::TestLoop loop;
  const auto wire = std::make_shared<Wire>();
  std::optional<Trunk> trunk;
  std::vector<std::shared_ptr<Wire>> locals;
  TrafficCounts counts;
  std::map<size_t, Tunnel> tunnels;
  const auto pass_on = [&](std::unique_ptr<env::Connection> stream) {
    const size_t id = locals.size();
    Tunnel& tunnel =
        tunnels.try_emplace(id, loop, std::move(stream), counts, [&tunnels, id] { tunnels.erase(id); }).first->second;
    tunnel.start(std::make_unique<FakeSocket>(locals.emplace_back(std::make_shared<Wire>())));
    locals.back()->handler->on_bytes("greeting");
    if (id % 2 == 1) locals.back()->handler->on_input_ended();
  };
  Trunk::Handlers handlers{.on_end = [&] { trunk.reset(); }};
  if (accepts) handlers.on_stream = pass_on;
  trunk.emplace(loop, std::make_unique<FakeSocket>(wire), std::move(handlers));
  for (int i = 0; i < 3 && !accepts; ++i) {
    trunk->open(seconds(2), [&](auto made) {
      if (made) pass_on(std::move(*made));
    });
  }
  for (size_t size = 1; trunk && !bytes.empty(); size = size * 3 % 70'001) {
    wire->handler->on_bytes(bytes.substr(0, size));
    bytes.remove_prefix(std::min(size, bytes.size()));
    loop.run_for(milliseconds(200));
  }
  for (const auto& local : locals) CHECK(local->to_client.size() <= Tunnel::kHighWater + Trunk::kWindow);
  CHECK(counts.open == tunnels.size());
}

}  // namespace
}  // namespace witan::proxy

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string bytes = witan::wire::testing::expand(std::string(data, data + size), 1 << 20);
  for (const bool accepts : {false, true}) witan::proxy::fuzz(bytes, accepts);
  return 0;
}
