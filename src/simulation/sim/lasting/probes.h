// Probes: the clients whose progress verify::check_progress() judges. They do no more than the promise asks of a
// client. In particular, the clients of etcd and ZooKeeper stay with a member for as long as their connection works.
#pragma once

#include <charconv>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/rng.h"
#include "foundation/base/time.h"
#include "foundation/env/address.h"
#include "simulation/sim/channel.h"
#include "simulation/sim/history.h"
#include "simulation/sim/member.h"
#include "simulation/verify/progress.h"

namespace witan::sim::lasting {

// The pause after each write, and before each repetition of a failed step.
inline constexpr Duration kProbePause = milliseconds(300);

// The machine and the process of one probe, and the record of its work.
class ProbeHost final : public ClientProcess {
 public:
  struct Settings {
    std::string key;                 // the last part of the key that a writer and its follower share
    std::vector<MachineId> servers;  // the members, or one agent
    Duration session{};
    bool expects_silence = false;  // a member may be unable to answer, so no blocking query may wait for long
  };

  // `history` and `record` must outlive the host.
  ProbeHost(Context world, MachineId machine, Settings chosen, History& history, verify::ClientProgress& record,
            Rng random)
      : ClientProcess(world, machine, random.fork("loop")), context(world), settings(std::move(chosen)), rng(random),
        history_(history), record_(record) {}

  env::Network& network() { return *network_; }
  History& history() { return history_; }
  std::vector<env::Address> addresses(uint16_t port) const {
    std::vector<env::Address> all;
    all.reserve(settings.servers.size());
    for (const MachineId server : settings.servers) all.push_back({Network::host_of(server), port});
    return all;
  }

  // Returns the next number. Some values get a padding, so that they do not fit into one packet.
  std::string next_value() { return std::to_string(++written_) + std::string(rng.chance(1, 10) ? 2000 : 0, ' '); }
  // The last value of next_value() was acknowledged.
  void on_acknowledged() { record_.acknowledged.push_back({scheduler_.now(), written_}); }
  void on_seen(std::string_view value) {
    int64_t number = 0;
    std::from_chars(value.data(), value.data() + value.size(), number);
    record_.seen.push_back({scheduler_.now(), number});
  }
  void on_session_lost() { record_.session_lost = record_.session_lost.value_or(scheduler_.now()); }

  const Context context;
  const Settings settings;
  Rng rng;

 private:
  History& history_;
  verify::ClientProgress& record_;
  int64_t written_ = 0;
};

// Works from its construction on. The loop of its host must be closed before the probe is destroyed.
class Probe {
 public:
  virtual ~Probe() = default;
};

enum class Role : uint8_t { Writer, Follower };

// `host` must outlive the result.
std::unique_ptr<Probe> make_etcd_probe(Role role, ProbeHost& host);
std::unique_ptr<Probe> make_library_probe(Role role, ProbeHost& host);
std::unique_ptr<Probe> make_zookeeper_probe(Role role, ProbeHost& host);
std::unique_ptr<Probe> make_consul_probe(Role role, ProbeHost& host);
// An application of Consul's API that knows only its agent, and has no short timeouts.
std::unique_ptr<Probe> make_agent_probe(Role role, ProbeHost& host);

}  // namespace witan::sim::lasting
