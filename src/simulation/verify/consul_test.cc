#include "simulation/verify/consul.h"

#include <gtest/gtest.h>

namespace witan::verify {
namespace {

// Times are in milliseconds. The sessions "s1" and "s2" begin at 0 with a TTL of 1 s. The first free revision is 2.
class ConsulSamples : public ::testing::Test {
 protected:
  using Kind = ConsulWrite::Kind;

  ConsulSamples() {
    for (const char* key : {"s1", "s2"}) {
      history_.sessions[key] = {.lock_delay = seconds(1), .lease = {.ttl = seconds(2)}};
    }
  }
  static Instant instant(int64_t millis) { return Instant{0} + milliseconds(millis); }

  ConsulWrite& write(int64_t when, Kind kind = Kind::Put, const std::string& session = "") {
    const int64_t revision = truth_.revision() + 1;
    const Version after{.value = std::to_string(revision), .mod_revision = revision};
    truth_.append(revision, {{.key = "k", .after = after}}, instant(when));
    history_.writes.push_back({kind, "k", after.value, session, instant(when), CallOutcome::Ok});
    return history_.writes.back();
  }
  void end_session(const std::string& key, int64_t when) {
    truth_.append(truth_.revision() + 1, {{.key = key, .before = Version()}}, instant(when));
  }
  // Writes the revisions 2 and 3, and then reads revision 3 with the index 2.
  ConsulQuery& correct_query() {
    write(10);
    write(20);
    history_.queries.push_back({"k", {{"k", ""}}, false, 2, instant(30), instant(40), 3, {{"k", 3}}});
    EXPECT_EQ(broken(), "");
    return history_.queries.back();
  }
  void lead(uint64_t term, int64_t from, int64_t to) {
    for (int64_t when = from; when <= to; when += 100) progress_.push_back({instant(when), term});
  }
  std::string broken() {
    rules_.progress = progress_;
    std::string names;
    for (const Violation& violation : check_consul(truth_, history_, rules_)) names += violation.rule;
    return names;
  }

  Truth truth_;
  ConsulHistory history_;
  std::vector<LeaderProgress> progress_;
  ConsulRules rules_{.max_drift_per_mille = 30, .election = seconds(1), .wake_up = seconds(1)};
};

TEST_F(ConsulSamples, ALowerIndexIsRejected) {
  correct_query().index = 4;
  EXPECT_EQ(broken(), "index");
}

TEST_F(ConsulSamples, DataOfAnotherRevisionIsRejected) {
  ConsulQuery& query = correct_query();
  query.modified.clear();
  EXPECT_EQ(broken(), "query-data");
  query.answer_index = 4;
  EXPECT_EQ(broken(), "query-data");
}

TEST_F(ConsulSamples, NewDataWithTheOldIndexIsRejected) {
  correct_query().answer_index = 2;
  EXPECT_EQ(broken(), "wake-up");
}

TEST_F(ConsulSamples, ALateWakeUpIsRejectedWithoutFaults) {
  correct_query().returned = instant(1100);
  EXPECT_EQ(broken(), "");
  rules_.recovered = instant(0);
  EXPECT_EQ(broken(), "wake-up");
}

TEST_F(ConsulSamples, OnlyAStaleQueryMayMissAWrite) {
  ConsulQuery& query = correct_query();
  write(25);
  EXPECT_EQ(broken(), "query-stale");
  query.stale = true;
  EXPECT_EQ(broken(), "");
}

TEST_F(ConsulSamples, AWrongAnswerToAWriteIsRejected) {
  ConsulWrite& one = write(10);
  one.returned = instant(9);
  EXPECT_EQ(broken(), "write-answer");
  one.outcome = CallOutcome::Failed;
  EXPECT_EQ(broken(), "write-answer");
  one.outcome = CallOutcome::Unknown;
  EXPECT_EQ(broken(), "");
  truth_.append(3, truth_.changes(2), instant(20));
  EXPECT_EQ(broken(), "write-answer");
}

TEST_F(ConsulSamples, ASecondHolderIsRejected) {
  write(10, Kind::Acquire, "s1");
  write(20, Kind::Release, "s1");
  write(30, Kind::Acquire, "s2");
  EXPECT_EQ(broken(), "");
  ConsulWrite& last = write(40, Kind::Acquire, "s1");
  EXPECT_EQ(broken(), "holder");
  last.kind = Kind::Release;
  EXPECT_EQ(broken(), "holder");
}

TEST_F(ConsulSamples, AnEndedHolderIsRejected) {
  end_session("s1", 2000);
  write(2010, Kind::Acquire, "s1");
  EXPECT_EQ(broken(), "holder");
}

TEST_F(ConsulSamples, ALockDuringTheLockDelayIsRejected) {
  write(10, Kind::Acquire, "s1");
  end_session("s1", 2000);
  write(2980, Kind::Acquire, "s2");
  EXPECT_EQ(broken(), "");
  rules_.max_drift_per_mille = 0;
  EXPECT_EQ(broken(), "lock-delay");
}

TEST_F(ConsulSamples, AnEarlyEndIsRejected) {
  end_session("s1", 2000);
  EXPECT_EQ(broken(), "");
  history_.sessions["s1"].lease.renewals.push_back({instant(100), instant(110), true, seconds(2)});
  EXPECT_EQ(broken(), "early");
}

TEST_F(ConsulSamples, ALateEndIsRejected) {
  end_session("s1", 4000);
  end_session("s2", 4100);
  lead(1, 0, 5000);
  EXPECT_EQ(broken(), "session-late");
}

TEST_F(ConsulSamples, TimeWithoutALeaderDoesNotCount) {
  end_session("s1", 7000);
  end_session("s2", 7100);
  lead(1, 0, 1000);
  lead(1, 4000, 8000);
  EXPECT_EQ(broken(), "session-late");
}

TEST_F(ConsulSamples, ANewLeaderContinuesTheCount) {
  end_session("s1", 7000);
  end_session("s2", 7100);
  lead(1, 0, 3000);
  lead(2, 4000, 8000);
  EXPECT_EQ(broken(), "session-late");
}

}  // namespace
}  // namespace witan::verify
