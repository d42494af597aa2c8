#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "core/store/feature_level.h"
#include "core/store/snapshot.h"
#include "core/store/store.h"
#include "foundation/base/rng.h"

namespace witan::store::prefix_quotas_test {

using Keys = std::map<std::string, size_t>;  // the sizes of the values

struct QuotaStore {
  explicit QuotaStore(uint32_t level = kFeatureOfQuotas) {
    store->apply(1, {.header = {.feature_level = level}, .body = Nothing{}}, false);
  }
  Reason apply(Body body) const {
    return store->apply(store->applied_index() + 1, {.body = std::move(body)}, true).reply.failure.reason;
  }
  void reload() {
    std::string bytes;
    SnapshotEncoder encoder(*store);
    for (bool more = true; more;) more = encoder.next(4096, bytes);
    SnapshotDecoder decoder;
    ASSERT_TRUE(decoder.feed(bytes));
    store = decoder.finish().value();
  }

  std::unique_ptr<Store> store = std::make_unique<Store>();
};

PrefixQuota usage_of(const Keys& keys, const std::string& prefix) {
  PrefixQuota usage;
  for (const auto& [key, size] : keys) {
    if (!key.starts_with(prefix)) continue;
    usage.bytes += static_cast<int64_t>(key.size() + size);
    ++usage.keys;
  }
  return usage;
}

bool is_exceeded(const PrefixQuota& quota, const Keys& keys) {
  const PrefixQuota usage = usage_of(keys, quota.prefix);
  return (quota.max_bytes >= 0 && usage.bytes > std::max(quota.bytes, quota.max_bytes)) ||
         (quota.max_keys >= 0 && usage.keys > std::max(quota.keys, quota.max_keys));
}

std::string_view draw_name(Rng& rng) {
  constexpr std::array kNames = {"a", "aa", "aaa", "aab", "ab", "aba", "abb", "b", "ba", "bab", "c"};
  return kNames[rng.below(kNames.size())];
}

// Also applies the transaction to `keys`.
Txn draw_txn(Rng& rng, Keys& keys) {
  Txn txn;
  for (int64_t left = rng.between(1, 5); left > 0; --left) {
    if (rng.chance(3, 4)) {
      const Put put{.key = draw_name(rng), .value = std::string_view("123456789").substr(rng.below(10))};
      keys[std::string(put.key)] = put.value.size();
      txn.success.push_back({put});
      continue;
    }
    const bool single = rng.chance(1, 2);
    const KeyRangeView range{draw_name(rng), single ? "" : draw_name(rng), single};
    std::erase_if(keys, [&](const auto& entry) { return range.contains(entry.first); });
    txn.success.push_back({DeleteRange{range}});
  }
  return txn;
}

TEST(PrefixQuotas, VerdictsAndUsageMatchARecount) {
  Rng rng(1);
  QuotaStore state;
  Keys keys;
  int refused = 0;
  for (int step = 0; step < 3000; ++step) {
    if (rng.chance(1, 10)) state.apply(QuotaChange{draw_name(rng), rng.between(-1, 40), rng.between(-1, 5)});
    if (rng.chance(1, 10)) state.apply(QuotaChange{draw_name(rng)});
    if (rng.chance(1, 200)) state.reload();
    Keys after = keys;
    const Txn txn = draw_txn(rng, after);
    const bool is_full =
        std::ranges::any_of(state.store->quotas(), [&](const auto& quota) { return is_exceeded(quota, after); });
    ASSERT_EQ(state.apply(txn), is_full ? Reason::PrefixIsFull : Reason::None) << step;
    refused += is_full ? 1 : 0;
    if (!is_full) keys = after;
    for (const PrefixQuota& quota : state.store->quotas()) {
      const PrefixQuota usage = usage_of(keys, quota.prefix);
      ASSERT_EQ(std::pair(quota.bytes, quota.keys), std::pair(usage.bytes, usage.keys)) << step;
    }
  }
  EXPECT_GT(refused, 100);
}

TEST(PrefixQuotas, TheReserveIsBoundedAndTheRegistryIsExempt) {
  const QuotaStore state;
  state.apply(QuotaChange{.prefix = "/", .max_keys = 0});
  EXPECT_EQ(state.apply(Put{.key = "/a"}), Reason::PrefixIsFull);
  EXPECT_EQ(state.apply(Put{.key = "/witan/checks/a"}), Reason::None);
  for (int i = 0; i < 100; ++i) {
    const std::string key = fmt::format("/{}", i);
    state.apply(Txn{.success = {{Put{.key = key}}}, .despite_quota = true});
  }
  EXPECT_EQ(state.store->quotas().at(0).keys, 64);
}

TEST(PrefixQuotas, AnEarlierLevelHasNone) {
  EXPECT_EQ(QuotaStore(kFeatureOfQuotas - 1).apply(QuotaChange{.prefix = "/", .max_keys = 1}), Reason::BadArguments);
}

}  // namespace witan::store::prefix_quotas_test
