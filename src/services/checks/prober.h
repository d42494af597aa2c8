// Prober: runs the probe of a health check once.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "foundation/base/function.h"
#include "services/registry/records.h"

namespace witan::checks {

struct ProbeRequest {
  registry::Probe probe;    // of the kind Http, Tcp, Grpc or Script; any client may have written its fields
  std::string localhost;    // replaces "localhost" and loopback addresses in the target; empty: they stay
  registry::Texts command;  // of a script, from the member's own configuration
  // The only hosts that the probe may reach besides "localhost", in lower case, also after a redirect; nullopt: all.
  std::optional<registry::Texts> hosts{};
};

struct ProbeResult {
  registry::Status status = registry::Status::Critical;
  std::string output;      // in Consul's words; at most a few kilobytes
  std::string summary;     // for the log: a few words without credentials, query, headers or body
  bool conclusive = true;  // false: this member lacked a resource, so the status says nothing about the target
};

// A probe in progress. The destructor ends the probe, and no callback follows.
class ProbeRun {
 public:
  virtual ~ProbeRun() = default;
};

class Prober {
 public:
  virtual ~Prober() = default;
  // `done` runs on the caller's loop after this call has returned, at the latest after the probe's timeout. `done` may
  // destroy the ProbeRun.
  virtual std::unique_ptr<ProbeRun> start(ProbeRequest request, Function<void(ProbeResult)> done) = 0;
  // The number of probes that the caller may run at once. Each probe has a socket and buffers.
  virtual size_t capacity() const { return 4096; }
};

}  // namespace witan::checks
