// The C++ form of mixed.py. Usage: mixed ENDPOINTS ID
#include <witan/participant.h>
#include <witan/witan.h>

#include <chrono>
#include <string>
#include <thread>

using namespace std::chrono_literals;

int main(int /*count*/, char** words) {
  const witan::Client client(words[1]);
  const std::string name = words[2];
  const witan::Session session(client, 3s);
  const auto count = [&](const witan::Holding& holding, const std::string& key) -> witan::Result<std::string> {
    const auto old = client.get(key);
    if (!old && old.error().code != witan::Code::NotFound) return old.error();
    const std::string number = std::to_string(old ? std::stoi(old->value) + 1 : 1);
    const auto written = holding.transaction().put(key, number).put("/seen" + key + '/' + name, "").commit();
    return written ? witan::Result<std::string>() : written.error();
  };

  const witan::Messenger node(session, "/group", {.id = name, .concurrency = 1});
  const witan::Participant me(session, "/placement", {.id = name});
  me.handle(node, "count", [&](const witan::PartitionRequest&, witan::Role& role) {
    return count(role, "/counts/" + std::to_string(role.partition()));
  });
  node.handle("name", [&](const witan::Request&) { return witan::Result<std::string>(name); });
  if (!node.start()) return 1;

  const auto complete = [&](witan::Task& task) {
    const auto done = task.completion().put("/receipts/" + task.id(), name).commit();
    return done ? witan::Result<std::string>() : done.error();
  };
  const std::jthread worker([&] { witan::TaskQueue(session, "/queue").work({}, complete, {.capacity = 4}).value(); });
  const std::jthread serving([&] { me.run({}, [](witan::Transition&) { return witan::Result<>(); }).value(); });
  while (true) {
    if (const auto lock = witan::Mutex(session, "/lock").lock(1h)) (void)count(*lock, "/counts/lock");
    std::this_thread::sleep_for(20ms);
  }
}
