// ZnodeWorkload: base of the workloads that use ZooKeeper's protocol. Opens one session after another.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "simulation/sim/workload.h"
#include "simulation/sim/zookeeper_client.h"

namespace witan::sim {

class ZnodeWorkload : public Workload {
 public:
  ZnodeWorkload(Context context, MachineId machine, std::string name, History& history, Rng rng)
      : Workload(context, machine, std::move(name), history, std::move(rng)),
        client_(context, machine, channel_.loop(), history, name_, rng_.fork("zookeeper")) {
    client_.on_over([this] { over(); });
  }

  void start() override { begin(); }
  void stop() override;
  std::string unfinished(const verify::Truth&) const override;
  void set_members(const std::vector<const Member*>& members) override;
  void reconnect() override { client_.reconnect(); }
  void quit() override {
    client_.abandon();
    channel_.quit();
  }

 protected:
  using Request = verify::ZnodeRequest;
  using Reply = verify::ZnodeReply;

  // Called when a new session is connected for the first time.
  virtual void opened() = 0;
  // Called when the session has ended. Another session begins unless the workload is stopping.
  virtual void lost() = 0;
  // Begins a new session after a short delay.
  void begin();
  // Closes or abandons the session, as drawn, and begins a new one.
  void leave();
  std::string value() { return name_ + "-" + std::to_string(++written_); }

  static Request write(verify::ZnodeOp op) {
    Request request{.kind = Request::Kind::Write};
    request.ops.push_back(std::move(op));
    return request;
  }
  static verify::ZnodeOp create(std::string path, std::string value) {
    return {.kind = verify::ZnodeOp::Kind::Create, .path = std::move(path), .value = std::move(value)};
  }

  ZookeeperClient client_;

 private:
  void over();
  void close_session();

  uint64_t written_ = 0;
  bool beginning_ = false;
};

}  // namespace witan::sim
