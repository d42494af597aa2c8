#include "simulation/verify/znode_watch.h"

#include <gtest/gtest.h>

#include "simulation/verify/testing/session_story.h"

namespace witan::verify::znode_watch_test {

using Kind = ZnodeRequest::Kind;
using Type = ZnodeEvent::Type;

// The session watches /n/a, and another session changes it at revision 4.
struct Watched : SessionStory {
  Watched() {
    write({create("/n/a", "1")});
    read(Kind::Data, "/n/a", true);
    commit({set("/n/a", "2")}, 8);
  }
};

TEST(ZnodeWatchChecker, AcceptsAnEventBeforeTheReplyWithItsZxid) {
  Watched story;
  story.event(Type::DataChanged, "/n/a", 4);
  story.ping();
  EXPECT_ACCEPTED(story.check_watches());
}

TEST(ZnodeWatchChecker, AcceptsNoEventBeforeAReplyWithItsZxid) {
  Watched story;
  story.ping().zxid = 3;
  EXPECT_ACCEPTED(story.check_watches());
}

TEST(ZnodeWatchChecker, RejectsAnEventAfterTheReplyWithItsZxid) {
  Watched story;
  story.ping();
  story.event(Type::DataChanged, "/n/a", 4);
  EXPECT_BROKEN(story.check_watches(), "watch-missed", "watch-invented");
}

TEST(ZnodeWatchChecker, RejectsAOneShotWatchThatFiresTwice) {
  Watched story;
  story.event(Type::DataChanged, "/n/a", 4);
  story.commit({SessionStory::set("/n/a", "3")}, 8);
  story.event(Type::DataChanged, "/n/a", 5);
  EXPECT_BROKEN(story.check_watches(), "watch-invented");
  Watched other;
  other.event(Type::DataChanged, "/n/a", 4);
  other.event(Type::DataChanged, "/n/a", 4);
  EXPECT_BROKEN(other.check_watches(), "watch-twice");
}

TEST(ZnodeWatchChecker, RejectsEventsWithTheWrongTypeOrPath) {
  Watched story;
  story.event(Type::Deleted, "/n/a", 4);
  EXPECT_BROKEN(story.check_watches(), "watch-invented");
  Watched other;
  other.event(Type::DataChanged, "/n", 4);
  EXPECT_BROKEN(other.check_watches(), "watch-invented");
}

TEST(ZnodeWatchChecker, AcceptsTheEventsOfEachKindOfOneShotWatch) {
  SessionStory story;                      // 2
  story.read(Kind::Exists, "/n/a", true);  // the znode does not exist
  story.read(Kind::Children, "/n", true);
  story.commit({SessionStory::create("/n/a", "1")}, 8);  // 3
  story.event(Type::Created, "/n/a", 3);
  story.event(Type::ChildrenChanged, "/n", 3);
  story.read(Kind::Children, "/n/a", true);
  story.commit({SessionStory::erase("/n/a")}, 8);  // 4
  story.event(Type::Deleted, "/n/a", 4);
  story.ping();
  EXPECT_ACCEPTED(story.check_watches());
}

// ---- Persistent watches -------------------------------------------------------------------------

struct Persistent : SessionStory {
  explicit Persistent(bool recursive) {
    ask({.kind = Kind::AddWatch, .path = "/n", .recursive = recursive});
    answer({});
    commit({create("/n/a", "1")}, 8);  // 3
    commit({set("/n/a", "2")}, 8);     // 4
    commit({erase("/n/a")}, 8);        // 5
  }
};

TEST(ZnodeWatchChecker, AcceptsAllEventsOfPersistentWatches) {
  Persistent story(false);
  story.event(Type::ChildrenChanged, "/n", 3);
  story.event(Type::ChildrenChanged, "/n", 5);
  story.ping();
  EXPECT_ACCEPTED(story.check_watches());
  Persistent deep(true);
  deep.event(Type::Created, "/n/a", 3);
  deep.event(Type::DataChanged, "/n/a", 4);
  deep.event(Type::Deleted, "/n/a", 5);
  deep.ping();
  EXPECT_ACCEPTED(deep.check_watches());
}

TEST(ZnodeWatchChecker, RejectsAMissingEventOfAPersistentWatch) {
  Persistent deep(true);
  deep.event(Type::Created, "/n/a", 3);
  deep.event(Type::Deleted, "/n/a", 5);
  EXPECT_BROKEN(deep.check_watches(), "watch-missed");
}

TEST(ZnodeWatchChecker, RejectsARepeatedEventOfAPersistentWatch) {
  Persistent story(false);
  story.event(Type::ChildrenChanged, "/n", 3);
  story.event(Type::ChildrenChanged, "/n", 3);
  EXPECT_BROKEN(story.check_watches(), "watch-twice");
}

// ---- SetWatches ---------------------------------------------------------------------------------

// The connection broke before the event of revision 4 came, and the client sends its watch on the next connection.
struct Again : Watched {
  explicit Again(bool persistent = false) {
    connect();
    ZnodeRequest request{.kind = Kind::SetWatches};
    request.rewatch.relative = 3;
    (persistent ? request.rewatch.persistent : request.rewatch.data).push_back("/n/a");
    ask(std::move(request));
  }
};

TEST(ZnodeWatchChecker, AcceptsAnEventFromSetWatches) {
  Again story;
  story.event(Type::DataChanged, "/n/a", -1);
  story.answer({});
  story.commit({SessionStory::set("/n/a", "3")}, 8);
  story.ping();  // the watch has fired
  EXPECT_ACCEPTED(story.check_watches());
}

// SetWatches sends one Deleted event for the data watch and one for the child watch, as ZooKeeper does. A third event
// has no watch.
TEST(ZnodeWatchChecker, RequiresADeletedEventForEachWatchInSetWatches) {
  for (const int times : {1, 2, 3}) {
    Watched story;
    story.commit({SessionStory::erase("/n/a")}, 8);
    story.connect();
    ZnodeRequest request{.kind = Kind::SetWatches};
    request.rewatch.relative = 3;
    request.rewatch.data.push_back("/n/a");
    request.rewatch.child.push_back("/n/a");
    story.ask(std::move(request));
    for (int i = 0; i < times; ++i) story.event(Type::Deleted, "/n/a", -1);
    story.answer({});
    if (times == 2) {
      EXPECT_ACCEPTED(story.check_watches());
    } else {
      EXPECT_BROKEN(story.check_watches(), times == 1 ? "watch-again" : "watch-invented");
    }
  }
}

TEST(ZnodeWatchChecker, RejectsAMissingEventFromSetWatches) {
  Again story;
  story.answer({});
  EXPECT_BROKEN(story.check_watches(), "watch-again");
}

TEST(ZnodeWatchChecker, RejectsAMissedEventOfAPersistentWatchAfterSetWatches) {
  Again story(true);
  story.answer({});
  EXPECT_BROKEN(story.check_watches(), "watch-missed");
  Again received(true);
  received.event(Type::DataChanged, "/n/a", 4);
  received.answer({});
  EXPECT_ACCEPTED(received.check_watches());
}

TEST(ZnodeWatchChecker, RejectsAnEventFromSetWatchesWithoutAWatch) {
  Again story;
  story.event(Type::DataChanged, "/n", -1);
  story.event(Type::DataChanged, "/n/a", -1);
  story.answer({});
  EXPECT_BROKEN(story.check_watches(), "watch-invented");
}

}  // namespace witan::verify::znode_watch_test
