// TestClient: a client of an API loop that records its deliveries. For unit tests of the state machine's parts.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "core/node/api/local_client.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::node::testing {

// Requests of this client get no answer.
class TestClient final : public ChangeListener, private RequestPort {
 public:
  TestClient(ClientId id, env::testing::TestLoop& loop) : client_(id, loop, idle_, *this, 0, MemberId(1), 1 << 20) {
    client_.listen(*this);
  }

  ClientAddress address() { return client_.address(); }
  // One line for each delivery since the last call: "changes 2", "gap 3-5", "view", "session 7", "stop", and what the
  // test has added.
  std::vector<std::string> take() { return std::exchange(log_, {}); }
  void add(std::string line) { log_.push_back(std::move(line)); }

  void on_changes(std::span<const store::ChangeBatchPtr> batches) override {
    for (const store::ChangeBatchPtr& batch : batches) add(fmt::format("changes {}", batch->revision));
  }
  void on_gap(store::Revision from, store::Revision to) override { add(fmt::format("gap {}-{}", from, to)); }
  void on_view(const View& /*view*/) override { add("view"); }
  void on_session(const SessionNews& news) override { add(fmt::format("session {}", news.id)); }
  void on_stop() override { add("stop"); }

 private:
  void submit(ClientId /*client*/, Instant /*sent*/, std::vector<Submission> /*submissions*/) override {}

  env::testing::TestLoop idle_;
  LocalClient client_;
  std::vector<std::string> log_;
};

}  // namespace witan::node::testing
