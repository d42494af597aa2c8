#include "simulation/sim/cluster_key.h"

#include <string>
#include <utility>

#include "core/peer/frame.h"
#include "foundation/base/check.h"
#include "foundation/os/tls_network.h"

namespace witan::sim {

std::unique_ptr<env::Network> with_cluster_key(env::Network& below, KeyHolder who, LogSink* log) {
  auto keys = os::parse_cluster_keys(std::string(64, who == KeyHolder::Members ? 'a' : 'b'));
  CHECK(keys.has_value(), "{}", keys.error().message);
  os::TlsOptions options;
  options.answer_to_plain = peer::make_frame(peer::FrameType::Refuse, "a cluster key is needed here").flatten();
  options.log = Logger(log, "peers");
  return std::make_unique<os::TlsNetwork>(below, std::move(*keys), std::move(options));
}

}  // namespace witan::sim
