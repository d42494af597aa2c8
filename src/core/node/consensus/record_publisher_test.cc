#include "core/node/consensus/record_publisher.h"

#include <gtest/gtest.h>

#include "core/node/testing/test_raft.h"

namespace witan::node {
namespace {

using testing::TestRaft;

MemberRecord published_record() {
  MemberRecord record;
  record.name = "n1";
  record.client_urls = {"http://10.0.0.1:2379"};
  record.directory_uuid = "a";
  return record;
}

TEST(RecordPublisher, LeaderWritesItsOwnRecord) {
  TestRaft member(1);
  member.lead();
  MembershipServer membership({}, member.driver, member);
  RecordPublisher publisher(member.driver, member, membership);
  bool published = false;
  publisher.publish(published_record(), [&] { published = true; });
  EXPECT_FALSE(published) << "the record is not committed yet";
  member.loop.run_for(milliseconds(200));
  EXPECT_TRUE(published);
  const MemberRecord written = record_of(member.driver.raft().committed_configuration().members[0]);
  EXPECT_EQ(written.directory_uuid, "a");
  EXPECT_EQ(written.client_urls, published_record().client_urls);
  EXPECT_EQ(written.peer_urls, record_of(member.members.members[0]).peer_urls) << "not part of the published record";
}

TEST(RecordPublisher, FollowerRepeatsItsRequestToTheLeader) {
  TestRaft member(3);
  member.follow(member.id(1), 1);
  MembershipServer membership({}, member.driver, member);
  RecordPublisher publisher(member.driver, member, membership);
  publisher.publish(published_record(), [] {});
  ASSERT_EQ(member.calls.size(), 1U);
  EXPECT_EQ(member.calls[0].to, member.id(1));
  EXPECT_EQ(member.calls[0].kind, CallKind::Publish);
  EXPECT_EQ(decode_member(member.calls[0].payload.view()).value(), published_record());
  member.reply(0, Blob(""));
  member.loop.run_for(milliseconds(200));
  EXPECT_GT(member.calls.size(), 1U) << "an answer does not mean that the record is committed";
}

TEST(RecordPublisher, NewAddressWaitsForALeaderThatRecordsIt) {  // core M1e
  TestRaft member(3);
  member.follow(member.id(1), 1);
  MembershipServer membership({}, member.driver, member);
  RecordPublisher publisher(member.driver, member, membership);
  MemberRecord moved = record_of(member.members.members[0]);
  moved.peer_urls = {"http://10.0.0.9:2380"};
  bool published = false;
  publisher.publish(moved, [&] { published = true; });
  EXPECT_FALSE(published);
  member.reply(0, Blob(""));
  member.loop.run_for(milliseconds(200));
  EXPECT_FALSE(published);
  member.lead();
  member.loop.run_for(milliseconds(200));
  EXPECT_TRUE(published);
  EXPECT_EQ(record_of(member.driver.raft().committed_configuration().members[0]).moved_to, moved.peer_urls[0]);
}

}  // namespace
}  // namespace witan::node
