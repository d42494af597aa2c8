// TestRegistry: a view and a committer on a real store and virtual time, for the tests of the modules below the APIs.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/node/testing/fake_client.h"
#include "core/store/feature_level.h"
#include "foundation/base/check.h"
#include "services/discovery/committer.h"

namespace witan::discovery::testing {

struct LogLines final : LogSink {
  bool enabled(LogLevel /*level*/) const override { return true; }
  void write(LogLevel /*level*/, std::string_view /*module*/, std::string_view message) override {
    lines.emplace_back(message);
  }
  std::vector<std::string> lines;
};

// The member is "n1", and leads. Each function runs the loop until it is idle, but lets no time pass. An observer that
// is added later needs `live.rescan()` to see the existing keys, and must live as long as the loop runs.
struct TestRegistry {
  explicit TestRegistry(Options with = {}) : options(std::move(with)) { loop.run(); }

  const View& view() const { return live.view(); }
  registry::CheckPtr check(std::string_view node, std::string_view id) const {
    return view().catalog().check(node, id);
  }

  Result<> commit(Plan plan) {
    std::optional<Result<>> outcome;
    committer.run(std::move(plan), [&outcome](Result<> result) { outcome = std::move(result); });
    loop.run();
    CHECK(outcome.has_value(), "the commit waits for a timer");
    return std::move(*outcome);
  }
  // The same for a plan that cannot fail.
  Result<> write(Function<void(Draft&)> plan) {
    return commit([&plan](Draft& draft) -> Result<> {
      plan(draft);
      return {};
    });
  }

  // ---- Commands of other clients and of the leader
  void apply(const store::Body& body) {
    CHECK(!client.apply(body).failure);
    loop.run();
  }
  void put(std::string_view key, std::string_view value) { apply(store::Put{.key = key, .value = value}); }
  void erase(std::string_view key) { apply(store::DeleteRange{{.begin = key, .single = true}}); }
  // Stores a node, an instance or a check.
  void put(const auto& record) { put(key_of(record), encode(record)); }
  // Ends the lease of a key, as the leader does after the TTL.
  void expire(std::string_view key) {
    const store::LeaseId id = cell_of(view().find(key)).lease;
    const std::optional<store::LeaseInfo> lease = client.store().lease(id);
    CHECK(lease.has_value(), "{} has no lease", key);
    apply(store::LeaseRevoke{id, lease->kind});
  }
  // Raises the alarm NOSPACE in a cluster of this feature level.
  void reach_quota(uint32_t level = store::kFeatureLevel) {
    client.store().assume_first_level(level);
    apply(store::AlarmChange{.member = client.member_id(), .kind = store::AlarmKind::NoSpace, .active = true});
  }

  const Options options;
  LogLines logged;
  const Logger log{&logged, "registry"};
  env::testing::TestLoop loop;
  node::testing::FakeClient client{loop};
  LiveView live{loop, client, options};
  Committer committer{loop, client, live, Rng(1), log};
};

}  // namespace witan::discovery::testing
