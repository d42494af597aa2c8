// Subscribers with many clients, each on a loop of its own that runs only when the test says so.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "core/node/api/local_client.h"
#include "core/node/change_listener.h"
#include "core/node/ports/change_page.h"
#include "core/node/ports/client_port.h"
#include "core/node/state/subscribers.h"
#include "core/store/types.h"
#include "foundation/base/blob.h"
#include "foundation/base/function.h"
#include "foundation/base/member_id.h"
#include "foundation/base/rng.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::node::subscribers_model_test {
namespace {

struct ManualLoop final : env::Loop {
  Instant now() const override { return {}; }
  WallTime wall() const override { return {}; }
  void post(Task task) override {
    is_woken = true;
    post_quietly(std::move(task));
  }
  void post_quietly(Task task) override { inbox.push_back(std::move(task)); }
  env::TimerId call_at(Instant /*when*/, Task /*task*/) override { return 0; }
  void cancel(env::TimerId /*id*/) override {}

  void step() {
    if (inbox.empty()) return;
    Task task = std::move(inbox.front());
    inbox.pop_front();
    task();
  }
  void run() {
    while (!inbox.empty()) step();
    is_woken = false;
  }

  std::deque<Task> inbox;
  bool is_woken = false;
};

// Checks that revisions are contiguous, and that no watched change is called unwatched.
struct CheckedClient final : ChangeListener, RequestPort {
  explicit CheckedClient(ClientId id) : client(id, loop, unused, *this, 0, MemberId(1), 0) { client.listen(*this); }

  void on_changes(std::span<const store::ChangeBatchPtr> batches) override {
    searched += batches.size();
    advance(batches);
  }
  void on_unwatched_changes(std::span<const store::ChangeBatchPtr> batches) override {
    for (const auto& batch : batches) EXPECT_FALSE(watches(*batch)) << batch->revision.value;
    advance(batches);
  }
  void on_gap(store::Revision from, store::Revision to) override {
    EXPECT_EQ(from.value, revision + 1);
    revision = to.value;
    ++gaps;
  }
  void on_view(const View& /*view*/) override {}
  void on_stop() override {}
  void submit(ClientId /*client*/, Instant /*sent*/, std::vector<Submission> /*submissions*/) override {}

  void advance(std::span<const store::ChangeBatchPtr> batches) {
    for (const auto& batch : batches) {
      ++revision;
      EXPECT_EQ(batch->revision.value, revision);
    }
  }
  bool watches(const store::ChangeBatch& batch) const {
    return std::ranges::count(keys, batch.changes.front().key.view()) > 0;
  }

  ManualLoop loop;
  ManualLoop unused;
  LocalClient client;
  std::vector<std::string> keys;
  int64_t revision = 0;
  size_t searched = 0;
  size_t gaps = 0;
};

// At first, each client watches the key with its number.
struct World {
  World(ClientId count, size_t max_backlog_bytes) : subscribers(state, max_backlog_bytes) {
    for (ClientId id = 0; id < count; ++id) {
      subscribers.add(clients.emplace_back(id).client.address());
      subscribers.attach(id, {});
      watch_only(id, std::to_string(id));
    }
    settle();
  }
  void watch_only(ClientId id, const std::string& key) {
    clients[id].keys = {key};
    clients[id].client.wake_for({store::KeyRange::single(key)});
    state.post([this, id, key] { subscribers.wake_for(id, {store::KeyRange::single(key)}); });
  }
  void watch_also(ClientId id, const std::string& key) {
    clients[id].keys.push_back(key);
    clients[id].client.wake_also_for(store::KeyRange::single(key));
    state.post([this, id, key] { subscribers.wake_also_for(id, store::KeyRange::single(key)); });
  }
  void change(const std::string& key) {
    const auto batch = std::make_shared<store::ChangeBatch>();
    batch->revision = store::Revision(revision() + 1);
    batch->changes.push_back({Blob(key), {}, {}});
    history.push_back(batch);
    subscribers.deliver_changes(batch);
  }
  // The reply must arrive exactly at the present revision (core F1).
  void reply(ClientId id) {
    subscribers.deliver(id, Task([this, id, place = revision()] { EXPECT_EQ(clients[id].revision, place); }));
  }
  // Runs the loops that were woken. No other loop may lack a watched change.
  void settle() {
    subscribers.report_gaps();
    subscribers.flush();
    state.run();
    for (CheckedClient& one : clients) {
      if (one.loop.is_woken) one.loop.run();
      for (const auto& batch : std::span(history).subspan(static_cast<size_t>(one.revision))) {
        EXPECT_FALSE(one.watches(*batch)) << batch->revision.value;
      }
    }
  }
  int64_t revision() const { return static_cast<int64_t>(history.size()); }

  env::testing::TestLoop state;
  std::deque<CheckedClient> clients;
  std::vector<store::ChangeBatchPtr> history;
  Subscribers subscribers;
};

void take_random_step(World& world, Rng& rng) {
  const auto id = static_cast<ClientId>(rng.below(world.clients.size()));
  const std::string key = std::to_string(rng.below(12));
  switch (rng.below(14)) {
    case 0: return world.watch_only(id, key);
    case 1: return world.watch_also(id, key);
    case 2: return world.reply(id);
    case 3: return world.state.run();
    case 4: return world.clients[id].loop.step();
    case 5:
    case 6: return world.clients[id].loop.run();
    case 7:
    case 8:
    case 9: return world.subscribers.flush();
    default: return world.change(key);
  }
}

TEST(SubscribersModel, EveryLoopSeesOneSequenceWheneverItWakes) {  // core F1, F4, F6
  size_t gaps = 0;
  for (uint64_t seed = 0; seed < 60 && !HasFailure(); ++seed) {
    Rng rng(seed);
    World world(seed % 10 == 0 ? 70 : 3, size_t{1000} << rng.below(10));
    for (int round = 0; round < 100; ++round) {
      for (uint64_t steps = rng.below(40); steps > 0; --steps) take_random_step(world, rng);
      world.settle();
      CheckedClient& one = world.clients[rng.below(world.clients.size())];
      one.loop.run();  // as for a request of its own
      EXPECT_EQ(one.client.revision().value, world.revision()) << "seed " << seed;
    }
    gaps += world.clients.front().gaps;
  }
  EXPECT_GT(gaps, 0U);
}

TEST(SubscribersModel, UnwatchedChangesCostALoopOneQuietTaskForAWholePage) {  // core F6
  World world(128, size_t{64} << 20);
  for (size_t n = 1; n < ChangePage::kBatches; ++n) {
    world.change("0");
    world.subscribers.flush();
    world.clients.front().loop.run();
  }
  for (ClientId id = 1; id < world.clients.size(); ++id) {
    EXPECT_FALSE(world.clients[id].loop.is_woken);
    EXPECT_EQ(world.clients[id].loop.inbox.size(), 1U);
  }
  world.change("0");
  world.settle();
  EXPECT_EQ(world.clients.front().searched, ChangePage::kBatches);
  EXPECT_EQ(world.clients.back().searched, 0U);
  EXPECT_EQ(world.clients.back().revision, world.revision());
  EXPECT_EQ(world.history.front().use_count(), 1) << "the page is released";
}

TEST(SubscribersModel, LoopThatHangsHoldsABoundedNumberOfBatches) {  // core F4
  World world(2, 100'000);
  for (int n = 0; n < 1000; ++n) {
    world.change(std::string(1000, 'k'));
    world.subscribers.flush();
    world.clients.front().loop.run();
  }
  EXPECT_LT(std::ranges::count_if(world.history, [](const auto& batch) { return batch.use_count() > 1; }), 130);
  world.settle();
  EXPECT_EQ(world.clients.front().gaps, 0U);
  EXPECT_EQ(world.clients.back().gaps, 1U);
}

}  // namespace
}  // namespace witan::node::subscribers_model_test
