// Mirrors and verifications between two models of an old etcd, on virtual time.
#include "recipes/mirror/mirror.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "client/connection/testing/fake_etcd.h"
#include "recipes/mirror/conflicts.h"
#include "recipes/mirror/promotion.h"
#include "recipes/mirror/verification.h"

namespace witan::mirror::mirror_test {

using client::FakeEtcd;
using testing::HasSubstr;

// A process with connections to both clusters.
struct Process final : LogSink {
  Process(env::testing::TestLoop& loop, FakeEtcd& from, FakeEtcd& to, uint64_t seed)
      : source(loop, from, seed), destination(loop, to, seed + 100) {}
  bool enabled(LogLevel) const override { return true; }
  void write(LogLevel, std::string_view, std::string_view message) override { log += std::string(message) + '\n'; }
  std::string error() const { return end && !*end ? end->error().message : ""; }

  client::TestClient source;
  client::TestClient destination;
  std::string log;
  std::optional<Result<>> end;
  std::optional<Mirror> mirror;
};

class MirrorTest : public testing::Test {
 protected:
  Process& connect() { return processes_.emplace_back(loop_, source_, copy_, processes_.size() + 1); }
  Process& start(Options options = {}) { return start(source_, copy_, {"/a/", "/a/"}, std::move(options)); }
  Process& start(FakeEtcd& from, FakeEtcd& to, Prefixes prefixes = {"/a/", "/a/"}, Options options = {}) {
    Process& process = processes_.emplace_back(loop_, from, to, processes_.size() + 1);
    options.prefixes = std::move(prefixes);
    options.id = processes_.size();
    const auto on_end = [&process](Result<> result) {
      process.end = std::move(result);
      process.destination.api.close_sessions();
    };
    process.mirror.emplace(process.source.api, process.destination.api, options, on_end, Logger(&process, "mirror"));
    return process;
  }
  Process& run(Options options = {}) {
    Process& process = start(std::move(options));
    settle();
    return process;
  }
  void settle() { loop_.run_for(seconds(20)); }
  // Calls `meanwhile` every few milliseconds.
  Result<Findings> verify(Task meanwhile = [] {}) {
    Process& process = connect();
    std::optional<Result<Findings>> result;
    Verification verification({process.source.api, process.destination.api, {"/a/", "/a/"}},
                              [&](Result<Findings> findings) { result = std::move(findings); }, {});
    for (int step = 0; step < 100'000 && !result; ++step) {
      meanwhile();
      loop_.run_for(milliseconds(1));
    }
    return result.value();
  }
  Result<Checkpoint> promote_copy(const std::string& prefix = "/a/", Task meanwhile = [] {}) {
    std::optional<Result<Checkpoint>> result;
    Process& process = connect();
    promote(process.destination.api, {.prefix = prefix, .id = processes_.size()},
            [&](const Result<Promotion>& done) { result = done ? Result<Checkpoint>(done->last) : done.error(); });
    while (!result) {
      meanwhile();
      loop_.run_for(milliseconds(1));
    }
    return *result;
  }
  static Options demotion() { return {.mode = Mode::ForcedFailback}; }
  int64_t refused_loops() const {
    return std::ranges::count_if(processes_, [](const Process& one) { return one.error().contains("close a loop"); });
  }
  void fill(int keys, size_t bytes = 1) {
    for (int i = 0; i < keys; ++i) source_.put("/a/" + std::to_string(i), std::string(bytes, 'x'));
  }
  Checkpoint checkpoint() const { return decode_checkpoint(copy_.find(checkpoint_key("/a/"))->value).value(); }
  // The value that is set aside for `key`.
  std::string kept(const std::string& key) const {
    const client::KeyValue* const record = copy_.find(Conflict{.key = key}.record(0).key);
    return record == nullptr ? "(none)" : record->value;
  }
  bool copy_has(const std::string& key) const { return copy_.find(key) != nullptr; }

  env::testing::TestLoop loop_;
  FakeEtcd source_{loop_};
  FakeEtcd copy_{loop_};
  FakeEtcd third_{loop_};  // all three have the same id
  std::deque<Process> processes_;
};

TEST_F(MirrorTest, MirrorThatKeepsTryingOutlastsDenialsButNotARestoredSource) {
  Process& mirror = start();
  mirror.destination.api.resumption().keep_trying();
  for (FakeEtcd* cluster : {&source_, &copy_}) {
    settle();
    for (const char* method : {"Range", "Txn"}) cluster->deny(method);
    source_.put("/a/denied", "x");
    settle();
    EXPECT_THAT(std::exchange(mirror.log, {}), HasSubstr("permission denied"));
    for (const char* method : {"Range", "Txn"}) cluster->allow(method);
    source_.put("/a/allowed", "x");
    settle();
    EXPECT_EQ(checkpoint().revision, source_.revision());
  }
  EXPECT_FALSE(mirror.end) << mirror.error();
  source_.restore(1, 1);
  settle();
  EXPECT_THAT(mirror.error(), HasSubstr("--overwrite"));
  EXPECT_TRUE(copy_has("/a/allowed"));
}

TEST_F(MirrorTest, EarlyProgressNeitherMovesTheCheckpointNorEndsTheMirror) {
  run({.mode = Mode::Once});
  fill(300);
  source_.hold_history_after(100);
  const Process& mirror = run({.mode = Mode::Once});
  EXPECT_FALSE(mirror.end);
  EXPECT_EQ(checkpoint().revision, 100);
  source_.hold_history(false);
  settle();
  EXPECT_EQ(mirror.end, Result<>());
  EXPECT_TRUE(verify().value().equal());
}

TEST_F(MirrorTest, OnceBesideARunningMirrorEndsWhenThatMirrorHasAllEarlierChanges) {
  run();
  source_.hold_history(true);
  fill(3);
  source_.put("/b", "");
  const Process& once = run({.mode = Mode::Once});
  const Process& overwrite = run({.mode = Mode::OverwriteOnce});
  EXPECT_FALSE(once.end || overwrite.end);
  source_.hold_history(false);
  settle();
  EXPECT_EQ(once.end, Result<>());
  EXPECT_EQ(once.mirror->progress().revision, source_.revision());
  EXPECT_THAT(overwrite.error(), HasSubstr("--overwrite is spent"));
}

TEST_F(MirrorTest, LateChangesOfAShortLivedKeyAreCopiedWithTheirOwnCheckpoints) {
  run();
  source_.hold_history(true);
  source_.put("/a/1", "");
  source_.erase("/a/1");
  settle();
  EXPECT_EQ(checkpoint().revision, 3);
  source_.hold_history_after(2);
  settle();
  EXPECT_TRUE(copy_has("/a/1"));
  EXPECT_EQ(checkpoint().revision, 2);
  source_.hold_history(false);
  settle();
  EXPECT_FALSE(copy_has("/a/1"));
}

TEST_F(MirrorTest, PartOfARevisionIsNotTakenForAnUnchangedCopy) {
  source_.put("/a/1", "");
  source_.erase("/a/1");
  copy_.put("/a/1", "");
  copy_.put(checkpoint_key("/a/"), encode({.cluster = 1, .prefix = "/a/", .revision = 1, .partial = true}));
  source_.hold_history(true);
  const Process& mirror = run({.mode = Mode::Once});
  EXPECT_FALSE(mirror.end);
  source_.hold_history(false);
  settle();
  EXPECT_EQ(mirror.end, Result<>());
  EXPECT_FALSE(copy_has("/a/1"));
}

TEST_F(MirrorTest, QuietPrefixNeedsNoComparisonAfterACompaction) {
  fill(3);
  Process& mirror = run();
  for (int i = 0; i < 5; ++i) source_.put("/b", "");
  settle();
  source_.compact(source_.revision());
  mirror.source.network.cut_all();
  source_.put("/a/new", "");
  settle();
  EXPECT_TRUE(copy_has("/a/new"));
  EXPECT_EQ(mirror.mirror->progress().comparisons, 1u);
}

TEST_F(MirrorTest, FitsTheLimitsOfBothClusters) {
  fill(300);
  fill(50, 1000);
  source_.set_limits({.response_bytes = 4000});
  copy_.set_limits({.operations = 8, .request_bytes = 2000, .response_bytes = 3000});
  EXPECT_EQ(run({.mode = Mode::Once}).end, Result<>());
  fill(100, 500);
  EXPECT_EQ(run({.mode = Mode::Once}).end, Result<>());
  EXPECT_TRUE(verify().value().equal());
}

TEST_F(MirrorTest, BacklogOfDividedRevisionsShowsProgress) {
  constexpr client::LeaseId kLeases = 4;
  for (int key = 0; key < 200 * kLeases; ++key) source_.put("/a/" + std::to_string(key), "", 1 + key % kLeases);
  copy_.set_limits({.operations = 128});
  const Process& mirror = run();
  const client::Revision before = source_.revision();
  for (client::LeaseId lease = 1; lease <= kLeases; ++lease) source_.end_lease(lease);
  std::set<client::Revision> reported;
  loop_.run_until([&] {
    reported.insert(mirror.mirror->progress().revision - before);
    return reported.contains(kLeases);
  });
  EXPECT_THAT(reported, testing::ElementsAre(0, 1, 2, 3, 4));
}

TEST_F(MirrorTest, RateLimitShortensTheTrainWithoutAnError) {
  const Process& mirror = run();
  source_.hold_history(true);
  for (int i = 0; i < 20; ++i) source_.put("/a/busy", std::to_string(i));
  copy_.fail_next("Txn", client::Fault::None);
  copy_.fail_next("Txn", client::Fault::RateLimit);
  source_.hold_history(false);
  settle();
  EXPECT_EQ(checkpoint().revision, source_.revision());
  EXPECT_EQ(mirror.mirror->progress().changes, 20u);
  EXPECT_THAT(mirror.log, testing::Not(HasSubstr("too many requests")));
}

TEST_F(MirrorTest, OnceWaitsForTheRequestRateButReportsALastingRefusal) {
  for (const int refusals : {3, 1000}) {
    fill(2000, static_cast<size_t>(refusals % 7));
    const Process& mirror = start({.mode = Mode::Once});
    while (mirror.mirror->progress().changes == 0 && !mirror.end) loop_.run_for(milliseconds(1));
    ASSERT_FALSE(mirror.end);
    for (int i = 0; i < refusals; ++i) {
      for (const char* method : {"Range", "Txn"}) copy_.fail_next(method, client::Fault::RateLimit);
    }
    settle();
    ASSERT_TRUE(mirror.end);
    EXPECT_EQ(mirror.end->has_value(), refusals == 3) << mirror.error();
  }
}

TEST_F(MirrorTest, NamesAKeyThatCannotFitAndGoesOnOnceItIsGone) {
  copy_.set_limits({.request_bytes = 2000});
  source_.put("/a/large", std::string(3000, 'x'));
  EXPECT_THAT(run({.mode = Mode::Once}).error(), HasSubstr("/a/large"));
  const Process& mirror = run();
  source_.put("/a/large", "short");
  settle();
  EXPECT_TRUE(copy_has("/a/large"));

  source_.put("/a/huge", std::string(3000, 'x'));
  source_.put("/a/later", "");
  settle();
  EXPECT_THAT(mirror.log, HasSubstr("\"/a/huge\" with its value of 3000 bytes"));
  EXPECT_EQ(verify().value().missing, 2u);
  source_.erase("/a/huge");
  settle();
  EXPECT_TRUE(verify().value().equal());
  EXPECT_FALSE(mirror.end);
}

TEST_F(MirrorTest, GoesOnWhenTheLimitIsRaised) {
  copy_.set_limits({.request_bytes = 2000});
  fill(1, 3000);
  run();
  copy_.set_limits({});
  settle();
  EXPECT_TRUE(copy_has("/a/0"));
}

TEST_F(MirrorTest, SourceThatIsLostDuringAComparisonDoesNotEraseTheCopy) {
  fill(5);
  source_.put("/a/large", std::string(3000, 'x'));
  copy_.set_limits({.request_bytes = 2000});
  run({.mode = Mode::Once});
  ASSERT_EQ(checkpoint().revision, 0);
  source_.restore(1, 1);
  EXPECT_THAT(run().error(), HasSubstr("has lost its data"));
  EXPECT_TRUE(copy_has("/a/0"));
}

TEST_F(MirrorTest, LargeKeyThatVanishesWithTheSourceDoesNotEraseTheCopy) {
  fill(5);
  source_.put("/a/large", std::string(3000, 'x'));
  copy_.set_limits({.request_bytes = 2000});
  const Process& mirror = run();
  source_.restore(1, 1);
  settle();
  EXPECT_THAT(mirror.error(), HasSubstr("has lost its data"));
  EXPECT_TRUE(copy_has("/a/0"));
}

TEST_F(MirrorTest, OverwriteIsSpentByTheFirstCopyOfAnyMirror) {
  fill(5);
  copy_.put("/a/foreign", "");
  start({.mode = Mode::Overwrite});
  run({.mode = Mode::Overwrite});
  EXPECT_FALSE(copy_has("/a/foreign"));
  source_.restore(1, 1);
  settle();
  for (const Process& process : processes_) EXPECT_THAT(process.error(), HasSubstr("has lost its data"));
  EXPECT_TRUE(copy_has("/a/0"));
}

TEST_F(MirrorTest, OverwriteThatBeganBesideAGoodCopyDoesNotEraseIt) {
  fill(5);
  Process& first = run();
  const Process& second = run({.mode = Mode::Overwrite});
  first.mirror->stop({});
  source_.restore(1, 1);
  settle();
  EXPECT_THAT(second.error(), HasSubstr("has lost its data"));
  EXPECT_TRUE(copy_has("/a/0"));
}

TEST_F(MirrorTest, OverwriteOutlastsTheLeaseOfADeadMirror) {
  fill(5);
  Process& dead = run();
  dead.source.pause(true);
  dead.destination.pause(true);
  source_.restore(1, 1);
  EXPECT_EQ(run({.mode = Mode::OverwriteOnce}).end, Result<>());
  EXPECT_FALSE(copy_has("/a/0"));
}

TEST_F(MirrorTest, WaitingMirrorReportsAnOutageAndADenial) {
  run();
  Process& waiting = run();
  waiting.destination.network.freeze(true);
  loop_.run_for(seconds(60));
  EXPECT_THAT(waiting.log, HasSubstr("trying again"));
  copy_.deny("LeaseGrant");
  waiting.destination.network.freeze(false);
  settle();
  EXPECT_THAT(waiting.log, HasSubstr("permission denied"));
  EXPECT_EQ(waiting.error(), "");
}

TEST_F(MirrorTest, VerificationCountsOnlyRealDifferencesWhileTheSourceChanges) {
  fill(400);
  run();
  const auto change = [this] { source_.put("/a/99", std::to_string(source_.revision())); };
  EXPECT_TRUE(verify(change).value().equal());
  for (int i = 100; i < 130; ++i) copy_.erase("/a/" + std::to_string(i));
  copy_.put("/a/0", "other");
  copy_.put("/a/x", "");
  const Findings findings = verify(change).value();
  EXPECT_TRUE(findings.at_checkpoint);
  EXPECT_EQ(findings.keys, 400);
  EXPECT_EQ(findings.missing, 30u);
  EXPECT_EQ(findings.different, 1u);
  EXPECT_EQ(findings.extra, 1u);
  EXPECT_EQ(findings.examples.size(), Findings::kMostExamples);
}

TEST_F(MirrorTest, VerificationOfAStaleCopyFindsTheLaterChangesAndWritesNothing) {
  run({.mode = Mode::Once});
  fill(2);
  source_.compact(source_.revision());
  const client::Revision before = copy_.revision();
  const Findings findings = verify().value();
  EXPECT_EQ(findings.missing, 2u);
  EXPECT_FALSE(findings.at_checkpoint);
  EXPECT_EQ(copy_.revision(), before);
}

TEST_F(MirrorTest, VerificationThatCompactionsInterruptGivesNoVerdict) {
  fill(2000);
  const Result<Findings> findings = verify([this] {
    source_.put("/b", "");
    source_.compact(source_.revision());
  });
  ASSERT_FALSE(findings);
  EXPECT_THAT(findings.error().message, HasSubstr("keep its history"));
}

TEST_F(MirrorTest, RepairWorksBesideRunningMirrorsWhichThenContinue) {
  fill(5);
  const Process& active = run();
  const Process& waiting = run();
  copy_.erase("/a/1");
  EXPECT_EQ(run({.mode = Mode::Repair}).end, Result<>());
  EXPECT_TRUE(copy_has("/a/1"));
  source_.put("/a/later", "");
  settle();
  EXPECT_TRUE(copy_has("/a/later"));
  EXPECT_FALSE(active.end || waiting.end);
}

TEST_F(MirrorTest, RepairDoesNotEraseTheCopyOfALostSource) {
  fill(5);
  run({.mode = Mode::Once});
  source_.restore(1, 1);
  EXPECT_THAT(verify().value().obstacle, HasSubstr("has lost its data"));
  EXPECT_THAT(run({.mode = Mode::Repair}).error(), HasSubstr("has lost its data"));
  EXPECT_TRUE(copy_has("/a/0"));
}

// ---- The writes of other clients

TEST_F(MirrorTest, ValueOfAnotherClientIsSetAsideWheneverItWasWritten) {
  fill(3);
  Process& first = run();
  copy_.put("/a/0", "just before the change");
  source_.put("/a/0", "new");
  copy_.put("/a/1", "long before the deletion");
  copy_.put("/a/extra", "before a comparison");
  settle();
  EXPECT_EQ(copy_.find("/a/1")->value, "long before the deletion");
  first.mirror->stop({});
  copy_.put("/a/2", "without a mirror");
  source_.erase("/a/1");
  fill(1);
  source_.compact(source_.revision());
  copy_.compact(copy_.revision());
  EXPECT_EQ(run({.mode = Mode::Once}).mirror->progress().conflicts, 1u);
  EXPECT_TRUE(verify().value().equal());
  EXPECT_EQ(kept("/a/0"), "just before the change");
  EXPECT_EQ(kept("/a/1"), "long before the deletion");
  EXPECT_EQ(kept("/a/2"), "without a mirror");
  EXPECT_EQ(kept("/a/extra"), "before a comparison");
}

TEST_F(MirrorTest, WriteBetweenTwoTransactionsOfATrainIsSetAside) {
  fill(1);
  run();
  source_.hold_history(true);
  for (const char* value : {"first", "second"}) source_.put("/a/0", value);
  copy_.fail_next("Txn", client::Fault::None);
  copy_.fail_next("Txn", client::Fault::Slow);
  source_.hold_history(false);
  loop_.run_until([&] { return copy_.find("/a/0")->value == "first"; });
  copy_.put("/a/0", "between");
  settle();
  EXPECT_EQ(copy_.find("/a/0")->value, "second");
  EXPECT_EQ(kept("/a/0"), "between");
}

TEST_F(MirrorTest, WritesOfAKilledMirrorAreUncertainOnlyWithoutTheirHistory) {
  for (const bool compacts : {false, true}) {
    Process& killed = run();
    const std::string key = compacts ? "/a/compacted" : "/a/proven";
    for (const std::string& written : {std::string("/a/audited"), key, std::string("/a/last")}) {
      source_.put(written, key);
      loop_.run_until([&] { return copy_has(written) && copy_.find(written)->value == key; });
      loop_.run_for(milliseconds(20));
    }
    killed.mirror->stop({});
    const std::string record =
        Conflict{.key = key, .kind = Conflict::Kind::Uncertain}.record(copy_.find(key)->mod_revision).key;
    if (compacts) copy_.compact(copy_.revision());
    source_.put(key, "later");
    EXPECT_EQ(run({.mode = Mode::Once}).mirror->progress().conflicts, compacts ? 1u : 0u);
    EXPECT_EQ(copy_has(record), compacts);
  }
}

TEST_F(MirrorTest, OnceLeavesNoWriteUncertain) {
  for (const size_t bytes : {1, 2, 3}) {
    fill(300, bytes);
    const Process& once = run({.mode = Mode::Once});
    EXPECT_EQ(once.end, Result<>());
    EXPECT_EQ(once.mirror->progress().conflicts, 0u);
    copy_.compact(copy_.revision());
  }
}

TEST_F(MirrorTest, CheckpointWithoutACheckedRevisionCoversTheKeysBeforeIt) {
  fill(2);
  copy_.put("/a/0", "x");
  copy_.put(checkpoint_key("/a/"), R"({"version":1,"cluster":1,"prefix":"/a/","revision":3})");
  copy_.put("/a/1", "later");
  copy_.compact(copy_.revision());
  fill(2, 2);
  const Process& once = run({.mode = Mode::Once});
  EXPECT_EQ(once.end, Result<>());
  EXPECT_EQ(once.mirror->progress().comparisons, 0u);
  EXPECT_EQ(once.mirror->progress().conflicts, 1u);
  EXPECT_EQ(kept("/a/1"), "later");
}

TEST_F(MirrorTest, ValueThatCannotBeSetAsideIsNotReplaced) {
  fill(1);
  const Process& mirror = run();
  copy_.set_limits({.request_bytes = 2000});
  copy_.put("/a/0", std::string(3000, 'x'));
  fill(1, 2);
  settle();
  EXPECT_THAT(mirror.error(), HasSubstr("too large to be set aside"));
  EXPECT_EQ(copy_.find("/a/0")->value.size(), 3000u);
}

// ---- Failovers

TEST_F(MirrorTest, NoMirrorWritesToAPromotedCopy) {
  run();
  run({.mode = Mode::Overwrite});
  const auto change = [this] { source_.put("/a/x", std::to_string(source_.revision() + 1)); };
  change();
  settle();
  EXPECT_THAT(promote_copy("/a").error().message, HasSubstr("it has copies at \"/a/\""));
  copy_.fail_next("Txn", client::Fault::Slow);
  copy_.fail_next("Txn", client::Fault::Slow);
  const Checkpoint last = promote_copy("/a/", change).value();
  EXPECT_EQ(copy_.find("/a/x")->value, std::to_string(last.revision));
  copy_.put("/a/x", "after the failover");
  change();
  start();
  start({.mode = Mode::OverwriteOnce});
  run({.mode = Mode::Repair});
  for (const Process& process : processes_) {
    EXPECT_TRUE(!process.mirror || process.error().contains("was promoted")) << process.log;
  }
  EXPECT_EQ(copy_.find("/a/x")->value, "after the failover");
  EXPECT_EQ(promote_copy().value().revision, last.revision);
}

TEST_F(MirrorTest, PromotionStopsTheMirrorsOfOverlappingPrefixesUntilTheirDemotion) {
  const Prefixes narrower{"/a/db/", "/a/db/"};
  source_.put("/a/db/x", "old");
  run({.mode = Mode::Once});
  const Process& leftover = start(source_, copy_, narrower, {.mode = Mode::Overwrite});
  settle();
  ASSERT_TRUE(promote_copy());
  copy_.put("/a/db/x", "new");
  source_.put("/a/db/x", "older");
  for (const Mode mode : {Mode::Follow, Mode::OverwriteOnce, Mode::Repair, Mode::Failback}) {
    for (const Prefixes& prefixes : {narrower, Prefixes{"/a", "/a"}}) {
      const Process& refused = start(source_, copy_, prefixes, {.mode = mode});
      settle();
      EXPECT_THAT(refused.error(), HasSubstr("the overlapping copy \"/a/\" was promoted"));
    }
  }
  EXPECT_THAT(leftover.error(), HasSubstr("was promoted"));
  EXPECT_EQ(copy_.find("/a/db/x")->value, "new");

  start(source_, copy_, narrower, demotion());
  settle();
  source_.put("/a/db/x", "later");
  start(source_, copy_, narrower);
  EXPECT_THAT(run().error(), HasSubstr("its copy was promoted"));
  EXPECT_EQ(copy_.find("/a/db/x")->value, "later");
}

TEST_F(MirrorTest, ReportOfAFollowerOfTheCopyIsNoDifference) {
  run({.mode = Mode::Once});
  copy_.put("/a/shop/state/reports/0123456789abcdef-2a", "", 0x2a);
  EXPECT_EQ(run({.mode = Mode::Once}).end, Result<>());
  copy_.put("/a/shop/state/reports/0123456789abcdef-2b", "", 0x2a);
  EXPECT_EQ(verify().value().extra, 1u);
}

TEST_F(MirrorTest, CopiesOfLeasedKeysOutlastTheMirrorAndEndWithThePromotion) {
  source_.put("/a/compared", "", 1);
  source_.put("/a/detached", "", 1);
  run({.mode = Mode::Once});
  source_.put("/a/watched", "", 2);
  source_.put("/a/detached", "");
  EXPECT_EQ(run({.mode = Mode::Once}).end, Result<>());
  copy_.end_lease(checkpoint().lease);  // as a restore does
  EXPECT_EQ(run({.mode = Mode::Once}).end, Result<>());
  loop_.run_for(seconds(3600));
  EXPECT_TRUE(copy_has("/a/compared") && copy_has("/a/watched"));
  EXPECT_EQ(copy_.leases(), 1);
  EXPECT_TRUE(checkpoint().knows_leases);
  EXPECT_TRUE(promote_copy() && promote_copy());
  EXPECT_FALSE(copy_has("/a/compared") || copy_has("/a/watched"));
  EXPECT_TRUE(copy_has("/a/detached"));
}

TEST_F(MirrorTest, RefusedLeaseStopsNoCopyAndIsRecorded) {
  run();
  copy_.deny("LeaseGrant");
  source_.put("/a/lock", "", 1);
  settle();
  EXPECT_TRUE(copy_has("/a/lock"));
  copy_.allow("LeaseGrant");
  source_.put("/a/later", "", 1);
  settle();
  EXPECT_FALSE(promote_copy().value().knows_leases);
}

TEST_F(MirrorTest, DemotionThatCannotSucceedChangesNothing) {
  run({.mode = Mode::Once});
  ASSERT_TRUE(promote_copy());
  copy_.put("/a/extra", "");
  Process& reverse = start(copy_, source_);
  settle();
  const client::Revision before = copy_.revision();
  EXPECT_THAT(run(demotion()).error(), HasSubstr("close a loop"));
  reverse.mirror->stop({});
  settle();
  source_.erase("/a/extra");
  source_.put("/a/large", std::string(3000, 'x'));
  copy_.set_limits({.request_bytes = 2000});
  EXPECT_THAT(run(demotion()).error(), HasSubstr("/a/large"));
  EXPECT_EQ(copy_.revision(), before);

  copy_.set_limits({});
  EXPECT_EQ(run(demotion()).end, Result<>());
  EXPECT_FALSE(copy_has("/a/extra"));
  EXPECT_EQ(run({.mode = Mode::Once}).end, Result<>());
}

TEST_F(MirrorTest, PromotionAtAnyStepOfADemotionHolds) {
  run({.mode = Mode::Once});
  copy_.put("/a/x", "new");
  for (int step = 0; step < 6; ++step) {
    ASSERT_TRUE(promote_copy());
    source_.put("/a/x", "old");
    // The promotion overtakes one transaction after the first inspection.
    for (int i = 0; i <= step; ++i) copy_.fail_next("Txn", client::Fault::None);
    copy_.fail_next("Txn", client::Fault::Slow);
    const Process& overtaken = start(demotion());
    loop_.run_for(milliseconds(50));
    ASSERT_TRUE(promote_copy());
    copy_.put("/a/x", "new");
    settle();
    EXPECT_NE(overtaken.error(), "") << step;
    EXPECT_THAT(run({.mode = Mode::Overwrite}).error(), HasSubstr("was promoted")) << step;
    EXPECT_EQ(copy_.find("/a/x")->value, "new") << step;
  }
}

TEST_F(MirrorTest, OnceFailsIfOtherClientsHaveMadeTheCopyDiffer) {
  fill(2);
  run({.mode = Mode::Once});
  copy_.put("/a/extra", "");
  fill(3);
  EXPECT_THAT(run({.mode = Mode::Once}).error(), HasSubstr("/a/extra"));
  source_.put("/a/extra", "");
  EXPECT_EQ(run({.mode = Mode::Once}).end, Result<>());
  run();
  copy_.erase("/a/0");
  EXPECT_THAT(run({.mode = Mode::Once}).error(), HasSubstr("1 missing"));
}

// ---- Loops

TEST_F(MirrorTest, MirrorThatWouldCloseALoopEndsBeforeItWrites) {
  source_.put("/a/x/own", "");
  start(source_, copy_, {"/a/", "/b/"});
  start(copy_, third_, {"/", "/c/"});
  settle();
  const Process& last = start(third_, source_, {"/c/b/", "/a/x/"}, {.mode = Mode::Overwrite});
  settle();
  EXPECT_THAT(last.error(), HasSubstr("close a loop"));
  EXPECT_EQ(refused_loops(), 1);
  EXPECT_EQ(last.mirror->progress().changes, 0u);
}

TEST_F(MirrorTest, MirrorsThatStartTogetherFormNoLoop) {
  for (const int gap_ms : {0, 1, 3, 100, 1500, 2900}) {
    const std::string prefix = '/' + std::to_string(gap_ms) + '/';
    const int64_t earlier = refused_loops();
    for (const auto& [from, to] : {std::pair{&third_, &source_}, {&copy_, &third_}, {&source_, &copy_}}) {
      start(*from, *to, {prefix, prefix});
      if (gap_ms > 0) loop_.run_for(milliseconds(gap_ms));
    }
    loop_.run_for(seconds(8));
    EXPECT_GT(refused_loops(), earlier) << gap_ms;
    const std::string key = checkpoint_key(prefix);
    EXPECT_FALSE(source_.find(key) != nullptr && copy_.find(key) != nullptr && third_.find(key) != nullptr) << gap_ms;
    for (Process& process : processes_) process.mirror->stop({});
  }
}

TEST_F(MirrorTest, ChainsAndKeysThatReturnUnderAnotherPrefixAreNoLoop) {
  source_.put("/a/x/1", "");
  start(source_, copy_);
  start(copy_, third_);
  start(copy_, source_, {"/a/x/", "/a/y/"});
  settle();
  EXPECT_NE(third_.find("/a/y/1"), nullptr);
  EXPECT_EQ(refused_loops(), 0);
  start(third_, source_, {"/a/y/", "/a/x/"}, {.mode = Mode::Overwrite});
  settle();
  EXPECT_THAT(processes_.back().error(), HasSubstr("close a loop"));
}

TEST_F(MirrorTest, MirrorWarnsOnceIfItDropsFlows) {
  const Flow flow{.mirror = 1000, .cluster = 7, .prefixes = {"/b/", "/a/"}};
  source_.put(election_name("/a/") + "/1", "other");
  source_.put(flows_key("/a/"), encode(Flows(255, flow)));
  Process& mirror = run();
  EXPECT_THAT(mirror.log, testing::Not(HasSubstr("too many paths")));
  source_.put(flows_key("/a/"), encode(Flows(256, flow)));
  settle();
  EXPECT_THAT(std::exchange(mirror.log, {}), HasSubstr("too many paths"));
  settle();
  EXPECT_THAT(mirror.log, testing::Not(HasSubstr("too many paths")));
}

TEST_F(MirrorTest, LoopThroughAMirrorWithoutFlowsIsFoundByTheIdsOfTheClusters) {
  copy_.restore(1, 2);
  const Process& mirror = run();
  source_.put(checkpoint_key("/a/"), encode({.cluster = 2, .prefix = "/a/", .revision = 1}));
  source_.put(election_name("/a/") + "/1", "released");
  settle();
  EXPECT_FALSE(mirror.end);
  source_.put(checkpoint_key("/a/"), encode({.cluster = 2, .prefix = "/a/", .revision = 2}));
  settle();
  EXPECT_EQ(refused_loops(), 1);
}

}  // namespace witan::mirror::mirror_test
