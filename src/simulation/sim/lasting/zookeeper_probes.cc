// The probes that use ZooKeeper's protocol, with the timeouts of Java's client.
#include <memory>
#include <string>

#include <fmt/format.h>

#include "foundation/env/timer.h"
#include "simulation/sim/lasting/probes.h"
#include "simulation/sim/workload.h"
#include "simulation/sim/zookeeper_client.h"

namespace witan::sim::lasting {
namespace {

// Repeats step() in one session.
class SessionProbe : public Probe {
 public:
  ~SessionProbe() override { client_.abandon(); }

 protected:
  explicit SessionProbe(ProbeHost& host)
      : host_(host), client_(host.context, host.machine(), host.loop(), host.history(),
                             fmt::format("probe{}", host.machine()), host.rng.fork("client")) {
    client_.set_endpoints(host.addresses(Member::kZookeeperPort));
    client_.take_turns();
    client_.on_over([this] { host_.on_session_lost(); });
    client_.begin(host.settings.session, [this] { step_later(); });
  }

  virtual void step() = 0;
  void step_later() {
    timer_.start(kProbePause, [this] { step(); });
  }

  ProbeHost& host_;
  const std::string path_ = fmt::format("{}/{}", kZnodeRoot, host_.settings.key);
  ZookeeperClient client_;

 private:
  env::Timer timer_{host_.loop()};
};

class ZnodeWriter final : public SessionProbe {
 public:
  explicit ZnodeWriter(ProbeHost& host) : SessionProbe(host) {}

 private:
  using Kind = verify::ZnodeOp::Kind;

  // The checkers of sessions need values that are unique among all clients.
  verify::ZnodeRequest request(Kind kind, std::string path) {
    std::string value = fmt::format("{} of {}", host_.next_value(), host_.machine());
    return {.kind = verify::ZnodeRequest::Kind::Write, .ops = {{kind, std::move(path), std::move(value)}}};
  }
  void step() override {
    client_.ask(request(Kind::Set, path_), [this](const verify::ZnodeReply* reply) {
      if (reply != nullptr && reply->error == verify::ZnodeError::Ok) host_.on_acknowledged();
      if (reply != nullptr && reply->error == verify::ZnodeError::NoNode) create();
      step_later();
    });
  }
  void create() {
    for (const std::string& path : {std::string(kZnodeRoot), path_}) {
      client_.ask(request(Kind::Create, path), [](const verify::ZnodeReply* /*reply*/) {});
    }
  }
};

class ZnodeFollower final : public SessionProbe {
 public:
  explicit ZnodeFollower(ProbeHost& host) : SessionProbe(host) {
    client_.on_event([this](const verify::ZnodeEvent& /*event*/) { step(); });
  }

 private:
  void step() override {
    client_.ask({.kind = verify::ZnodeRequest::Kind::Data, .path = path_, .watch = true},
                [this](const verify::ZnodeReply* reply) {
                  const bool has_watch = reply != nullptr && reply->error == verify::ZnodeError::Ok;
                  has_watch ? host_.on_seen(reply->value) : step_later();
                });
  }
};

}  // namespace

std::unique_ptr<Probe> make_zookeeper_probe(Role role, ProbeHost& host) {
  if (role == Role::Writer) return std::make_unique<ZnodeWriter>(host);
  return std::make_unique<ZnodeFollower>(host);
}

}  // namespace witan::sim::lasting
