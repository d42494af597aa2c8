// views ENDPOINT watch PREFIX REVISION   prints the first changes of a watch, or the error
// views ENDPOINT own                     puts a key, waits for a line of input, and watches from the revision of the
// put views ENDPOINT now                     prints how many of its writes were seen by watches that began just before
// views ENDPOINT replace                 replaces an instance, ends the old registration, and prints the instances
#include <witan/witan.h>

#include <chrono>
#include <future>
#include <iostream>
#include <memory>
#include <optional>
#include <string>
#include <utility>

using namespace std::chrono_literals;

namespace {

// Calls `write` after the start of a watch, and returns the first changes.
template <class Write>
std::string first_changes(const witan::Client& client, const std::string& prefix, witan::Revision start, Write write) {
  auto first = std::make_shared<std::promise<std::string>>();
  std::future<std::string> result = first->get_future();
  auto on_changes = [first](const witan::Result<witan::Changes>& news) mutable {
    if (first == nullptr || (news && news->changes.empty())) return;
    std::string text = news ? "" : news.error().message;
    for (const witan::Change& change : news.value_or(witan::Changes()).changes) {
      text += change.entry.key + (change.deleted ? " deleted;" : " put;");
    }
    std::exchange(first, nullptr)->set_value(text);
  };
  const witan::Watch watch = client.watch(prefix, std::move(on_changes), start);
  write();
  return result.wait_for(20s) == std::future_status::ready ? result.get() : "nothing";
}

int count_own_writes(const witan::Client& client) {
  int seen = 0;
  const auto expect = [&](const std::string& changes, auto write) {
    if (first_changes(client, "/now", 0, write) == changes) ++seen;
  };
  for (int i = 0; i < 20; ++i) {
    expect("/now put;", [&] { client.put("/now", "1").value(); });
    expect("/now put;", [&] { client.transaction().put("/now", "2").commit().value(); });
    expect("/now deleted;", [&] { client.erase("/now").value(); });
  }
  return seen;
}

void replace(const witan::Client& client) {
  const auto instance = [](const char* tag) {
    return witan::Instance{.address = "10.0.0.5", .port = 80, .tags = {tag}};
  };
  const witan::Session first(client, 60s);
  std::optional<witan::Registration> old(std::in_place, first, "web", instance("old"));
  old->confirm().value();
  const witan::Registration successor(witan::Session(client, 60s), "web", instance("new"));
  successor.confirm().value();
  old->set_health(witan::Health::Critical, "shutting down");
  std::cout << old->confirm().error().message << '\n';
  old.reset();
  const witan::Service web(witan::Registry(client), "web");
  web.next({}, 20s).value();
  std::cout << web.pick().value().tags.at(0) << '\n';
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 3) return 2;
  const witan::Client client(argv[1], {.timeout = 20s});
  const std::string mode = argv[2];
  if (mode == "watch" && argc == 5) std::cout << first_changes(client, argv[3], std::stoll(argv[4]), [] {}) << '\n';
  if (mode == "now") std::cout << count_own_writes(client) << '\n';
  if (mode == "replace") replace(client);
  if (mode == "own") {
    const witan::Revision revision = client.put("/own", "1").value();
    std::cout << revision << '\n' << std::flush;
    std::cin.get();
    std::cout << first_changes(client, "/own", revision, [] {}) << '\n';
  }
}
