// The driver of Witan for `./dev bench placement`. bench/_placement.py describes its commands.
//
//   placement_load ENDPOINT PARTITIONS REPLICAS PARTICIPANTS
//
// The controller and each participant have a client, a connection and a session of their own.
#include <array>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <deque>
#include <iostream>
#include <mutex>
#include <optional>
#include <sstream>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "client/connection/api.h"
#include "client/connection/messages.h"
#include "client/library/access.h"
#include "client/library/engine.h"
#include "client/library/session_state.h"
#include "foundation/base/check.h"
#include "witan/participant.h"
#include "witan/placement.h"
#include "witan/placement_weights.h"

namespace witan {
namespace {

constexpr Duration kPatience = seconds(30);  // also the TTL, which is the session timeout of Helix

int64_t now_ns() { return std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count(); }

template <class T>
void require(const Result<T>& result) {
  CHECK(result.has_value(), "{}", result.error().message);
}

// The transitions of all participants. Any thread may call the functions.
class Events {
 public:
  void add(int participant, const Transition& transition) {
    int rank = 0;
    if (transition.to() == "replica") rank = 1;
    if (transition.to() == "primary") rank = 2;
    const std::scoped_lock lock(mutex_);
    events_.push_back({now_ns(), participant, transition.partition(), rank});
  }

  std::vector<std::array<int64_t, 4>> take() {
    const std::scoped_lock lock(mutex_);
    return std::exchange(events_, {});
  }

 private:
  std::mutex mutex_;
  std::vector<std::array<int64_t, 4>> events_;
};

// A participant or the controller.
struct Program {
  explicit Program(const std::string& endpoint)
      : client(endpoint, {.timeout = kPatience}), session(client, kPatience) {}

  Client client;
  Session session;
  std::jthread thread;
};

// One placement with its programs.
class Round {
 public:
  Round(std::string endpoint, std::string name, Events& events)
      : endpoint_(std::move(endpoint)), name_(std::move(name)), events_(events), admin_(endpoint_),
        placement_(admin_, name_), controller_(endpoint_) {}

  void prepare(const PlacementSpec& spec, size_t participants) {
    require(placement_.create(spec));
    while (participants_.size() < participants) join();
    while (placement_.status()->participants.size() < participants) {
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
  }

  void weigh(const std::string& numbers) {
    std::istringstream in(numbers);
    WeightChange change{.dimensions = {{{"cpu"}, {"disk"}}}};
    for (Dimension& each : *change.dimensions) in >> each.capacity;
    for (int64_t cpu = 0, disk = 0; in >> cpu >> disk;) {
      change.weights.emplace(change.weights.size(), DimensionAmounts{{"cpu", cpu}, {"disk", disk}});
    }
    require(PlacementWeights(placement_).apply(change));
  }

  void start() {
    controller_.thread = std::jthread([this](const std::stop_token& stop) {
      require(Placement(controller_.client, name_).control(controller_.session, stop));
    });
  }

  void join() {
    const int number = static_cast<int>(participants_.size());
    Program& program = participants_.emplace_back(endpoint_);
    const Participant participant(program.session, name_,
                                  {.id = fmt::format("node{}", number), .hand_over = {}, .controls = false});
    program.thread = std::jthread([this, participant, number](const std::stop_token& stop) {
      require(participant.run(stop, [this, number](Transition& transition) -> Result<> {
        events_.add(number, transition);
        return {};
      }));
    });
  }

  // The public headers cannot revoke a lease. The stop only keeps the participant from joining again.
  void lose(size_t number) {
    Program& victim = participants_.at(number);
    const client::LeaseRevokeRequest request{.id = library::Access::state(victim.session)->lease()};
    require(library::Access::engine(admin_)->wait<client::LeaseRevokeResponse>(
        [request](client::Api& api, library::Done<client::LeaseRevokeResponse> done) {
          api.revoke(request, kPatience, std::move(done));
        }));
    victim.thread.request_stop();
  }

  void finish() {
    controller_.thread = {};
    participants_.clear();
    require(placement_.remove(true));
  }

 private:
  const std::string endpoint_;
  const std::string name_;
  Events& events_;
  const Client admin_;
  const Placement placement_;
  std::deque<Program> participants_;
  Program controller_;
};

void answer_commands(const std::string& endpoint, const PlacementSpec& spec, size_t participants) {
  Events events;
  std::optional<Round> round;
  int rounds = 0;
  for (std::string line; std::getline(std::cin, line); std::fflush(stdout)) {
    const int64_t begun = now_ns();
    if (line == "events") {
      fmt::print("{}\n", events.take());
      continue;
    }
    if (line.starts_with("prepare ")) {
      round.emplace(endpoint, fmt::format("/round{}", ++rounds), events).prepare(spec, participants);
    } else if (round && line == "start") {
      round->start();
    } else if (round && line.starts_with("lose ")) {
      round->lose(std::stoul(line.substr(line.find(' '))));
    } else if (round && line.starts_with("weigh ")) {
      round->weigh(line.substr(line.find(' ')));
    } else if (round && line == "join") {
      round->join();
    } else {
      CHECK(round && line == "finish", "unexpected command: {}", line);
      round->finish();
      round.reset();
    }
    fmt::print("{}\n", begun);
  }
}

}  // namespace
}  // namespace witan

int main(int argc, char** argv) {
  CHECK(argc == 5, "usage: placement_load ENDPOINT PARTITIONS REPLICAS PARTICIPANTS");
  const witan::PlacementSpec spec{.partitions = std::stoi(argv[2]), .replicas = std::stoi(argv[3]), .delay = {}};
  witan::answer_commands(argv[1], spec, std::stoul(argv[4]));
}
