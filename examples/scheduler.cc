// Runs numbered jobs on one of several machines. Start this program on all of them:
//
//   scheduler 127.0.0.1:2379 machine-1
//
// When the machine that runs the jobs fails, another one continues after about three seconds. No job runs twice, also
// if the first machine was only paused and does not know that it was replaced.
#include <witan/witan.h>

#include <chrono>
#include <iostream>
#include <string>
#include <thread>

#include "stop_on_signals.h"

using namespace std::chrono_literals;

namespace {

const std::string kLastJob = "/scheduler/last-job";

// Returns when the leadership is lost, or when the cluster is not available.
void schedule(const witan::Client& client, const witan::Leadership& lead, const std::string& name) {
  const auto last = client.get(kLastJob);
  if (!last && last.error().code != witan::Code::NotFound) return;
  int job = last ? std::stoi(last->value) : 0;
  while (!lead.stop_token().stop_requested()) {
    // The transaction fails if another program leads. A job is recorded before it runs, so it runs once at most; a job
    // that must run at least once is recorded afterwards.
    if (!lead.transaction().put(kLastJob, std::to_string(++job)).commit()) return;
    std::cout << name << " runs job " << job << std::endl;
    std::this_thread::sleep_for(200ms);
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "usage: scheduler ENDPOINTS NAME\n";
    return 2;
  }
  const std::stop_token stop = stop_on_signals();
  const std::string name = argv[2];
  const witan::Client client(argv[1]);
  const witan::Session session(client, 3s);
  const witan::Election election(session, "/scheduler/leader");
  const auto ended = election.run(name, stop, [&](witan::Leadership& lead) { schedule(client, lead, name); });
  if (!ended) std::cerr << ended.error().message << '\n';
  return ended ? 0 : 1;
}
