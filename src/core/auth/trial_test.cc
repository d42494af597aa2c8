#include "core/auth/trial.h"

#include <gtest/gtest.h>

#include <string>

namespace witan::auth {
namespace {

TEST(TrialLog, ConnectionsOfOneHostShareARow) {
  TrialLog log;
  log.add({"etcd", "user:7:app", "[::1]:4001"}, {"write key", "/a"}, WallTime{5});
  log.add({"etcd", "user:0:app", "::1"}, {"write key", "/a"}, WallTime{9});
  log.add({"etcd", "", "10.0.0.1:4001"}, {"write key", "/a"}, WallTime{9});
  const TrialReport report = decode_trial_report(encode(log.report())).value_or(TrialReport());
  ASSERT_EQ(report.rows.size(), 2);
  EXPECT_EQ(report.rows[0].host, "10.0.0.1");
  EXPECT_EQ(report.rows[1].caller, "user app");
  EXPECT_EQ(report.rows[1].count, 2);
  EXPECT_EQ(report.rows[1].last_ms, 9);
}

TEST(TrialLog, ManyTargetsOfOneCallerBecomeTheirCommonPrefix) {
  TrialLog log;
  for (int i = 0; i < 1000; ++i) log.add({"etcd", "", "h"}, {"write key", "/app/" + std::to_string(i)}, {});
  const TrialReport report = log.report();
  ASSERT_EQ(report.rows.size(), TrialLog::kMaxTargets + 1);
  EXPECT_EQ(report.rows.back().target, "/app/*");
  EXPECT_EQ(report.rows.back().count, 1000 - TrialLog::kMaxTargets);
}

TEST(TrialLog, FullLogIsBoundedAndCountsWhatItDrops) {
  TrialLog log;
  const std::string text(1000, 'x');
  for (size_t i = 0; i < TrialLog::kMaxRows + 3; ++i) {
    log.add({"zookeeper", "user:0:" + text, std::to_string(i) + text}, {"write intention", text}, {});
  }
  TrialLog sum;
  sum.add(log.report());
  sum.add(log.report());
  EXPECT_EQ(sum.report().dropped, 6);
  EXPECT_EQ(sum.report().rows.front().count, 2);
  EXPECT_LT(encode(sum.report()).size(), size_t{4} << 20);
}

TEST(MissingRight, NamesAKeyAPrefixOrARange) {
  EXPECT_EQ(describe_names({"a", std::string_view("a\0", 2)}), "a");
  EXPECT_EQ(describe_names({"a/", "a0"}), "a/*");
  EXPECT_EQ(describe_names({"a", "c"}), "a .. c");
  EXPECT_EQ(describe_names({"a", ""}), "a .. the last key");
  EXPECT_EQ(missing_right(Need{Resource::Entry, Verb::List, "", true}), (MissingRight{"list kv", "*"}));
}

}  // namespace
}  // namespace witan::auth
