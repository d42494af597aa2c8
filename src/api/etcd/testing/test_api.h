// TestTransport and TestApi: run the handlers of this module without HTTP/2 and record their answers, for tests and the
// fuzzer. core/node/testing/fake_client.h replaces the node.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/etcd/call.h"
#include "api/etcd/service.h"
#include "api/etcd/watch_hub.h"
#include "core/node/testing/fake_client.h"

namespace witan::api::etcd::testing {

using node::testing::FakeClient;
using node::testing::TestLoop;

// Messages and status that the client of one call has received.
struct TestCall {
  std::vector<std::string> messages;  // in order; take() removes them
  std::optional<Status> status;       // set when the call has ended
  size_t unread = 0;                  // bytes of `messages`
  bool paused = false;
};

// Replaces Connection and Server: creates handlers and records answers.
class TestTransport final : public Transport {
 public:
  TestTransport() = default;
  // Destroys every handler.
  void clear();

  // Passed to new handlers. Must be set before the first call.
  Service* service = nullptr;
  size_t low_water = 1024;

  CallKey open(std::string_view path);
  void message(CallKey call, std::string_view bytes);
  void half_close(CallKey call);
  void cancel(CallKey call);
  TestCall& at(CallKey call) { return calls_.at(call.stream.value).seen; }
  // Removes and returns the next message, as a client that reads it. Calls on_writable() when the unread bytes fall to
  // low_water.
  std::optional<std::string> take(CallKey call);

  void send(CallKey call, Chain&& message) override;
  void finish(CallKey call, const Status& status) override;
  void reply(CallKey call, Chain&& message) override;
  void reply(CallKey call, std::string_view message) override;
  void answer(CallKey call, const wire::PlainAnswer& answer) override;
  size_t pending(CallKey call) const override;
  void pause_reading(CallKey call, bool paused) override;
  StreamHandler* handler(CallKey call) override;

 private:
  struct Entry {
    TestCall seen;
    const Method* method = nullptr;
    std::unique_ptr<StreamHandler> handler;
  };
  void end(Entry& entry);

  std::map<int32_t, Entry> calls_;
  std::vector<std::unique_ptr<StreamHandler>> ended_;
  int32_t last_ = 0;
};

// The etcd API on a test loop with a fake node, without HTTP/2.
class TestApi final : private node::ChangeListener {
 public:
  explicit TestApi(const Options& options = {});
  ~TestApi() override;

  TestLoop loop;
  FakeClient client;
  TestTransport transport;
  Service service;

  // Runs a unary call until it has ended.
  TestCall call(std::string_view path, std::string_view message);
  // Apply one change to the store and run the loop.
  store::Revision put(std::string_view key, std::string_view value, int64_t lease = 0);
  store::Revision erase(std::string_view key);

 private:
  void on_changes(std::span<const store::ChangeBatchPtr> batches) override { service.watches().on_changes(batches); }
  void on_unwatched_changes(std::span<const store::ChangeBatchPtr> /*batches*/) override {}
  void on_gap(store::Revision from, store::Revision to) override { service.watches().on_gap(from, to); }
  void on_view(const node::View&) override {}
  void on_stop() override {}
};

}  // namespace witan::api::etcd::testing
