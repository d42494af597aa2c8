// The load of `./dev bench registry --parts agents`. Runs many client agents in one process until it is killed. Only
// their disks and the targets of their checks are simulated.
//
//   agents_load COUNT etcd|peer ENDPOINT...
#include <cstddef>
#include <cstdlib>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "api/agent/agent.h"
#include "foundation/base/check.h"
#include "foundation/env/testing/memory_disk.h"
#include "foundation/env/timer.h"
#include "foundation/os/loop.h"
#include "foundation/os/network.h"
#include "foundation/os/worker.h"

namespace witan {
namespace {

constexpr size_t kServicesOfAgent = 3;  // _agents.py waits for this number
constexpr size_t kServiceNames = 100;
constexpr Duration kStartInterval = milliseconds(10);  // real machines do not start at the same moment

class PassingProber final : public checks::Prober {
 public:
  explicit PassingProber(env::Loop& loop) : loop_(loop) {}

  std::unique_ptr<checks::ProbeRun> start(checks::ProbeRequest /*request*/,
                                          Function<void(checks::ProbeResult)> done) override {
    auto run = std::make_unique<Run>(loop_);
    run->timer.start(milliseconds(1), [done = std::move(done)]() mutable {
      done({.status = registry::Status::Passing, .output = "200 OK"});
    });
    return run;
  }

 private:
  struct Run final : checks::ProbeRun {
    explicit Run(env::Loop& loop) : timer(loop) {}
    env::Timer timer;
  };

  env::Loop& loop_;
};

discovery::Options options_of_agent(size_t number) {
  discovery::Options options{.name = fmt::format("node-{}", number),
                             .address = fmt::format("10.1.{}.{}", number / 250 % 250, number % 250 + 1),
                             .own_node = true,
                             .client_agent = true,
                             .seed = number + 1};
  for (size_t i = 0; i < kServicesOfAgent; ++i) {
    options.definitions.services.push_back(
        fmt::format(R"({{"Name":"service-{}","Port":{},"Check":{{"HTTP":"http://localhost/","Interval":"10s"}}}})",
                    (number * kServicesOfAgent + i) % kServiceNames, 8080 + i));
  }
  return options;
}

class Fleet {
 public:
  // `shared` has the endpoints of all agents.
  Fleet(agent::AgentOptions shared, size_t count) : shared_(std::move(shared)), count_(count) {}

  void run() {
    loop_.post([this] { start_next(); });
    loop_.run();
  }

 private:
  void start_next() {
    agent::AgentOptions options = shared_;
    options.registry = options_of_agent(agents_.size());
    auto opened = agent::Agent::open(
        std::move(options),
        {loop_, worker_, disks_.emplace_back(), network_, {.prober = std::make_unique<PassingProber>(loop_)}});
    CHECK(opened.has_value(), "{}", opened.error().message);
    agents_.push_back(std::move(*opened));
    if (agents_.size() < count_) timer_.start(kStartInterval, [this] { start_next(); });
  }

  const agent::AgentOptions shared_;
  const size_t count_;
  std::deque<env::testing::MemoryDisk> disks_;
  os::Network network_;
  os::Loop loop_{"agents"};
  os::Worker worker_{loop_, "files"};
  env::Timer timer_{loop_};
  std::vector<std::unique_ptr<agent::Agent>> agents_;
};

int run_fleet(const std::vector<std::string>& words) {
  const size_t count = words.size() > 3 ? std::strtoull(words[1].c_str(), nullptr, 10) : 0;
  if (count == 0 || (words[2] != "etcd" && words[2] != "peer")) {
    fmt::print(stderr, "usage: agents_load COUNT etcd|peer ENDPOINT...\n");
    return 2;
  }
  agent::AgentOptions shared{.peer_ports = words[2] == "peer", .data_dir = "/data"};
  for (size_t i = 3; i < words.size(); ++i) {
    const Result<env::Address> endpoint = env::parse_address(words[i]);
    if (!endpoint) {
      fmt::print(stderr, "agents_load: {}\n", endpoint.error().message);
      return 2;
    }
    shared.endpoints.push_back(*endpoint);
  }
  Fleet(std::move(shared), count).run();
  return 0;
}

}  // namespace
}  // namespace witan

int main(int argc, char** argv) { return witan::run_fleet({argv, argv + argc}); }
