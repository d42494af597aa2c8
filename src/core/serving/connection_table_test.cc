#include "core/serving/connection_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "core/node/testing/fake_client.h"

namespace witan::api {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

using Texts = std::vector<std::string>;

// Records its calls. `on_end` runs in the destructor.
class RecordedConnection {
 public:
  RecordedConnection(uint32_t id, Texts& events) : id_(id), events_(events) {}
  ~RecordedConnection() {
    events_.push_back(fmt::format("end {}", id_));
    if (on_end) on_end();
  }
  RecordedConnection(const RecordedConnection&) = delete;
  RecordedConnection& operator=(const RecordedConnection&) = delete;

  void flush() { events_.push_back(fmt::format("flush {}", id_)); }
  void close() { events_.push_back(fmt::format("close {}", id_)); }
  uint32_t id() const { return id_; }

  Task on_end;

 private:
  const uint32_t id_;
  Texts& events_;
};

class ConnectionTableTest : public ::testing::Test {
 protected:
  RecordedConnection& add() {
    return table->add([this](uint32_t id) { return std::make_unique<RecordedConnection>(id, events); });
  }
  void stop() {
    table->stop(
        seconds(2), [](RecordedConnection& connection) { connection.close(); },
        [this] { events.emplace_back("stopped"); });
  }
  Texts take() { return std::exchange(events, {}); }

  Texts events;
  node::testing::TestLoop loop;
  std::optional<ConnectionTable<RecordedConnection>> table{std::in_place, loop, 3};
};

TEST_F(ConnectionTableTest, ConnectionsAreFlushedOnceATurnInTheOrderOfTheirIds) {
  for (int i = 0; i < 3; ++i) add();
  for (const uint32_t id : {3u, 1u, 3u, 1u}) table->flush_later(id);
  EXPECT_THAT(events, IsEmpty());
  loop.run();
  EXPECT_THAT(take(), ElementsAre("flush 1", "flush 3"));
  table->flush_later(2);
  loop.run();
  EXPECT_THAT(take(), ElementsAre("flush 2"));
}

TEST_F(ConnectionTableTest, NumberOfConnectionsIsLimited) {
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(table->refusal(), "");
    add();
  }
  EXPECT_EQ(table->refusal(), "too many connections");
  table->remove_later(2);
  EXPECT_NE(table->find(2), nullptr) << "the connection may be the caller";
  loop.run();
  EXPECT_EQ(table->find(2), nullptr);
  EXPECT_EQ(table->refusal(), "");
  EXPECT_EQ(add().id(), 4u);
  stop();
  EXPECT_EQ(table->refusal(), "stopping");
}

TEST_F(ConnectionTableTest, StopEndsWhenTheLastConnectionIsRemoved) {
  add();
  add();
  stop();
  loop.run();
  EXPECT_THAT(take(), ElementsAre("close 1", "close 2"));
  table->remove_later(1);
  loop.run();
  EXPECT_THAT(take(), ElementsAre("end 1"));
  stop();
  table->remove_later(2);
  loop.run();
  EXPECT_THAT(take(), ElementsAre("end 2", "stopped", "stopped"));
  EXPECT_EQ(loop.timers(), 0u);
}

TEST_F(ConnectionTableTest, ConnectionsThatAreLeftAfterTheGracePeriodAreDestroyed) {
  add();
  stop();
  loop.run_for(milliseconds(1999));
  EXPECT_THAT(take(), ElementsAre("close 1"));
  loop.run_for(milliseconds(1));
  EXPECT_THAT(take(), ElementsAre("end 1", "stopped"));
}

TEST_F(ConnectionTableTest, StopWithoutConnectionsEndsInALaterTurn) {
  stop();
  EXPECT_THAT(events, IsEmpty());
  loop.run();
  EXPECT_THAT(take(), ElementsAre("stopped"));
}

TEST_F(ConnectionTableTest, TableMayBeDestroyedWhenItHasStopped) {
  add();
  table->stop(seconds(2), [](RecordedConnection&) {}, [this] { table.reset(); });
  table->flush_later(1);
  table->remove_later(1);
  loop.run();
  EXPECT_FALSE(table.has_value());
}

TEST_F(ConnectionTableTest, NoTaskRunsAfterTheTableWasDestroyed) {
  add();
  stop();
  table->flush_later(1);
  table->remove_later(1);
  table.reset();
  EXPECT_THAT(take(), ElementsAre("close 1", "end 1"));
  loop.run_for(seconds(3));
  EXPECT_THAT(events, IsEmpty());
}

TEST_F(ConnectionTableTest, ConnectionIsNotFoundWhileItIsDestroyed) {
  add().on_end = [this] { events.emplace_back(table->find(1) == nullptr ? "not found" : "found"); };
  table->close_all();
  EXPECT_THAT(take(), ElementsAre("end 1", "not found"));
}

TEST_F(ConnectionTableTest, OwnerLearnsOfEachRemovedConnection) {
  table.emplace(loop, 3, [this](uint32_t id, RecordedConnection& connection) {
    events.push_back(fmt::format("removed {} {}", id, connection.id()));
  });
  add();
  add();
  table->remove_later(2);
  loop.run();
  table.reset();
  EXPECT_THAT(take(), ElementsAre("removed 2 2", "end 2", "removed 1 1", "end 1"));
}

}  // namespace
}  // namespace witan::api
