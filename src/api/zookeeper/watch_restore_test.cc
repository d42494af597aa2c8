#include "api/zookeeper/watch_restore.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "api/zookeeper/testing/server_fixture.h"
#include "core/store/acl.h"

namespace witan::api::zookeeper {
namespace {

using store::Revision;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

// The restoration of the watches in a setWatches2 request of a client that has seen revision 5.
class WatchRestoreTest : public ::testing::Test {
 protected:
  void request(const std::vector<std::string>& one_shot, const std::vector<std::string>& persistent,
               const std::vector<std::string>& recursive) {
    const testing::Record body = testing::watches_of(5, one_shot, {}, {}).texts(persistent).texts(recursive);
    const int32_t op = static_cast<int32_t>(OpCode::SetWatches2);
    const std::string packet = testing::Record().i32(kSetWatchesXid).i32(op).bytes(body.done()).done();
    restore_.emplace(std::get<SetWatchesRequest>(decode_request(packet).body), root_, identities_);
  }
  static store::ChangeBatchPtr change(int64_t revision, std::string_view path, Blob acl = {}) {
    auto batch = std::make_shared<store::ChangeBatch>();
    batch->revision = Revision(revision);
    batch->znode_events = std::make_unique<std::vector<store::ZnodeEvent>>();
    batch->znode_events->push_back(
        {.type = store::ZnodeEvent::Type::Created, .path = Blob(path), .acl = std::move(acl), .parent_acl = {}});
    return batch;
  }
  static std::vector<std::string> events(const WatchRestore::Output& output) {
    std::vector<std::string> out;
    for (const auto& event : output.events) {
      out.push_back(fmt::format("{} {}@{}", static_cast<int>(event.type), event.path, event.zxid));
    }
    return out;
  }
  static std::vector<std::string> watches(const WatchRestore::Output& output) {
    std::vector<std::string> out;
    for (const auto& watch : output.watches) {
      out.push_back(fmt::format("{} {}", static_cast<int>(watch.kinds), watch.path));
    }
    return out;
  }

  const Root root_{"/app"};
  const Identities identities_{"127.0.0.1:4711", false};
  const ConfigZnode config_;
  std::optional<WatchRestore> restore_;
};

TEST_F(WatchRestoreTest, PersistentWatchesAreSetWhenTheHistoryHasReachedThePresent) {
  request({}, {"/p"}, {"/r"});
  EXPECT_THAT(watches(restore_->begin(Revision(9))), IsEmpty());
  ASSERT_TRUE(restore_->needs_history());
  EXPECT_EQ(restore_->history_request().from, Revision(6));
  node::History history{.batches = {change(6, "/app/p/x"), change(7, "/app/r/y/z")}, .through = Revision(7)};
  WatchRestore::Output output = restore_->on_history(history);
  EXPECT_THAT(events(output), ElementsAre("4 /p@6", "1 /r/y/z@7"));
  EXPECT_THAT(watches(output), IsEmpty());
  EXPECT_EQ(restore_->history_request().from, Revision(8));
  history = {.batches = {}, .through = Revision(9), .caught_up = true};
  output = restore_->on_history(history);
  EXPECT_THAT(watches(output), ElementsAre("4 /app/p", "8 /app/r"));
  EXPECT_FALSE(restore_->needs_history());
  EXPECT_TRUE(restore_->next_reads().reads.empty());
}

TEST_F(WatchRestoreTest, ClientThatHasSeenThePresentNeedsNoHistory) {
  request({}, {"/p"}, {});
  EXPECT_THAT(watches(restore_->begin(Revision(5))), ElementsAre("4 /app/p"));
  EXPECT_FALSE(restore_->needs_history());
}

TEST_F(WatchRestoreTest, CompactedHistorySetsTheWatchesWithoutEvents) {
  request({}, {"/p"}, {});
  restore_->begin(Revision(9));
  const WatchRestore::Output output = restore_->on_history({.was_compacted = true});
  EXPECT_THAT(events(output), IsEmpty());
  EXPECT_THAT(watches(output), ElementsAre("4 /app/p"));
}

TEST_F(WatchRestoreTest, MissedEventsNeedReadPermission) {
  request({}, {}, {"/"});
  restore_->begin(Revision(9));
  const store::AclEntry other{.permissions = store::perm::kAll, .scheme = "digest", .id = "u:x"};
  const node::History history{.batches = {change(6, "/app/secret", Blob(store::encode_acl({&other, 1})))},
                              .through = Revision(9),
                              .caught_up = true};
  EXPECT_THAT(events(restore_->on_history(history)), IsEmpty());
}

TEST_F(WatchRestoreTest, OneShotWatchFiresIfItsNodeHasChanged) {
  request({"/changed", "/gone", "/kept", "/hidden"}, {}, {});
  restore_->begin(Revision(9));
  EXPECT_EQ(restore_->next_reads().reads.size(), 4u);
  store::ZnodeReadsResult result;
  result.items.resize(4);
  result.items[0].stat.modified = Revision(6);
  result.items[1].reason = store::Reason::ZnodeNotFound;
  result.items[2].stat.modified = Revision(5);
  result.items[3].reason = store::Reason::PermissionDenied;
  const WatchRestore::Output output = restore_->on_znodes(result, config_);
  EXPECT_THAT(events(output), ElementsAre("3 /changed@-1", "2 /gone@-1"));
  EXPECT_THAT(watches(output), ElementsAre("1 /app/kept", "1 /app/hidden"));
  EXPECT_TRUE(restore_->next_reads().reads.empty());
}

}  // namespace
}  // namespace witan::api::zookeeper
