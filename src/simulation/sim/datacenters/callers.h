// The callers of a world with two datacenters. Each has a machine of its own, and makes one call at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "simulation/sim/consul_client.h"
#include "simulation/sim/datacenters/deployment.h"

namespace witan::sim::datacenters {

class Caller : public ClientProcess {
 public:
  virtual ~Caller() { loop_.close(); }

  // Makes random calls until stop(). The call in progress then completes.
  void start();
  void stop() { timer_.cancel(); }
  virtual bool busy() const = 0;

 protected:
  // `think`: the average time between two calls.
  Caller(Deployment& deployment, Duration think);
  virtual void call_at_random() = 0;

  Deployment& deployment_;
  Rng rng_;
  bool waits_ = true;  // a random call is skipped while another call is in progress

 private:
  const Duration think_;
  env::Timer timer_;
};

class HttpCaller : public Caller {
 public:
  bool busy() const override { return client_.busy(); }

 protected:
  HttpCaller(Deployment& deployment, Duration think)
      : Caller(deployment, think), client_(deployment.context(machine_), *this, no_history_, [] {}) {}

  verify::ConsulHistory no_history_;  // ConsulClient::request() records nothing
  ConsulClient client_;
};

// Reads with the tokens of readers at one member or agent, and records the answers.
class Reader final : public HttpCaller {
 public:
  enum class Way : uint8_t {
    Stale,
    Blocking,  // also stale
    Consistent,
    Forwarded,  // to the other datacenter
    Local,      // reads a service of the agent, which judges the token itself; at a member the same as Stale
  };

  Reader(Deployment& deployment, const Site& site, MachineId server);

  // Requires !busy().
  void read(size_t token, const std::string& right, Way way);
  // Lets each random read abandon the former one, so that an outage does not slow this reader down.
  void make_hasty() { waits_ = false; }
  bool at_agent() const { return read_.at_agent; }

 private:
  void call_at_random() override;
  void record();

  const Datacenter datacenter_;
  model::Read read_;
  int64_t index_ = 0;  // the highest one of all answers
};

// Sends pings from the source of one site to the destination of the same or another site, and records the outcomes.
class Pinger final : public Caller, private env::ConnectionHandler {
 public:
  Pinger(Deployment& deployment, const Site& from, const Site& to);

  // Uses the open connection, if there is one. Requires !busy().
  void ping();
  bool busy() const override { return busy_; }

 private:
  void call_at_random() override;
  void send();
  void finish(bool echoed);
  void on_bytes(std::string_view /*bytes*/) override { finish(true); }
  void on_closed(std::string_view /*reason*/) override { finish(false); }

  const env::Address upstream_;
  model::Ping ping_;
  bool busy_ = false;
  std::unique_ptr<env::Connection> connection_;
  env::Timer timeout_;
};

}  // namespace witan::sim::datacenters
