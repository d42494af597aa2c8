// Runs jobs within limits that operators push while the program runs. A version with a mistake is never activated:
//
//   pushed_limits 127.0.0.1:2379 limits.cache
//   echo 'jobs-per-second 20' | witan config push /config/limits -
//   echo 'jobs-per-second many' | witan config push /config/limits -      fails, and shows this program's reason
//
// With its cache file, the program starts with the last version even while no server answers.
#include <witan/config.h>

#include <chrono>
#include <iostream>
#include <memory>
#include <sstream>
#include <string>
#include <thread>

#include "stop_on_signals.h"

using namespace std::chrono_literals;

namespace {

struct Limits {
  int jobs_per_second = 0;
};

witan::Result<Limits> parse_limits(std::string_view bytes) {
  std::istringstream words{std::string(bytes)};
  Limits limits;
  std::string name;
  words >> name >> limits.jobs_per_second;
  if (name != "jobs-per-second" || limits.jobs_per_second < 1 || limits.jobs_per_second > 1000 || words >> name) {
    return witan::Error{witan::Code::Invalid, "expected jobs-per-second and a number from 1 to 1000"};
  }
  return limits;
}

void announce(const std::shared_ptr<const Limits>& limits, int64_t version) {
  std::cout << "version " << version << ": " << limits->jobs_per_second << " jobs per second" << std::endl;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "usage: pushed_limits ENDPOINTS CACHE-FILE\n";
    return 2;
  }
  const std::stop_token stop = stop_on_signals();
  const witan::Client client(argv[1]);
  const witan::Config<Limits> limits(client, "/config/limits", parse_limits,
                                     {.cache_file = argv[2], .fallback = "jobs-per-second 10"}, announce);
  if (const auto ready = limits.wait_ready({2s, stop}); !ready) {
    std::cerr << ready.error().message << '\n';
    return 1;
  }
  while (!stop.stop_requested()) std::this_thread::sleep_for(1000ms / limits.current()->jobs_per_second);  // a job
}
