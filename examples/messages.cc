// A word count that is spread over a group. Each word is counted by one member, which its key selects.
//
//   messages ENDPOINTS --id ID     runs a member until SIGINT or SIGTERM
//   messages ENDPOINTS WORD...     counts the words, and prints the number of words that each member has
//   messages ENDPOINTS --reset     makes all members forget their words
#include <witan/messenger.h>

#include <condition_variable>
#include <iostream>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "stop_on_signals.h"

using namespace std::chrono_literals;

struct Counts {
  std::mutex mutex;  // handlers run on several threads
  std::map<std::string, int> of;
};

int serve(const witan::Messenger& node, const std::stop_token& stop) {
  const auto counts = std::make_shared<Counts>();
  node.handle("count", [counts](const witan::Request& request) {
    const std::lock_guard lock(counts->mutex);
    return std::to_string(++counts->of[request.body]);
  });
  node.handle("words", [counts](const witan::Request&) {
    const std::lock_guard lock(counts->mutex);
    return std::to_string(counts->of.size());
  });
  const witan::Watch events = node.subscribe([counts](const witan::Result<witan::GroupEvent>& event) {
    if (!event || (event->topic != "reset" && event->kind != witan::GroupEvent::Kind::Gap)) return;
    const std::lock_guard lock(counts->mutex);
    counts->of.clear();  // also after a gap, which may hide a reset
    std::cout << "reset" << std::endl;
  });
  if (const auto self = node.start(stop); !self) return std::cerr << self.error().message << "\n", 1;
  std::cout << "joined" << std::endl;
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait(lock, stop, [] { return false; });
  return node.leave(10s) ? 0 : 1;
}

int main(int argc, char** argv) {
  if (argc < 3) return std::cerr << "usage: messages ENDPOINTS (--id ID | --reset | WORD...)\n", 2;
  const bool member = argc == 4 && argv[2] == std::string("--id");
  const witan::Client client(argv[1]);
  const witan::Messenger node(witan::Session(client), "/groups/words", {.id = member ? argv[3] : ""});
  if (member) return serve(node, stop_on_signals());
  if (argv[2] == std::string("--reset")) return node.broadcast("reset", "") ? 0 : 1;
  for (int i = 2; i < argc; ++i) {
    const auto count = node.call(witan::To::key(argv[i]), "count", argv[i], 5s);
    std::cout << argv[i] << ": " << (count ? count->body + " at " + count->member : count.error().message) << "\n";
  }
  const auto all = node.gather("words", "", 5s, witan::Need::All);
  if (!all) return std::cerr << all.error().message << "\n", 1;
  for (const witan::Reply& reply : all->replies) std::cout << reply.member << " has " << reply.body << "\n";
}
