// The load of _messaging.py: an echo member, and a caller that prints its calls per second.
//
//   messaging_load serve ENDPOINT                       until standard input ends
//   messaging_load call ENDPOINT OUTSTANDING SECONDS    1 outstanding: blocking calls; more: callbacks
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <latch>
#include <optional>
#include <string>
#include <utility>

#include "witan/messenger.h"

namespace {

using Clock = std::chrono::steady_clock;

constexpr const char* kGroup = "/bench/echo";
constexpr size_t kBodyBytes = 100;
constexpr std::chrono::seconds kDeadline(10);

template <class T>
T require(witan::Result<T> result) {
  if (result) return *std::move(result);
  std::fprintf(stderr, "%s\n", result.error().message.c_str());
  std::_Exit(1);
}

int serve(const witan::Session& session) {
  const witan::Messenger node(session, kGroup, {.id = "echo"});
  node.handle("echo", [](const witan::Request& request) { return request.body; });
  require(node.start(kDeadline));
  std::puts("ready");
  std::fflush(stdout);
  std::getchar();
  return node.leave(kDeadline) ? 0 : 1;
}

class Load {
 public:
  explicit Load(const witan::Session& session) : node_(session, kGroup) {}

  // Returns calls per second.
  double run(int outstanding, std::chrono::duration<double> span) {
    const Clock::time_point begin = Clock::now();
    end_ = begin + std::chrono::duration_cast<Clock::duration>(span);
    calls_ = 0;
    if (outstanding == 1) {
      while (count(node_.call("echo", "echo", body_, kDeadline))) {
      }
    } else {
      ended_.emplace(outstanding);
      for (int i = 0; i < outstanding; ++i) call();
      ended_->wait();
    }
    return static_cast<double>(calls_) / std::chrono::duration<double>(Clock::now() - begin).count();
  }

 private:
  // Returns whether another call follows.
  bool count(witan::Result<witan::Reply> reply) {
    if (require(std::move(reply)).body != body_) std::abort();
    ++calls_;
    return Clock::now() < end_;
  }
  void call() {
    node_.call("echo", "echo", body_, kDeadline,
               [this](witan::Result<witan::Reply> reply) { count(std::move(reply)) ? call() : ended_->count_down(); });
  }

  const witan::Messenger node_;
  const std::string body_ = std::string(kBodyBytes, 'x');
  Clock::time_point end_;
  size_t calls_ = 0;
  std::optional<std::latch> ended_;
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3 && argc != 5) return 2;
  const witan::Session session{witan::Client(argv[2])};
  if (std::string(argv[1]) == "serve") return serve(session);
  if (argc != 5) return 2;
  Load load(session);
  const int outstanding = std::stoi(argv[3]);
  load.run(outstanding, std::chrono::milliseconds(200));  // connects, and warms up
  std::printf("%.0f\n", load.run(outstanding, std::chrono::duration<double>(std::stod(argv[4]))));
}
