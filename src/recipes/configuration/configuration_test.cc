// Followers and pushes against a model of etcd, on virtual time.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/testing/fake_etcd.h"
#include "foundation/env/testing/test_loop.h"
#include "recipes/configuration/follower.h"
#include "recipes/configuration/push.h"

namespace witan::configuration::protocol_test {

using client::Fault;
using Texts = std::vector<std::string>;

const Keys kKeys = *Keys::of("/c");

// A follower whose parser rejects bytes that contain its name, and hangs on bytes that start with "hang". On
// bytes that start with "heavy", the parser fails with a temporary error after `failure_time`, unless `recovered`.
struct Program {
  Program(env::testing::TestLoop& loop, client::FakeEtcd& etcd, const std::string& name, uint64_t token,
          FollowerOptions options = {})
      : client(loop, etcd, token), session(client.api, {}) {
    Follower::Handlers handlers;
    handlers.parse = [this, name](const Blob& bytes, Function<void(Result<Parsed>)> done) -> Result<> {
      parsed.emplace_back(bytes.view());
      if (bytes.view().starts_with("hang")) {
        hanging.push_back(std::move(done));
        return {};
      }
      if (bytes.view().starts_with("heavy") && !recovered) {
        client.loop.call_at(client.loop.now() + failure_time,
                            [done = std::move(done)]() mutable { done(Error{Code::Exhausted, "no memory"}); });
        return {};
      }
      const Result<Parsed> verdict = bytes.view().contains(name) ? Error{Code::Invalid, "my name"} : Result<Parsed>();
      client.loop.post([done = std::move(done), verdict]() mutable { done(verdict); });
      return {};
    };
    handlers.use = [this](const Version& version, bool) {
      if (used.empty() || used.back() != version.bytes.view()) used.emplace_back(version.bytes.view());
    };
    handlers.on_readiness = [this](const Result<>& now) {
      ready = now;
      missing = now ? "" : now.error().message;
      ++steps;
    };
    options.name = name;
    options.token = token;
    follower.emplace(session, kKeys, std::move(options), std::move(handlers));
  }

  client::TestClient client;
  client::Session session;
  Texts parsed;
  Texts used;
  bool recovered = false;
  Duration failure_time{};
  Result<> ready;
  std::string missing;
  size_t steps = 0;
  std::vector<Function<void(Result<Parsed>)>> hanging;
  std::optional<Follower> follower;
};

struct Pusher {
  Pusher(env::testing::TestLoop& loop, client::FakeEtcd& etcd, PushRequest request)
      : client(loop, etcd, 99),
        push(
            client.api, kKeys, std::move(request), [this](const Progress& now) { phase = now.phase; },
            [this](PushEnd result) { end = std::move(result); }) {}

  client::TestClient client;
  Phase phase = Phase::Waiting;
  std::optional<PushEnd> end;
  Push push;
};

class ConfigurationTest : public testing::Test {
 protected:
  Program& follow(const std::string& name, FollowerOptions options = {}) {
    programs_.emplace_back(loop_, etcd_, name, programs_.size() + 1, std::move(options));
    loop_.run_for(seconds(1));
    return programs_.back();
  }
  Pusher& begin(PushRequest request) { return pushers_.emplace_back(loop_, etcd_, std::move(request)); }
  void reach(Pusher& pusher, Phase phase) {
    ASSERT_TRUE(loop_.run_until([&] { return pusher.phase == phase; }));
  }
  // Returns "active", or the error.
  std::string outcome(Pusher& pusher) {
    if (!loop_.run_until([&] { return pusher.end.has_value(); }, seconds(300))) return "no end";
    loop_.run_for(seconds(1));
    return pusher.end->outcome ? "active" : pusher.end->outcome.error().message;
  }
  std::string push(std::string bytes) { return outcome(begin({.bytes = std::move(bytes)})); }
  Pusher& begin_canary() {
    EXPECT_EQ(push("old"), "active");
    Pusher& pusher = begin({.bytes = "new", .canary_percent = 50, .canary_time = seconds(2)});
    reach(pusher, Phase::Observing);
    return pusher;
  }
  static std::string report_key(const Program& program, uint64_t token) {
    return fmt::format("{}{:016x}-{:x}", kKeys.reports(), token, program.session.lease());
  }
  History history() { return *history_in(*etcd_.find(kKeys.history())); }

  env::testing::TestLoop loop_;
  client::FakeEtcd etcd_{loop_};
  std::deque<Program> programs_;
  std::deque<Pusher> pushers_;
};

TEST_F(ConfigurationTest, PushNamesAFollowerThatDiesAfterTheActivationButNoEarlyLeaver) {
  Program& crashing = follow("A");
  Program& leaving = follow("B");
  follow("C");
  Pusher& pusher = begin({.bytes = "fatal"});
  ASSERT_TRUE(loop_.run_until([&] {
    const client::KeyValue* const key = etcd_.find(kKeys.history());
    return key != nullptr && !history_in(*key)->versions.empty();
  }));
  crashing.client.pause(true);
  leaving.client.pause(true);
  etcd_.end_lease(leaving.session.lease());
  loop_.run_for(seconds(2));
  etcd_.end_lease(crashing.session.lease());
  EXPECT_EQ(outcome(pusher), "active");
  ASSERT_EQ(pusher.end->departed.size(), 1);
  EXPECT_EQ(pusher.end->departed.begin()->second.name, "A");
  EXPECT_EQ(pusher.end->reports.size(), 1);
}

TEST_F(ConfigurationTest, OneRejectionLeavesTheOldVersionEverywhere) {
  Program& a = follow("A");
  Program& b = follow("B");
  EXPECT_EQ(a.missing, "no version was pushed yet");
  EXPECT_EQ(push("one"), "active");
  EXPECT_EQ(push("not B"), "B rejects version 2: my name");
  EXPECT_EQ(etcd_.find(kKeys.version(2)), nullptr);
  EXPECT_EQ(etcd_.find(kKeys.offer()), nullptr);
  EXPECT_EQ(decode_report(etcd_.find(report_key(b, 2))->value)->problem->reason, "my name");
  EXPECT_EQ(push("three"), "active");
  EXPECT_EQ(a.used, (Texts{"one", "three"}));
  EXPECT_EQ(b.used, a.used);
  EXPECT_EQ(a.parsed, (Texts{"one", "not B", "three"}));
  EXPECT_EQ(a.missing, "");
  EXPECT_FALSE(decode_report(etcd_.find(report_key(b, 2))->value)->problem);
}

TEST_F(ConfigurationTest, NewcomerUsesTheNewestVersionThatItAcceptsAfterACompaction) {
  for (const char* bytes : {"B one", "B two", "A B three"}) EXPECT_EQ(push(bytes), "active");
  etcd_.compact(etcd_.revision());
  Program& a = follow("A");
  EXPECT_EQ(a.used, Texts{"B two"});
  const Report report = *decode_report(etcd_.find(report_key(a, 1))->value);
  EXPECT_EQ(report.uses->number, 2);
  EXPECT_EQ(report.problem->id.number, 3);
  EXPECT_EQ(follow("B").missing, "this program rejects version 3: my name");
}

TEST_F(ConfigurationTest, PushWaitsForADeadFollowerOnlyUntilItsLeaseEnds) {
  follow("A").client.pause(true);
  EXPECT_EQ(outcome(begin({.bytes = "one", .patience = seconds(2)})), "no answer to version 1 within 2s from A");
  EXPECT_EQ(push("two"), "active");
}

TEST_F(ConfigurationTest, HangingParserRejectsOnlyItsVersion) {
  Program& a = follow("A");
  EXPECT_EQ(push("hang"), "A rejects version 1: the parser has not returned within 10s");
  EXPECT_EQ(push("two"), "active");
  for (size_t i = 1; i < Follower::kMostParsers; ++i) EXPECT_NE(push("hang"), "active");
  EXPECT_EQ(push("six"), "A rejects version 6: 4 calls of the parser hang: restart the program");
  a.hanging[0](Parsed());
  EXPECT_EQ(push("seven"), "active");
  EXPECT_EQ(a.used, (Texts{"two", "seven"}));
}

TEST_F(ConfigurationTest, LateAcceptanceOfTheActiveVersionCounts) {
  EXPECT_EQ(push("one"), "active");
  EXPECT_EQ(push("hang"), "active");
  Program& a = follow("A");
  loop_.run_for(seconds(11));
  a.hanging.at(0)(Parsed());
  EXPECT_EQ(a.used, (Texts{"one", "hang"}));
}

Version version_of(int64_t number, std::string_view bytes) { return {VersionId::of(number, bytes), Blob(bytes), {}}; }

TEST_F(ConfigurationTest, TemporaryErrorAtARestartCausesNoOlderVersion) {
  for (const char* bytes : {"one", "heavy"}) EXPECT_EQ(push(bytes), "active");
  Program& with_file = follow("A", {.earlier_version = kUnknownVersion});
  Program& with_cache = follow("B", {.unparsed = version_of(2, "heavy")});
  Program& newcomer = follow("C");
  loop_.run_for(seconds(60));
  EXPECT_EQ(with_file.missing, "this program has no verdict on version 2: no memory");
  EXPECT_EQ(decode_report(etcd_.find(report_key(with_file, 1))->value)->problem->reason, "no memory");
  EXPECT_EQ(with_file.parsed.size(), 16u);  // after 0, 0.5, 1.5, 3.5 and 7.5 seconds, and then every 5 seconds
  for (Program& program : programs_) program.recovered = true;
  loop_.run_for(seconds(6));
  EXPECT_EQ(with_file.used, Texts{"heavy"});
  EXPECT_EQ(with_cache.used, Texts{"heavy"});
  EXPECT_EQ(newcomer.used, (Texts{"one", "heavy"}));
  EXPECT_FALSE(decode_report(etcd_.find(report_key(with_file, 1))->value)->problem);
}

TEST_F(ConfigurationTest, DamagedKeyAndHangingParserCauseNoOlderVersionButAVerdictDoes) {
  for (const char* bytes : {"one", "hang"}) EXPECT_EQ(push(bytes), "active");
  etcd_.put(kKeys.version(2), "edited");
  Program& a = follow("A", {.earlier_version = 2});
  etcd_.put(kKeys.version(2), "hang");
  loop_.run_for(seconds(60));
  EXPECT_EQ(a.parsed, Texts{"hang"});
  a.hanging.at(0)(Error{Code::Invalid, "no"});
  loop_.run_for(seconds(60));
  EXPECT_EQ(a.parsed, (Texts{"hang", "one"}));
  EXPECT_EQ(a.used, Texts{"one"});
}

TEST_F(ConfigurationTest, SlowRetriesStarveNeitherEachOtherNorANewerVersionNorAPush) {
  for (const char* bytes : {"one", "two", "heavy 3", "heavy 4", "heavy 5"}) EXPECT_EQ(push(bytes), "active");
  Program& a = programs_.emplace_back(loop_, etcd_, "A", 1, FollowerOptions{.initial = version_of(1, "one")});
  a.failure_time = seconds(9);
  loop_.run_for(seconds(60));
  EXPECT_EQ(std::ranges::count(a.parsed, "heavy 3"), 2);
  EXPECT_EQ(push("six"), "active");
  EXPECT_EQ(a.used, (Texts{"one", "two", "six"}));
}

TEST_F(ConfigurationTest, TemporaryErrorFailsAPushWhoseVersionIsNotRetried) {
  Program& a = follow("A");
  EXPECT_EQ(push("heavy"), "A rejects version 1: no memory");
  loop_.run_for(seconds(60));
  EXPECT_EQ(a.parsed, Texts{"heavy"});
  EXPECT_EQ(decode_report(etcd_.find(report_key(a, 1))->value)->problem->reason, "no memory");
}

TEST_F(ConfigurationTest, CacheFileIsParsedAgainWhileTheServersRefuseTheProgram) {
  etcd_.require_password({"user", "password"});
  Program& a = follow("A", {.unparsed = version_of(2, "heavy")});
  EXPECT_NE(a.ready.error().code, Code::Timeout);
  a.recovered = true;
  loop_.run_for(seconds(6));
  EXPECT_EQ(a.used, Texts{"heavy"});
}

TEST_F(ConfigurationTest, FailedWriteOfTheCacheFileIsRepeatedAndReachesTheProgram) {
  EXPECT_EQ(push("one"), "active");
  client::TestClient client(loop_, etcd_, 1);
  client::Session session(client.api, {});
  Texts troubles;
  client.api.troubles().listen([&](const Error& error) { troubles.push_back(error.message); });
  int writes = 0;
  Follower::Handlers handlers{.use = [](const Version&, bool) {}, .on_readiness = [](const Result<>&) {}};
  handlers.parse = [&](const Blob&, Function<void(Result<Parsed>)> done) -> Result<> {
    client.loop.post([done = std::move(done)]() mutable { done(Parsed()); });
    return {};
  };
  handlers.store = [&](const Version&, Function<void(Result<>)> done) {
    ++writes;
    const Result<> written = writes <= 3 ? Error{Code::Io, "full"} : Result<>();
    client.loop.post([done = std::move(done), written]() mutable { done(written); });
  };
  const Follower follower(session, kKeys, {.name = "A"}, std::move(handlers));
  loop_.run_for(seconds(60));
  EXPECT_EQ(writes, 4);
  EXPECT_EQ(troubles, Texts{"full"});
}

TEST_F(ConfigurationTest, CanaryGoesFirstAndParsesOnce) {
  Program& a = follow("A");
  Program& b = follow("B");
  Pusher& pusher = begin_canary();
  EXPECT_EQ(a.used.back(), "new");
  EXPECT_EQ(b.used.back(), "old");
  EXPECT_EQ(outcome(pusher), "active");
  EXPECT_EQ(a.used, (Texts{"old", "new"}));
  EXPECT_EQ(b.used, a.used);
  EXPECT_EQ(a.parsed, a.used);
}

TEST_F(ConfigurationTest, FailureOfACanaryRevertsAllCanaries) {
  Program& a = follow("A");
  Program& b = follow("B");
  Program& c = follow("C");
  Pusher& pusher = begin_canary();
  a.follower->report_failure(2, "errors");
  EXPECT_EQ(a.used.back(), "old");
  EXPECT_EQ(outcome(pusher), "A has failed with version 2: errors");
  EXPECT_EQ(b.used, (Texts{"old", "new", "old"}));
  EXPECT_EQ(c.used, Texts{"old"});
}

TEST_F(ConfigurationTest, CanaryThatDiesFailsThePushAlthoughItsLeaseOutlastsTheCanaryTime) {
  Program& a = follow("A");
  Program& b = follow("B");
  Pusher& pusher = begin_canary();
  a.client.pause(true);
  EXPECT_EQ(outcome(pusher), "the canary A has ended or lost its lease with version 2");
  EXPECT_EQ(b.used, Texts{"old"});
}

TEST_F(ConfigurationTest, DeadPushIsAbandonedAndTheNextPushWaitsForThat) {
  Program& a = follow("A");
  Pusher& dead = begin_canary();
  dead.client.pause(true);
  EXPECT_EQ(outcome(begin({.bytes = "x", .patience = seconds(1)})), "another push of /c has not ended within 1s");
  EXPECT_EQ(push("next"), "active");
  EXPECT_EQ(a.used, (Texts{"old", "new", "old", "next"}));
  EXPECT_EQ(etcd_.find(kKeys.version(2)), nullptr);
  dead.client.pause(false);
  EXPECT_NE(outcome(dead), "active");
  EXPECT_EQ(history().versions.front().id.number, 3);
}

TEST_F(ConfigurationTest, TwoPushesAtOnceActivateOneAfterTheOther) {
  Program& a = follow("A");
  Pusher& first = begin({.bytes = "one"});
  Pusher& second = begin({.bytes = "two"});
  EXPECT_EQ(outcome(first), "active");
  EXPECT_EQ(outcome(second), "active");
  EXPECT_EQ(first.end->version.number + second.end->version.number, 3);
  for (const Pusher* each : {&first, &second}) {
    EXPECT_GE(each->end->reports.begin()->second.uses.value().number, each->end->version.number);
  }
  EXPECT_EQ(a.used.back(), first.end->version.number == 2 ? "one" : "two");
}

TEST_F(ConfigurationTest, EachWriteWithALostAnswerTakesEffectOnce) {
  int64_t pushes = 0;
  for (const Fault fault : {Fault::LoseRequest, Fault::LoseResponse, Fault::Late, Fault::TimedOut, Fault::Silence}) {
    for (int sound = 0; sound < 2; ++sound) {
      if (sound == 1) etcd_.fail_next("Txn", Fault::None);
      etcd_.fail_next("Txn", fault);
      EXPECT_EQ(push("bytes"), "active");
      loop_.run_for(seconds(3));
      EXPECT_EQ(history().last, ++pushes);
      EXPECT_EQ(std::ssize(history().versions), pushes);
    }
  }
}

TEST_F(ConfigurationTest, StoppedPushTellsWhetherItsActivationWasExecuted) {
  for (const Fault fault : {Fault::Late, Fault::LoseResponse}) {
    etcd_.reset_counts();
    etcd_.fail_next("Txn", Fault::None);
    etcd_.fail_next("Txn", fault);
    Pusher& pusher = begin({.bytes = "bytes"});
    ASSERT_TRUE(loop_.run_until([&] { return etcd_.requests("Txn") == 2; }));
    pusher.push.cancel();
    EXPECT_EQ(outcome(pusher), fault == Fault::Late ? "the push was stopped" : "active");
    loop_.run_for(seconds(3));
    EXPECT_EQ(history().versions.size(), fault == Fault::Late ? 0u : 1u);
  }
}

TEST_F(ConfigurationTest, LateReportOfAnEndedFollowerBlocksNoPush) {
  etcd_.fail_next("Txn", Fault::Late);
  Program& a = programs_.emplace_back(loop_, etcd_, "A", 1);
  ASSERT_TRUE(loop_.run_until([&] { return etcd_.requests("Txn") == 1; }));
  a.follower.reset();
  loop_.run_for(seconds(5));
  EXPECT_EQ(push("one"), "active");
}

TEST_F(ConfigurationTest, EndedFollowerDeletesItsReportAndLiveFollowerRepairsIt) {
  Program& a = follow("A");
  const std::string key = report_key(a, 1);
  const std::string value = etcd_.find(key)->value;
  etcd_.erase(key);
  loop_.run_for(seconds(5));
  ASSERT_NE(etcd_.find(key), nullptr);
  etcd_.put(key, value);
  loop_.run_for(seconds(5));
  EXPECT_EQ(etcd_.find(key)->lease, a.session.lease());
  a.follower.reset();
  loop_.run_for(seconds(1));
  EXPECT_EQ(etcd_.find(key), nullptr);
}

TEST_F(ConfigurationTest, FollowerReportsAtOnceAfterTheDeletionOfTheWholeConfiguration) {
  const std::string key = report_key(follow("A"), 1);
  // Three rounds, so that no renewal of the lease explains the repairs.
  for (int round = 0; round < 3; ++round) {
    EXPECT_EQ(push("bytes"), "active");
    etcd_.erase(key);
    etcd_.erase(kKeys.history());
    loop_.run_for(milliseconds(50));
    EXPECT_NE(etcd_.find(key), nullptr);
  }
}

TEST_F(ConfigurationTest, HistoryIsBoundedAndRollbackCopiesAVersion) {
  Program& a = follow("A");
  for (int i = 1; i <= 20; ++i) EXPECT_EQ(push(std::to_string(i)), "active");
  EXPECT_EQ(etcd_.keys(), kKeptVersions + 2);  // and the history, and a report
  EXPECT_EQ(outcome(begin({.restore = 0})), "active");
  EXPECT_EQ(a.used.back(), "19");
  EXPECT_EQ(history().versions.front().restores, 19);
  EXPECT_EQ(outcome(begin({.restore = 5})),
            "version 5 is not in the history of /c, which keeps the last 16 activations");
  EXPECT_EQ(outcome(begin({.restore = 6})), "active");
  EXPECT_EQ(a.used.back(), "6");
}

TEST_F(ConfigurationTest, ForeignKeysHarmNoPushAndNoFollower) {
  Program& a = follow("A");
  etcd_.put(kKeys.offer(), "junk");
  etcd_.put(kKeys.reports() + "copy", encode(Report{.name = "no lease"}));
  etcd_.put(kKeys.reports() + "junk", "junk", a.session.lease());
  etcd_.put(kKeys.state() + "note", "junk");
  EXPECT_EQ(push("one"), "active");
  EXPECT_EQ(push("two"), "active");
  etcd_.put(kKeys.history(), "junk");
  EXPECT_TRUE(push("lost").ends_with("delete the key to begin a new history"));
  etcd_.erase(kKeys.history());
  EXPECT_EQ(push("new one"), "active");
  EXPECT_EQ(a.used, (Texts{"one", "two", "new one"}));
  EXPECT_EQ(etcd_.find(kKeys.version(2)), nullptr);
}

TEST_F(ConfigurationTest, EditedVersionIsNeverUsedUntilItIsRepaired) {
  EXPECT_EQ(push("one"), "active");
  EXPECT_EQ(push("two"), "active");
  etcd_.put(kKeys.version(2), "edited");
  Program& a = follow("A");
  EXPECT_EQ(a.used, Texts{"one"});
  etcd_.put(kKeys.version(2), "two");
  loop_.run_for(seconds(6));
  EXPECT_EQ(a.parsed, (Texts{"one", "two"}));
  EXPECT_EQ(a.used, a.parsed);
}

TEST_F(ConfigurationTest, FollowerReturnsToTheVersionOfARestoredCluster) {
  Program& a = follow("A");
  EXPECT_EQ(push("one"), "active");
  const client::Revision backup = etcd_.revision();
  EXPECT_EQ(push("two"), "active");
  etcd_.restore(backup, 2);
  loop_.run_for(seconds(15));
  EXPECT_EQ(push("another two"), "active");
  EXPECT_EQ(a.used, (Texts{"one", "two", "one", "another two"}));
}

TEST_F(ConfigurationTest, PushCostsEachFollowerOneParseAndTwoWrites) {
  constexpr size_t kFollowers = 40;
  for (size_t i = 0; i < kFollowers; ++i) follow("A");
  for (Program& program : programs_) program.steps = 0;
  const client::Revision before = etcd_.revision();
  EXPECT_EQ(push("one"), "active");
  EXPECT_EQ(static_cast<size_t>(etcd_.revision() - before), 2 * kFollowers + 2);
  for (const Program& program : programs_) EXPECT_EQ(program.parsed.size(), 1u);
  // A follower that watched the reports would take a step for each of them.
  for (const Program& program : programs_) EXPECT_LT(program.steps, kFollowers / 3);
}

}  // namespace witan::configuration::protocol_test
