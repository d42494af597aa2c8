// The load of `./dev bench library --parts registry`. Registers a service, follows the service, deletes the service,
// and prints the figures as one line of JSON.
//
//   registry_load ENDPOINT INSTANCES
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <ctime>
#include <memory>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "client/library/access.h"
#include "client/library/engine.h"
#include "foundation/base/check.h"
#include "foundation/base/rng.h"
#include "foundation/base/time.h"
#include "foundation/env/timer.h"
#include "witan/client.h"
#include "witan/registry.h"

namespace witan {
namespace {

constexpr Duration kTimeout = seconds(120);
constexpr size_t kInstancesOfNode = 10;
constexpr size_t kInstancesOfTransaction = 50;  // each has two keys
constexpr size_t kChanges = 2000;
constexpr size_t kPicks = 200'000;
constexpr size_t kKeyedPicks = 100;

template <class T>
void require(const Result<T>& result) {
  CHECK(result.has_value(), "{}", result.error().message);
}

double thread_microseconds() {
  timespec time{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return static_cast<double>(time.tv_sec) * 1e6 + static_cast<double>(time.tv_nsec) / 1e3;
}

// Returns the processor time that the client's loop has used.
double loop_microseconds(const Client& client) {
  const auto ask = [](client::Api&, library::Done<double> done) { done(thread_microseconds()); };
  return library::Access::engine(client)->wait<double>(ask).value();
}

// Finds the most processor time that a loop uses between two runs of a timer with a period of one millisecond.
class StallMeter {
 public:
  explicit StallMeter(env::Loop& loop) : timer_(loop) { tick(); }

  double longest() const { return std::max(longest_, thread_microseconds() - last_); }

 private:
  void tick() {
    longest_ = longest();
    last_ = thread_microseconds();
    timer_.start(milliseconds(1), [this] { tick(); });
  }

  env::Timer timer_;
  double last_ = thread_microseconds();
  double longest_ = 0;
};

template <class Work>
double longest_stall_microseconds(const Client& client, Work work) {
  const library::OnLoop<StallMeter> meter(library::Access::engine(client),
                                          [](client::Api& api) { return std::make_unique<StallMeter>(api.loop()); });
  work();
  const auto ask = [&meter](client::Api&, library::Done<double> done) { done(meter.object().longest()); };
  return meter.engine().wait<double>(ask).value();
}

std::string instance_key(size_t i) { return fmt::format("/witan/services/web/n{}/i{}", i / kInstancesOfNode, i); }
std::string instance_value(size_t port) { return fmt::format(R"({{"address":"10.0.0.5","port":{}}})", port); }

void fill(const Client& writer, size_t count) {
  for (size_t i = 0; i < count;) {
    Transaction transaction = writer.transaction();
    for (const size_t end = std::min(count, i + kInstancesOfTransaction); i < end; ++i) {
      transaction.put(instance_key(i), instance_value(1));
      transaction.put(fmt::format("/witan/checks/n{}/status:i{}", i / kInstancesOfNode, i),
                      fmt::format(R"({{"service_id":"i{}","status":"passing"}})", i));
    }
    require(transaction.commit());
  }
}

// Waits until the first instance has `port`; 0: until there is no instance.
void wait_for_port(const Service& service, uint16_t port) {
  for (ServiceView view;;) {
    view = service.next(view, kTimeout).value();
    if (view.instances.empty() ? port == 0 : view.instances.front().port == port) return;
  }
}

// Returns the processor time of the follower's loop for each change of a random instance.
double change_microseconds(const Client& writer, const Client& follower, const Service& web, size_t count) {
  Rng rng(1);
  const double before = loop_microseconds(follower);
  for (size_t i = 1; i < kChanges; ++i) require(writer.put(instance_key(rng.below(count)), instance_value(2 + i)));
  require(writer.put(instance_key(0), instance_value(2)));
  wait_for_port(web, 2);
  return (loop_microseconds(follower) - before) / kChanges;
}

template <class Take>
double pick_microseconds(size_t count, Take pick) {
  const double before = thread_microseconds();
  for (size_t i = 0; i < count; ++i) require(pick());
  return (thread_microseconds() - before) / static_cast<double>(count);
}

int measure(const std::string& endpoint, size_t count) {
  const Client writer(endpoint, {.timeout = kTimeout});
  const Client follower(endpoint, {.timeout = kTimeout});
  fill(writer, count);
  const Registry source(follower);
  const auto begun = std::chrono::steady_clock::now();
  const Service web(source, "web");
  const Service balanced(source, "web", {.balance = Balance::RandomOfTwo});
  const double read_stall = longest_stall_microseconds(follower, [&] { wait_for_port(web, 1); });
  const std::chrono::duration<double> ready = std::chrono::steady_clock::now() - begun;

  const double change = change_microseconds(writer, follower, web, count);
  const double pick = pick_microseconds(kPicks, [&] { return web.pick(); });
  const double random_pick = pick_microseconds(kPicks, [&] { return balanced.pick(); });
  const double keyed_pick = pick_microseconds(kKeyedPicks, [&] { return web.pick("key"); });
  const double erase_stall = longest_stall_microseconds(follower, [&] {
    require(writer.transaction().erase_all("/witan/services/web/").erase_all("/witan/checks/").commit());
    wait_for_port(web, 0);
  });
  fmt::print(R"({{"ready_seconds": {:.3f}, "change_us": {:.2f}, "pick_us": {:.3f}, "random_pick_us": {:.3f}, )"
             R"("keyed_pick_us": {:.1f}, "read_stall_ms": {:.2f}, "erase_stall_ms": {:.2f}}})"
             "\n",
             ready.count(), change, pick, random_pick, keyed_pick, read_stall / 1e3, erase_stall / 1e3);
  return 0;
}

}  // namespace
}  // namespace witan

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv, argv + argc);
  const size_t count = words.size() == 3 ? std::strtoull(words[2].c_str(), nullptr, 10) : 0;
  if (count != 0) return witan::measure(words[1], count);
  fmt::print(stderr, "usage: registry_load ENDPOINT INSTANCES\n");
  return 2;
}
