#include "program/server/process.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "core/peer/frame.h"
#include "foundation/os/dialer.h"
#include "foundation/os/launcher.h"
#include "foundation/os/machine.h"
#include "foundation/os/supervisor.h"
#include "services/checks/probes.h"

namespace witan::server {
namespace {

size_t spare_descriptors() { return std::min<size_t>(256, os::raise_open_files() / 4); }

}  // namespace

os::NetworkOptions network_options(LogSink& log, size_t share) {
  return {.spare_descriptors = spare_descriptors() / share,
          .keeps_operator_reserve = share == 1,
          .log = Logger(&log, "net")};
}

std::unique_ptr<env::Dialer> system_dialer(env::Loop& loop) { return os::make_dialer(loop, spare_descriptors()); }

std::unique_ptr<checks::Prober> system_prober(env::Loop& loop, const Logger& log) {
  const size_t spare = spare_descriptors();
  return checks::make_prober(loop, os::make_dialer(loop, spare), os::make_launcher(loop, spare), log);
}

std::unique_ptr<os::TlsNetwork> secured(env::Network& network, std::vector<os::ClusterKey> keys, Logger log) {
  if (keys.empty()) return nullptr;
  Chain refusal =
      peer::make_frame(peer::FrameType::Refuse,
                       "this member accepts only connections with its cluster key: start the other one with the same "
                       "--cluster-key-file");
  return std::make_unique<os::TlsNetwork>(network, std::move(keys),
                                          os::TlsOptions{.answer_to_plain = refusal.flatten(), .log = std::move(log)});
}

Supervisor::Supervisor(Logger log) : log_(std::move(log)) {
  // NOLINTBEGIN(concurrency-mt-unsafe): no other thread reads the environment yet
  if (const char* const value = std::getenv("NOTIFY_SOCKET")) address_ = value;
  ::unsetenv("NOTIFY_SOCKET");
  // NOLINTEND(concurrency-mt-unsafe)
}

void Supervisor::notify(std::string_view state) const {
  if (address_.empty()) return;
  const Result<> sent = os::notify_supervisor(address_, state);
  if (!sent) log_.warn("the supervisor at NOTIFY_SOCKET={} was not notified: {}", address_, sent.error().message);
}

}  // namespace witan::server
