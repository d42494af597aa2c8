// A sharded service of counters. The primary of a partition counts in memory, and stores each count under its fence.
//
//   shards ENDPOINTS --id ID     runs a participant until SIGINT or SIGTERM
//   shards ENDPOINTS             adds 1 to the counter of each line of the standard input, and prints the count
#include <witan/participant.h>
#include <witan/router.h>

#include <array>
#include <iostream>
#include <map>
#include <mutex>
#include <string>

#include "stop_on_signals.h"

using namespace std::chrono_literals;

constexpr int kPartitions = 24;
constexpr const char* kName = "/placement/counters";

struct Shard {
  std::mutex mutex;  // requests run on several threads, but never beside a transition of their partition
  std::map<std::string, long> counts;
};

witan::Result<> serve(const witan::Client& client, const witan::Session& session, const witan::Messenger& node,
                      const std::string& id) {
  const std::stop_token stop = stop_on_signals();
  const auto created = witan::Placement(client, kName).create({.partitions = kPartitions, .replicas = 2});
  if (!created && created.error().code != witan::Code::Exists) return created;

  std::array<Shard, kPartitions> shards;
  const witan::Participant me(session, kName, {.id = id});
  me.handle(node, "add", [&](const witan::PartitionRequest& request, witan::Role& role) -> witan::Result<std::string> {
    Shard& shard = shards[role.partition()];
    const std::string key = "/counters/" + request.keys[0];
    const std::lock_guard lock(shard.mutex);
    if (!shard.counts.contains(key)) {
      const auto stored = client.get(key);
      if (!stored && stored.error().code != witan::Code::NotFound) return stored.error();
      shard.counts[key] = stored ? std::stol(stored->value) : 0;
    }
    const std::string count = std::to_string(++shard.counts[key]);
    const auto written = role.transaction().put(key, count).commit();  // fails if another one is the primary by now
    if (!written) return shard.counts.erase(key), written.error();
    return count;
  });
  if (const auto joined = node.start(stop); !joined) return joined.error();
  const witan::Result<> ended = me.run(stop, [&](witan::Transition& t) -> witan::Result<> {
    if (t.from() == "primary" || t.from() == "error") shards[t.partition()].counts.clear();
    return {};
  });
  node.leave(witan::Wait::kForever);
  return ended;
}

int main(int argc, char** argv) {
  const bool serves = argc == 4 && argv[2] == std::string("--id");
  if (argc != 2 && !serves) return std::cerr << "usage: shards ENDPOINTS [--id ID]\n", 2;
  const witan::Client client(argv[1]);
  const witan::Session session(client);
  const witan::Messenger node(session, "/groups/counters", {.id = serves ? argv[3] : ""});
  if (serves) {
    const witan::Result<> ended = serve(client, session, node, argv[3]);
    return ended ? 0 : (std::cerr << ended.error().message << "\n", 1);
  }
  const witan::Router router(client, kName);
  for (std::string key; std::getline(std::cin, key);) {
    const auto reply = router.call(node, key, "add", "", 20s);
    std::cout << key << ": " << (reply ? reply->body + " at " + reply->member : reply.error().message) << std::endl;
  }
}
