// The load of the part `configuration` of `./dev bench library`. Prints its figures as one line of JSON.
//
//   configuration_load ENDPOINT FOLLOWERS CLIENTS PUSHES
//
// Each follower has a session of its own; the followers share CLIENTS connections. The figures are medians of the
// pushes.
#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "client/library/boot_clock.h"
#include "foundation/base/check.h"
#include "witan/config.h"

namespace witan {
namespace {

constexpr size_t kVersionBytes = 1024;
constexpr Duration kPatience = seconds(120);

// Counts the followers whose callback has seen each version.
struct Arrivals {
  std::mutex mutex;
  std::map<int64_t, size_t> counts;
  std::map<int64_t, Instant> last;
};

double median_seconds(std::vector<Duration> spans) {
  std::ranges::sort(spans);
  return std::chrono::duration<double>(spans[spans.size() / 2]).count();
}

int measure(const std::string& endpoint, size_t follower_count, size_t client_count, size_t pushes) {
  const auto arrivals = std::make_shared<Arrivals>();
  const auto on_change = [arrivals](const std::shared_ptr<const std::string>&, int64_t version) {
    const std::lock_guard lock(arrivals->mutex);
    ++arrivals->counts[version];
    arrivals->last[version] = library::boot_now();
  };
  const auto parse = [](std::string_view bytes) -> Result<std::string> { return std::string(bytes); };
  std::vector<Client> clients;
  clients.reserve(client_count);
  for (size_t i = 0; i < client_count; ++i) clients.emplace_back(endpoint, ClientOptions{.timeout = kPatience});
  std::vector<Config<std::string>> followers;
  followers.reserve(follower_count);
  for (size_t i = 0; i < follower_count; ++i) {
    followers.emplace_back(clients[i % client_count], "/bench/config", parse, ConfigOptions{.fallback = ""}, on_change);
  }
  for (const auto& follower : followers) CHECK(follower.wait_ready(kPatience).has_value());

  const ConfigAdmin admin(Client(endpoint, {.timeout = kPatience}), "/bench/config");
  std::vector<Duration> active;
  std::vector<Duration> reported;
  for (size_t i = 0; i < pushes; ++i) {
    const Instant start = library::boot_now();
    const PushResult pushed = admin.push(std::string(kVersionBytes, static_cast<char>('a' + i % 26)));
    reported.push_back(library::boot_now() - start);
    CHECK(pushed.outcome.has_value(), "{}", pushed.outcome.error().message);
    const std::lock_guard lock(arrivals->mutex);
    CHECK(pushed.followers.size() == follower_count && arrivals->counts[pushed.version] == follower_count);
    active.push_back(arrivals->last[pushed.version] - start);
  }
  fmt::print("{{\"followers\":{},\"active_seconds\":{},\"reported_seconds\":{},\"slowest_active_seconds\":{}}}\n",
             follower_count, median_seconds(active), median_seconds(reported),
             median_seconds({std::ranges::max(active)}));
  return 0;
}

}  // namespace
}  // namespace witan

int main(int argc, char** argv) {
  const auto number = [&](int i) { return std::strtoull(argv[i], nullptr, 10); };
  if (argc == 5 && number(3) > 0 && number(4) > 0) return witan::measure(argv[1], number(2), number(3), number(4));
  fmt::print(stderr, "usage: configuration_load ENDPOINT FOLLOWERS CLIENTS PUSHES\n");
  return 2;
}
