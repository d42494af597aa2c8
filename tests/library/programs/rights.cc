// rights ENDPOINTS USER:PASSWORD RECIPE NAME [ARGUMENT]   uses one recipe, and prints "done" or the error
//   register NAME NODE   keeps the instance until the input ends, and makes it critical after a line of input
//   discover NAME OTHER  follows both services. Prints the state of the service that each line of input names
#include <witan/barrier.h>
#include <witan/semaphore.h>
#include <witan/shared_mutex.h>
#include <witan/witan.h>

#include <chrono>
#include <iostream>
#include <string>

namespace {

constexpr std::chrono::seconds kPatience(30);

bool print(const auto& result) {
  std::cout << (result ? "done" : result.error().message) << '\n' << std::flush;
  return static_cast<bool>(result);
}

void keep_registered(const witan::Session& session, const std::string& name, const witan::Instance& instance) {
  const witan::Registration self(session, name, instance);
  for (std::string line; print(self.confirm()) && std::getline(std::cin, line);) {
    self.set_health(witan::Health::Critical);
  }
}

std::string state_of(const witan::Service& service) {
  // Only the wait for a newer view shows a refusal.
  const auto next = service.next(service.view(), std::chrono::milliseconds(1));
  if (!next && next.error().code != witan::Code::Timeout) return next.error().message;
  std::string state = "instances:";
  for (const witan::Instance& one : service.view().instances) {
    state += " " + one.node + (one.health == witan::Health::Critical ? " critical" : "");
  }
  return state;
}

void discover(const witan::Client& client, const std::string& name, const std::string& other) {
  const witan::Registry registry(client);
  const witan::Service first(registry, name);
  const witan::Service second(registry, other);
  for (std::string line; std::getline(std::cin, line);) {
    std::cout << state_of(line == name ? first : second) << '\n' << std::flush;
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 5) return 2;
  const witan::Client client(argv[1], {.timeout = kPatience, .user = argv[2]});
  const std::string recipe = argv[3];
  const std::string name = argv[4];
  const std::string argument = argc > 5 ? argv[5] : "";
  const witan::Session session(client, std::chrono::minutes(5));
  if (recipe == "register") keep_registered(session, name, {.address = "127.0.0.1", .port = 80, .node = argument});
  if (recipe == "discover") discover(client, name, argument);
  if (recipe == "counter") print(witan::Counter(session, name).add(1));
  if (recipe == "cache") print(witan::Cache(client, name + "/").wait_for(0, kPatience));
  if (recipe == "lock") print(witan::SharedMutex(session, name).lock_shared(kPatience));
  if (recipe == "semaphore") print(witan::Semaphore(session, name, 2).acquire(kPatience));
  if (recipe == "barrier") {
    auto round = witan::DoubleBarrier(session, name, 1).enter(kPatience);
    round ? print(round->leave(kPatience)) : print(round);
  }
  if (recipe == "group") {
    const witan::Group group(client, name, {.address = "here"});
    auto view = group.next({}, kPatience);
    while (view && !view->self) view = group.next(*view, kPatience);
    print(view);
  }
}
