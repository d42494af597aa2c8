// Uses one recipe as its input says, and prints each result as a line. For tests/library/test_synchronization.py.
//
//   synchronizer NAME [--endpoints ENDPOINTS]
//
// A Holding prints "stopped" when its stop token is asked to stop, unless a command released the Holding.
#include <witan/barrier.h>
#include <witan/context.h>
#include <witan/semaphore.h>
#include <witan/shared_mutex.h>

#include <chrono>
#include <functional>
#include <iostream>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

using namespace std::chrono_literals;

namespace {

constexpr auto kPatience = 60s;

void say(const std::string& line) { std::cout << line + "\n" << std::flush; }

template <class T>
void report(const witan::Result<T>& result) {
  if (result) return say("ok");
  const witan::Error& error = result.error();
  say(witan::is_lost(error) ? "lost" : std::string(witan::code_name(error.code)) + ": " + error.message);
}

struct Holder {
  template <class Held>
  std::shared_ptr<Held> take(witan::Result<Held> result) {
    report(result);
    if (!result) return nullptr;
    auto taken = std::make_shared<Held>(*std::move(result));
    on_stop.emplace(taken->stop_token(), [] { say("stopped"); });
    holding = taken;
    return taken;
  }

  std::shared_ptr<witan::Holding> holding;
  std::optional<std::stop_callback<std::function<void()>>> on_stop;
};

}  // namespace

int main(int argc, char** argv) {
  const witan::Client client = argc > 2 ? witan::Client(argv[argc - 1]) : witan::connect_with_context().value();
  const witan::Session session(client, 3s);
  const std::string name = argv[1];
  Holder holder;
  std::shared_ptr<witan::Round> round;
  size_t number = 0;
  for (std::string word; std::cin >> word;) {
    if (word == "acquire" || word == "enter") std::cin >> number;
    if (word == "leave" || word == "release") holder.on_stop.reset();

    if (word == "lock") holder.take(witan::SharedMutex(session, name).lock(kPatience));
    if (word == "share") holder.take(witan::SharedMutex(session, name).lock_shared(kPatience));
    if (word == "acquire") holder.take(witan::Semaphore(session, name, number).acquire(kPatience));
    if (word == "close") holder.take(witan::Barrier(session, name).close(kPatience));
    if (word == "wait") report(witan::Barrier(session, name).wait(kPatience));
    if (word == "enter") {
      if (auto entered = holder.take(witan::DoubleBarrier(session, name, number).enter(kPatience))) round = entered;
    }
    if (word == "leave") report(round->leave(kPatience));
    if (word == "call-back") {
      witan::SharedMutex(session, name).lock(kPatience, report<witan::Lock>);
      witan::Barrier(session, name + "-gate").wait(kPatience, report<void>);
    }
    if (word == "write") report(holder.holding->transaction().put(name + "-data", "1").commit());
    if (word == "release") {
      holder.holding->release();
      say("ok");
    }
  }
}
