#include "simulation/verify/session.h"

#include <gtest/gtest.h>

#include "simulation/verify/testing/session_story.h"

namespace witan::verify::session_test {

using Kind = ZnodeRequest::Kind;

// ---- The model of the tree ----------------------------------------------------------------------

TEST(NodesModel, ComputesStatsAsZooKeeperDoes) {
  SessionStory story;                                 // 2: /n
  story.write({SessionStory::create("/n/a", "1")});   // 3
  story.write({SessionStory::create("/n/b", "22")});  // 4
  story.write({SessionStory::set("/n/a", "333")});    // 5
  story.write({SessionStory::erase("/n/b")});         // 6
  const Znodes znodes(story.truth);
  EXPECT_EQ(znodes.find("/n", 6)->stat,
            (ZnodeStat{
                .czxid = 2, .mzxid = 2, .pzxid = 6, .version = 0, .cversion = 3, .data_length = 4, .num_children = 1}));
  EXPECT_EQ(znodes.find("/n/a", 6)->stat,
            (ZnodeStat{.czxid = 3, .mzxid = 5, .pzxid = 3, .version = 1, .data_length = 3}));
  EXPECT_EQ(znodes.find("/n/b", 6), nullptr);
  EXPECT_EQ(znodes.children("/n", 5), (std::vector<std::string>{"a", "b"}));
  EXPECT_EQ(znodes.children("/n", 6), std::vector<std::string>{"a"});
}

TEST(NodesModel, SequentialNamesCountDeletedChildrenToo) {
  SessionStory story;
  story.write({SessionStory::create("/n/a", "1")});
  story.write({SessionStory::erase("/n/a")});
  ZnodeOp next = SessionStory::create("/n/s-", "2");
  next.sequential = true;
  EXPECT_EQ(story.write({next}).items[0].path, "/n/s-0000000001");
}

TEST(NodesModel, OperationsOfATransactionSeeEarlierOnes) {
  SessionStory story;
  const Znodes znodes(story.truth);
  EXPECT_EQ(evaluate(znodes, {SessionStory::create("/n/a", "1"), SessionStory::create("/n/a/b", "2")}, 2).error,
            ZnodeError::Ok);
  EXPECT_EQ(evaluate(znodes, {SessionStory::create("/n/a", "1"), SessionStory::erase("/n")}, 2).error,
            ZnodeError::NotEmpty);
  const ZnodeEffect failed = evaluate(znodes, {SessionStory::create("/n/a", "1"), SessionStory::erase("/n/b")}, 2);
  EXPECT_EQ(failed.error, ZnodeError::NoNode);
  EXPECT_EQ(failed.failed, 1U);
  ZnodeOp mortal = SessionStory::create("/n/m", "1");
  mortal.ephemeral = true;
  EXPECT_EQ(evaluate(znodes, {mortal, SessionStory::create("/n/m/x", "2")}, 2).error,
            ZnodeError::NoChildrenForEphemerals);
}

// ---- The log ------------------------------------------------------------------------------------

TEST(SessionLog, AcceptsACorrectSession) {
  SessionStory story;
  ZnodeOp mine = SessionStory::create("/n/mine", "1");
  mine.ephemeral = true;
  story.write({mine});
  story.commit({SessionStory::erase("/n/nothing")});
  story.end();
  EXPECT_ACCEPTED(story.check_log());
}

TEST(SessionLog, RejectsAChangeThatDiffersFromTheWrite) {
  SessionStory story;
  story.commit({SessionStory::create("/n/a", "1")}).ops[0].value = "2";
  EXPECT_BROKEN(story.check_log(), "node-effect");
}

TEST(SessionLog, RejectsAWrongOutcomeOfAWrite) {
  SessionStory story;
  story.commit({SessionStory::create("/n/a", "1")}).ops[0].path = "/m/a";
  EXPECT_BROKEN(story.check_log(), "node-effect");
  SessionStory other;
  other.log.push_back({.session = SessionStory::kId,
                       .generation = 1,
                       .ops = {SessionStory::create("/n/a", "1")},
                       .after = other.truth.revision(),
                       .when = other.at()});
  EXPECT_BROKEN(other.check_log(), "node-effect");
}

TEST(SessionLog, RejectsAnEphemeralNodeOfAnotherSession) {
  SessionStory story;
  ZnodeOp mine = SessionStory::create("/n/mine", "1");
  mine.ephemeral = true;
  story.commit({mine}, 8);
  story.log.back().session = SessionStory::kId;
  story.log.back().generation = 1;
  EXPECT_BROKEN(story.check_log(), "node-effect");
}

TEST(SessionLog, RejectsAWriteOfAnOldGeneration) {
  SessionStory story;
  story.connect();
  story.commit({SessionStory::create("/n/late", "1")}).generation = 1;
  EXPECT_BROKEN(story.check_log(), "moved");
}

TEST(SessionLog, RejectsAWriteAfterTheEndOfItsSession) {
  SessionStory story;
  story.end();
  story.commit({SessionStory::create("/n/late", "1")});
  EXPECT_BROKEN(story.check_log(), "session-end");
}

TEST(SessionLog, RejectsAnEndThatLeavesAnEphemeralNode) {
  SessionStory story;
  ZnodeOp mine = SessionStory::create("/n/mine", "1");
  mine.ephemeral = true;
  story.commit({mine});
  story.log.push_back({.what = SessionEntry::What::End,
                       .session = SessionStory::kId,
                       .after = story.truth.revision(),
                       .ended = true,
                       .when = story.at()});
  EXPECT_BROKEN(story.check_log(), "session-end");
}

TEST(SessionLog, AcceptsAnEndInSeveralRevisionsThatIsFinished) {
  SessionStory story;
  for (const char* path : {"/n/1", "/n/2"}) {
    ZnodeOp mine = SessionStory::create(path, path);
    mine.ephemeral = true;
    story.commit({mine});
  }
  const auto step = [&story](const char* path, SessionEntry::What what) -> SessionEntry& {
    SessionEntry& entry = story.commit({SessionStory::erase(path)});
    entry.what = what;
    entry.ended = what == SessionEntry::What::End;
    entry.ops.clear();
    return entry;
  };
  step("/n/1", SessionEntry::What::End).unfinished = 1;
  step("/n/2", SessionEntry::What::Cleanup);
  EXPECT_ACCEPTED(story.check_log());
  story.log[story.log.size() - 2].unfinished = 2;  // it should have deleted as many
  EXPECT_BROKEN(story.check_log(), "session-end");
}

TEST(SessionLog, RejectsAnEndThatDeletesANodeOfAnotherOwner) {
  SessionStory story;
  story.commit({SessionStory::create("/n/not-mine", "1")});
  SessionEntry& end = story.commit({SessionStory::erase("/n/not-mine")});
  end.what = SessionEntry::What::End;
  end.ended = true;
  end.ops.clear();
  EXPECT_BROKEN(story.check_log(), "session-end");
}

// ---- One session --------------------------------------------------------------------------------

TEST(SessionChecker, AcceptsRequestsAndTheirReplies) {
  SessionStory story;
  story.write({SessionStory::create("/n/a", "1")});
  story.read(Kind::Data, "/n/a");
  story.read(Kind::Children, "/n");
  story.read(Kind::Exists, "/n/b");
  story.write({SessionStory::erase("/n/b")});
  story.connect();
  story.write({SessionStory::set("/n/a", "2")});
  story.ping();
  EXPECT_ACCEPTED(story.check());
}

TEST(SessionChecker, AcceptsUnansweredWritesWhetherAppliedOrNot) {
  SessionStory story;
  ZnodeRequest lost{.kind = Kind::Write, .ops = {SessionStory::erase("/n/a")}};
  story.write({SessionStory::create("/n/a", "1")});
  story.ask(lost);
  story.connect();
  story.write({SessionStory::erase("/n/a")});  // sent again, because the first was not applied
  EXPECT_ACCEPTED(story.check());
  SessionStory other;
  other.write({SessionStory::create("/n/a", "1")});
  other.ask(lost);
  other.commit({SessionStory::erase("/n/a")});
  other.connect();
  other.write({SessionStory::erase("/n/a")});  // sent again, although the first was applied
  EXPECT_ACCEPTED(other.check());
  SessionStory twice;
  twice.write({SessionStory::create("/n/a", "1")});
  twice.ask(lost);
  twice.connect();
  twice.read(Kind::Data, "/n/a");
  twice.ask(lost);
  // This is the second delete, because the read before it returned the znode.
  twice.commit({SessionStory::erase("/n/a")});
  twice.connect();
  twice.read(Kind::Data, "/n/a");
  EXPECT_ACCEPTED(twice.check());
}

TEST(SessionChecker, RejectsADecreasingZxid) {
  SessionStory story;
  story.write({SessionStory::create("/n/a", "1")});
  story.connect();
  story.ping().zxid = 2;
  EXPECT_BROKEN(story.check(), "zxid");
}

TEST(SessionChecker, RejectsAZxidAheadOfTheCluster) {
  SessionStory story;
  story.ping().zxid = 3;
  EXPECT_BROKEN(story.check(), "zxid");
}

TEST(SessionChecker, RejectsWritesAppliedOutOfOrder) {
  SessionStory story;
  story.ask({.kind = Kind::Write, .ops = {SessionStory::set("/n", "1")}});
  story.ask({.kind = Kind::Write, .ops = {SessionStory::set("/n", "2")}});
  story.commit({SessionStory::set("/n", "2")});
  story.commit({SessionStory::set("/n", "1")});
  EXPECT_BROKEN(story.check(), "session-order");
}

TEST(SessionChecker, RejectsASkippedWriteOfAConnection) {
  SessionStory story;
  story.ask({.kind = Kind::Write, .ops = {SessionStory::set("/n", "1")}});
  story.ask({.kind = Kind::Write, .ops = {SessionStory::set("/n", "2")}});
  story.commit({SessionStory::set("/n", "2")});
  EXPECT_BROKEN(story.check(), "session-order");
}

TEST(SessionChecker, RejectsAnAcknowledgedWriteThatIsNotInTheLog) {
  SessionStory story;
  story.write({SessionStory::set("/n", "1")});
  story.log.pop_back();
  EXPECT_BROKEN(story.check(), "session-order");
}

TEST(SessionChecker, RejectsAnAppliedWriteThatWasAnsweredWithAnError) {
  SessionStory story;
  ZnodeReply& reply = story.write({SessionStory::set("/n", "1")});
  reply.error = ZnodeError::BadVersion;
  reply.items.clear();
  EXPECT_BROKEN(story.check(), "session-order");
}

TEST(SessionChecker, RejectsAWriteThatTheClientNeverSent) {
  SessionStory story;
  story.commit({SessionStory::set("/n", "1")});
  EXPECT_BROKEN(story.check(), "session-order");
}

TEST(SessionChecker, RejectsAReplyThatDiffersFromTheLog) {
  SessionStory story;
  story.write({SessionStory::set("/n", "1")}).items[0].stat->version = 7;
  EXPECT_BROKEN(story.check(), "write-answer");
  SessionStory other;
  ZnodeOp next = SessionStory::create("/n/s-", "2");
  next.sequential = true;
  other.write({next}).items[0].path = "/n/s-0000000001";
  EXPECT_BROKEN(other.check(), "write-answer");
  SessionStory third;
  third.write({SessionStory::erase("/n/nothing")}).error = ZnodeError::BadVersion;
  EXPECT_BROKEN(third.check(), "write-answer");
}

TEST(SessionChecker, RejectsASuccessfulReplyToAWriteThatMustFail) {
  SessionStory story;
  std::vector<ZnodeOp> ops{SessionStory::create("/n/a", "1"), SessionStory::create("/n/b", "2")};
  ZnodeRequest& request = story.ask({.kind = Kind::Multi, .ops = ops});
  SessionEntry& entry = story.commit(ops);
  story.answer({.items = {{.path = "/n/a"}, {.path = "/n/b"}}});
  EXPECT_ACCEPTED(story.check());
  request.ops[0].path = entry.ops[0].path = "/m/a";
  EXPECT_BROKEN(story.check(), "write-answer");
}

TEST(SessionChecker, RejectsAReadWithoutItsOwnEarlierWrite) {
  SessionStory story;
  ZnodeReply old = story.read(Kind::Data, "/n");
  story.write({SessionStory::set("/n", "new")});
  story.ask({.kind = Kind::Data, .path = "/n"});
  old.zxid = 3;
  story.answer(old);
  EXPECT_BROKEN(story.check(), "read-answer");
}

TEST(SessionChecker, RejectsAReadWithItsOwnLaterWrite) {
  SessionStory story;
  ZnodeRequest write{.kind = Kind::Write, .ops = {SessionStory::set("/n", "new")}};
  story.ask({.kind = Kind::Data, .path = "/n"});
  story.ask(write);
  story.commit(write.ops);
  const Znodes znodes(story.truth);
  ZnodeReply seen{.value = "new"};
  seen.stat = znodes.find("/n", 3)->stat;
  story.answer(seen);
  ZnodeReply done;
  done.items.push_back({.path = "/n", .stat = znodes.find("/n", 3)->stat});
  story.answer(done);
  EXPECT_BROKEN(story.check(), "read-answer");
}

TEST(SessionChecker, RejectsAReadThatMixesTwoStates) {
  SessionStory story;
  story.write({SessionStory::create("/n/a", "1")});
  story.read(Kind::Children, "/n").names = {"a", "b"};
  EXPECT_BROKEN(story.check(), "read-answer");
}

TEST(SessionChecker, RejectsAnEndBeforeTheTimeout) {
  SessionStory story;
  story.now_ms = 500;
  story.ping();
  story.now_ms = 1300;
  story.end();
  EXPECT_BROKEN(story.check(), "session-early");
  SessionStory other;
  other.now_ms = 500;
  other.ping();
  other.now_ms = 1500;
  other.end();
  EXPECT_ACCEPTED(other.check());
}

TEST(SessionChecker, AcceptsAnEarlyEndAfterClose) {
  SessionStory story;
  story.session.close_sent = story.at();
  story.end();
  EXPECT_ACCEPTED(story.check());
}

TEST(SessionChecker, RejectsAnAbandonedSessionThatDoesNotEnd) {
  SessionStory story;
  story.session.abandoned = story.at();
  EXPECT_BROKEN(story.check(), "session-late");
}

TEST(SessionChecker, RejectsPingsAfterTheEndAndExpiryBeforeIt) {
  SessionStory story;
  story.now_ms = 3000;
  story.end();
  story.tick();
  story.ping();
  EXPECT_BROKEN(story.check(), "session-false-renewal");
  SessionStory other;
  other.connect().refused = true;
  EXPECT_BROKEN(other.check(), "session-false-end");
  SessionStory early;
  early.now_ms = 3000;
  early.end();
  early.log.back().unfinished = 1;  // something is left, and stays
  early.connect().refused = true;
  EXPECT_BROKEN(early.check(), "session-false-end");
}

}  // namespace witan::verify::session_test
