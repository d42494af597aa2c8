// The library's clients of `./dev bench failover --lasting`. bench/_lasting_clients.py describes their work and their
// lines. WITAN_CONTEXT names the context.
//
//   lasting_load TTL_S INTERVAL_MS
#include <chrono>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <string>
#include <string_view>
#include <thread>

#include <fmt/format.h>

#include "foundation/base/check.h"
#include "foundation/base/rng.h"
#include "witan/client.h"
#include "witan/context.h"
#include "witan/session.h"

namespace witan {
namespace {

constexpr size_t kValueBytes = 2048;
constexpr std::chrono::milliseconds kRetryPause(100);

void say(const std::string& name, std::string_view word) {
  const std::chrono::duration<double> now = std::chrono::system_clock::now().time_since_epoch();
  fmt::print("{:.3f} {} {}\n", now.count(), name, word);
  CHECK(std::fflush(stdout) == 0);
}

std::string random_value(Rng& rng) {
  std::string value(kValueBytes, '\0');
  for (char& byte : value) byte = static_cast<char>(rng.next());
  return value;
}

[[noreturn]] void run_holder(const std::string& name, std::chrono::seconds ttl, std::chrono::milliseconds interval) {
  const Result<Client> client = connect_with_context();
  CHECK(client.has_value(), "{}", client.error().message);
  const std::string key = fmt::format("/shop/{}/value", name);
  const Session session(*client, ttl);
  [[maybe_unused]] const Watch losses = session.watch_losses([&] { say(name, "lost"); });
  while (!client->put(fmt::format("/shop/{}/held", name), "", session)) std::this_thread::sleep_for(kRetryPause);
  say(name, "held");
  [[maybe_unused]] const Watch watch = client->watch(key, [&](const Result<Changes>& found) {
    CHECK(found.has_value(), "{}", found.error().message);
    if (!found->changes.empty()) say(name, "saw");
  });
  Rng rng(std::hash<std::string>()(name));
  while (true) {
    const bool is_written = client->put(key, random_value(rng)).has_value();
    if (is_written) say(name, "wrote");
    std::this_thread::sleep_for(is_written ? interval : kRetryPause);
  }
}

}  // namespace
}  // namespace witan

int main(int argc, char** argv) {
  CHECK(argc == 3, "usage: lasting_load TTL_S INTERVAL_MS");
  const std::chrono::seconds ttl(std::stol(argv[1]));
  const std::chrono::milliseconds interval(std::stol(argv[2]));
  for (std::string name; std::getline(std::cin, name);) std::thread(witan::run_holder, name, ttl, interval).detach();
  std::_Exit(0);  // the holders never end
}
