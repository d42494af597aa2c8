// Sends hostile bytes to the port of a member and to a caller, and hostile keys to a table. Checks that the member
// still answers, that each call gets one outcome, and that the events of a table agree with a listing of its keys.
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/base/chain.h"
#include "foundation/base/check.h"
#include "foundation/base/fuzz_input.h"
#include "foundation/env/testing/test_loop.h"
#include "foundation/env/testing/test_network.h"
#include "foundation/wire/grpc_client.h"
#include "recipes/messaging/caller.h"
#include "recipes/messaging/directory.h"
#include "recipes/messaging/member_table.h"
#include "recipes/messaging/server.h"

namespace witan::messaging {
namespace {

// Writes its bytes to a connection, and ignores the answer.
class Talker final : public env::ConnectionHandler {
 public:
  explicit Talker(std::string bytes) : bytes_(std::move(bytes)) {}
  void talk(std::unique_ptr<env::Connection> connection) {
    connection->start(*this);
    Chain chain;
    chain.append(bytes_);
    connection->write(std::move(chain));
    connections_.push_back(std::move(connection));
  }

 private:
  void on_bytes(std::string_view) override {}
  void on_closed(std::string_view) override {}

  const std::string bytes_;
  std::vector<std::unique_ptr<env::Connection>> connections_;
};

// One port, and a caller that takes the port for the member "a".
struct Wires {
  explicit Wires(Function<void(std::unique_ptr<env::Connection>)> on_accept) {
    std::vector<env::AcceptTarget> targets;
    targets.push_back({&loop, std::move(on_accept)});
    listener = network.listen(address, std::move(targets)).value();
    caller.apply({{.kind = Event::Kind::View, .revision = 1, .members = {{"a", 1, address.text(), ""}}}});
  }
  Result<std::string> call() {
    std::optional<Result<std::string>> result;
    caller.call({.name = "a", .method = "m", .deadline = loop.now() + seconds(1)}, [&](Answer answer) {
      CHECK(!result);
      result = std::move(answer.outcome.result);
    });
    loop.run_for(seconds(2));
    CHECK(result.has_value() && caller.idle());
    return *result;
  }

  const env::Address address{env::testing::TestNetwork::kHost, 1};
  env::testing::TestLoop loop;
  env::testing::TestNetwork network{loop, 1};
  std::unique_ptr<env::Listener> listener;
  Caller caller{loop, network, {.group = "g", .id = ""}, Rng(1)};
};

void talk_to_member(std::string bytes) {
  Server* serving = nullptr;
  Wires wires([&](std::unique_ptr<env::Connection> connection) { serving->accept(std::move(connection)); });
  const auto on_call = [&](const Server::Incoming& call) {
    wires.loop.post([&, id = call.id] { serving->answer(id, {Fate::Ran, "reply"}); });
    return Task();
  };
  Server server(wires.loop, {.group = "g", .id = "a"},
                {.queue_of = [](std::string_view) { return std::optional<size_t>(0); }, .on_call = on_call});
  serving = &server;
  server.open();
  Talker talker(std::move(bytes));
  wires.network.connect(wires.loop, wires.address, seconds(1),
                        [&](Result<std::unique_ptr<env::Connection>> made) { talker.talk(*std::move(made)); });
  CHECK(wires.call() == "reply");
}

void talk_to_caller(std::string_view bytes) {
  // The frames that let a link send its call: SETTINGS, and the acknowledgement of a ping.
  constexpr std::string_view kHandshake("\0\0\0\4\0\0\0\0\0\0\0\10\6\1\0\0\0\0\0\0\0\0\0\0\0\0", 26);
  Talker* talking = nullptr;
  Wires wires([&](std::unique_ptr<env::Connection> connection) {
    Chain handshake;
    handshake.append(kHandshake);
    connection->write(std::move(handshake));
    wires.loop.call_at(wires.loop.now() + milliseconds(10),
                       [&, connection = std::move(connection)]() mutable { talking->talk(std::move(connection)); });
  });
  Talker talker{std::string(bytes)};
  talking = &talker;
  (void)wires.call();
}

void change_keys(FuzzInput input) {
  constexpr std::array kFolders = {"g/", "g.~v1/id/", "g.~v1/from/", "g.~v1/"};
  MemberTable table{Keys("g")};
  Directory directory{Rng(1)};
  std::map<std::string, client::KeyValue> keys;
  for (Revision revision = 2; !input.empty(); ++revision) {
    std::vector<client::Event> changes(1 + input.byte() % 3);
    for (client::Event& change : changes) {
      const uint8_t choice = input.byte();
      const std::string key = kFolders[choice % 4] + std::string(input.bytes(choice / 4 % 4));
      const Revision created = keys.contains(key) ? keys[key].create_revision : revision;
      change.kv = {key, created, revision, 1, std::string(input.bytes(input.byte() % 32)), choice / 16 % 4};
      change.type = choice >= 192 ? client::EventType::Delete : client::EventType::Put;
      choice >= 192 ? void(keys.erase(key)) : void(keys[key] = change.kv);
    }
    for (const Event& event : table.apply(changes)) directory.apply(event);
  }
  std::vector<client::KeyValue> listing;
  listing.reserve(keys.size());
  for (const auto& [key, kv] : keys) listing.push_back(kv);
  CHECK(table.reset(listing) == directory.members());
}

void run(uint8_t choice, std::string_view input) {
  switch (choice % 4) {
    case 0: return talk_to_member(std::string(input));
    case 1: {
      wire::GrpcClientConnection grpc;
      grpc.call(kCallPath, input);
      return talk_to_member(grpc.take_output());
    }
    case 2: return talk_to_caller(input);
    default: return change_keys(FuzzInput(input));
  }
}

}  // namespace
}  // namespace witan::messaging

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size > 0) witan::messaging::run(data[0], {reinterpret_cast<const char*>(data) + 1, size - 1});
  return 0;
}
