// Shares twelve partitions among all workers that run. Start this program as often as you like, on any machines:
//
//   worker 127.0.0.1:2379 10.0.0.5:9000
//
// When a worker starts, ends or fails, the others divide the partitions anew. A worker that is cut off from the cluster
// stops before the others take over its partitions.
#include <witan/witan.h>

#include <chrono>
#include <iostream>
#include <stop_token>
#include <thread>

#include "stop_on_signals.h"

using namespace std::chrono_literals;

namespace {

constexpr size_t kPartitions = 12;

// Serves the partitions of this worker until the view is outdated.
void serve(const witan::GroupView& view, const std::stop_token& stop) {
  std::cout << "view " << view.number << ":";
  if (view.self) {
    for (size_t partition = *view.self; partition < kPartitions; partition += view.members.size()) {
      std::cout << ' ' << partition;
    }
  }
  std::cout << std::endl;
  while (!stop.stop_requested() && !view.stop_token.stop_requested()) {
    // A real worker handles requests here. It sends view.number along with its writes to a database, which rejects
    // lower numbers than it has seen, because views do not reach all workers at the same moment.
    std::this_thread::sleep_for(50ms);
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "usage: worker ENDPOINTS ADDRESS\n";
    return 2;
  }
  const std::stop_token stop = stop_on_signals();
  const witan::Client client(argv[1]);
  const witan::Group group(client, "/workers", {.address = argv[2], .ttl = 3s});
  auto view = group.next({}, stop);
  for (; view; view = group.next(*view, stop)) serve(*view, stop);
  if (stop.stop_requested()) return 0;
  std::cerr << view.error().message << '\n';
  return 1;
}
