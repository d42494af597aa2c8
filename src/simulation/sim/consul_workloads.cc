// Clients of Consul's HTTP API: writers, readers with blocking queries, and sessions that compete for locks. They
// change their member often, as clients behind a load balancer do.
#include <utility>

#include <fmt/format.h>

#include "simulation/sim/consul_client.h"
#include "simulation/sim/workload.h"

namespace witan::sim {
namespace {

class ConsulWorkload : public Workload {
 public:
  ConsulWorkload(Context context, MachineId machine, int number, History& history, Rng rng)
      : Workload(context, machine, "consul" + std::to_string(number), history, std::move(rng)),
        client_(context, channel_, history.consul, [this] { start(); }) {}

  void start() override {
    later(Duration(0), rng_.chance(1, 4) ? Duration(0) : 4 * context_.plan.clients.think, [this] {
      if (stopping_) return;
      if (client_.answer().status == 0 || rng_.chance(1, 4)) client_.use(*members_[rng_.below(members_.size())]);
      send_request();
    });
  }
  std::string unfinished(const verify::Truth&) const override {
    return client_.busy() ? name_ + " waits for an answer" : "";
  }
  void set_members(const std::vector<const Member*>& members) override { members_ = members; }
  void reconnect() override { client_.disconnect(); }
  void quit() override {
    client_.disconnect();
    channel_.quit();
  }

 protected:
  virtual void send_request() = 0;

  // Low numbers are more frequent, so that some queries wake often and others time out.
  uint64_t skewed(uint64_t limit) { return rng_.below(1 + rng_.below(limit)); }
  std::string some_prefix() { return fmt::format("dir{}/", skewed(4)); }
  std::string some_key() {
    const std::string prefix = some_prefix();
    return prefix + std::to_string(skewed(3));
  }
  std::string some_service() { return fmt::format("web{}", skewed(3)); }

  ConsulClient client_;

 private:
  std::vector<const Member*> members_;
};

class ConsulWriter final : public ConsulWorkload {
 public:
  using ConsulWorkload::ConsulWorkload;

 private:
  void send_request() override {
    const bool deletes = rng_.chance(1, 3);
    if (rng_.chance(2, 3)) return deletes ? client_.erase(some_key()) : client_.write(some_key());
    const std::string service = some_service();
    const uint64_t instance = rng_.below(2);
    if (deletes) return client_.deregister_instance(service, instance);
    client_.register_instance(service, instance, rng_.chance(1, 2));
  }
};

class ConsulReader final : public ConsulWorkload {
 public:
  using ConsulWorkload::ConsulWorkload;

 private:
  void send_request() override {
    if (client_.answer().index > 0) read_.index = client_.answer().index;
    if (read_.name.empty() || rng_.chance(1, 10)) read_ = some_read();
    read_.stale = rng_.chance(1, 2);
    read_.wait = milliseconds(rng_.chance(1, 3) ? 6000 : rng_.between(10, 500));
    client_.read(read_);
  }

  ConsulRead some_read() {
    if (rng_.chance(1, 3)) return {ConsulRead::Kind::Health, some_service()};
    if (rng_.chance(1, 2)) return {ConsulRead::Kind::Key, rng_.chance(1, 5) ? "lock/0" : some_key()};
    return {ConsulRead::Kind::Prefix, rng_.chance(1, 5) ? "lock/" : some_prefix()};
  }

  ConsulRead read_;
};

class ConsulLocker final : public ConsulWorkload {
 public:
  using ConsulWorkload::ConsulWorkload;

 private:
  void send_request() override {
    using Kind = verify::ConsulWrite::Kind;
    if (!client_.has_session() || rng_.chance(1, 30)) {
      const Duration ttl = milliseconds(rng_.chance(1, 10) ? 5000 : rng_.between(500, 2000));  // 5 s: with checkpoints
      const Duration lock_delay = milliseconds(500) * rng_.between(0, 3);
      return client_.create_session(ttl, lock_delay, rng_.chance(1, 3));
    }
    if (rng_.chance(1, 30)) return client_.destroy_session();
    if (rng_.chance(1, 4)) return client_.renew_session();
    const Kind kind = rng_.chance(1, 2) ? Kind::Acquire : Kind::Release;
    client_.write(fmt::format("lock/{}", skewed(3)), kind);
  }
};

}  // namespace

std::unique_ptr<Workload> make_consul_writer(Context context, MachineId machine, int number, History& history,
                                             Rng rng) {
  return std::make_unique<ConsulWriter>(context, machine, number, history, std::move(rng));
}

std::unique_ptr<Workload> make_consul_reader(Context context, MachineId machine, int number, History& history,
                                             Rng rng) {
  return std::make_unique<ConsulReader>(context, machine, number, history, std::move(rng));
}

std::unique_ptr<Workload> make_consul_locker(Context context, MachineId machine, int number, History& history,
                                             Rng rng) {
  return std::make_unique<ConsulLocker>(context, machine, number, history, std::move(rng));
}

}  // namespace witan::sim
