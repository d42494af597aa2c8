// Computes in steps, together with other workers: no worker begins a step before all have ended the step before. Start
// this program COUNT times, on any machines:
//
//   barrier 127.0.0.1:2379 3
//
// If a worker fails during a step, the others report the step as failed, and wait for a new worker.
#include <witan/barrier.h>

#include <chrono>
#include <cstdlib>
#include <iostream>
#include <stop_token>
#include <string>
#include <thread>

#include "stop_on_signals.h"

using namespace std::chrono_literals;

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "usage: barrier ENDPOINTS COUNT\n";
    return 2;
  }
  const std::stop_token stop = stop_on_signals();
  const witan::Client client(argv[1]);
  const witan::Session session(client, 3s);
  const witan::DoubleBarrier barrier(session, "/barriers/steps", std::strtoul(argv[2], nullptr, 10));
  while (true) {
    auto round = barrier.enter(stop);
    if (stop.stop_requested()) return 0;
    if (!round) {
      std::cerr << round.error().message << '\n';
      return 1;
    }
    // The token is the same for all workers of the round, so it can name the place of their results.
    const std::string step = std::to_string(round->fencing_token());
    std::cout << "begin " << step << std::endl;
    std::this_thread::sleep_for(100ms);  // A real worker computes here, until round->stop_token() is asked to stop.

    if (const auto left = round->leave(stop); left) {
      std::cout << "end " << step << std::endl;  // The results of all workers are complete.
    } else if (!stop.stop_requested()) {
      std::cout << "failed " << step << ": " << left.error().message << std::endl;
    }
  }
}
