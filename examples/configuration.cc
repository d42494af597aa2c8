// Runs jobs at a rate that operators change while the program runs:
//
//   configuration 127.0.0.1:2379
//   etcdctl put /config/jobs-per-second 20
//
// The cache is in the memory of the program, so reading a setting before every job costs nothing. While no server
// answers, the program continues with the last known settings.
#include <witan/witan.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <iostream>
#include <string>
#include <thread>
#include <utility>

#include "stop_on_signals.h"

using namespace std::chrono_literals;

namespace {

// Returns `otherwise` if the setting does not exist or is not a number, so that a typing error stops no program.
int setting(const witan::Cache& config, const std::string& key, int otherwise) {
  const auto entry = config.get(key);
  if (entry) std::from_chars(entry->value.data(), entry->value.data() + entry->value.size(), otherwise);
  return otherwise;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: configuration ENDPOINTS\n";
    return 2;
  }
  const std::stop_token stop = stop_on_signals();
  const witan::Client client(argv[1]);
  const witan::Cache config(client, "/config/");
  if (const auto ready = config.wait_for(0, stop); !ready) {
    std::cerr << ready.error().message << '\n';
    return stop.stop_requested() ? 0 : 1;
  }
  int rate = 0;
  bool alone = false;
  while (!stop.stop_requested()) {
    const int new_rate = std::clamp(setting(config, "/config/jobs-per-second", 10), 1, 1000);
    if (std::exchange(rate, new_rate) != new_rate) std::cout << rate << " jobs per second" << std::endl;
    const bool now_alone = config.age() > 15s;
    if (std::exchange(alone, now_alone) != now_alone) {
      std::cout << (alone ? "no server answers" : "a server answers again") << std::endl;
    }
    std::this_thread::sleep_for(1000ms / rate);  // a job
  }
}
