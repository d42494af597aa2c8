// TestMember: the registry on a real store and virtual time, for tests and the fuzzer.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "api/consul/server.h"
#include "core/node/testing/fake_client.h"
#include "foundation/env/testing/fake_socket.h"

namespace witan::api::consul::testing {

// One request on a connection of its own. The client never takes the bytes of the answer from the server.
struct Exchange {
  unsigned status() const;  // 0: not answered yet
  int64_t index() const;
  std::string body() const;

  std::shared_ptr<env::testing::Wire> wire;
};

struct TestMember {
  explicit TestMember(Options options = {}, AccessOptions access = {})
      : server(loop, client, std::move(options), {.access = std::move(access)}) {}

  // `request` is the method and the target after /v1/: "GET kv/a".
  Exchange send(std::string_view request, std::string_view body = {});
  // The following functions also run the loop.
  Exchange call(std::string_view request, std::string_view body = {});
  // Writes of an etcd client.
  void put(std::string_view key, std::string_view value);
  void erase(std::string_view key);
  // Ends all leases, as the leader does after their TTL.
  void expire_leases();
  // Returns the id of a new session.
  std::string session(std::string_view json);

  std::string headers;  // of all later requests; lines, each with "\r\n"
  env::testing::TestLoop loop;
  node::testing::FakeClient client{loop};
  Server server;
};

}  // namespace witan::api::consul::testing
