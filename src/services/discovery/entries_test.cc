#include "services/discovery/entries.h"

#include <gtest/gtest.h>

#include "services/discovery/testing/test_registry.h"

namespace witan::discovery::entries_test {
namespace {

class Entries : public ::testing::Test, protected testing::TestRegistry {
 protected:
  static constexpr const char* kKey = "/consul/l";

  void open(std::string_view id, Release release = {}) {
    put(session_key(id), encode(Session{.node = "n1", .release = release}));
  }
  Entry entry() const {
    return make_entry(kKey, cell_of(view().find(kKey)), cell_of(view().find(below(kAttributes, kKey))));
  }
  Result<Acquired> lock(std::string_view session, std::string_view value = "v") {
    Result<Acquired> acquired = Acquired::Yes;
    TRY(write([&](Draft& draft) { acquired = acquire(draft, read_entry(draft, kKey), session, {value}); }));
    return acquired;
  }
  Result<bool> unlock(std::string_view session, std::string_view value = "v") {
    Result<bool> released = false;
    TRY(write([&](Draft& draft) { released = release(draft, read_entry(draft, kKey), session, {value}); }));
    return released;
  }
  Result<> end(std::string_view session) {
    return write([&](Draft& draft) { end_session(draft, session); });
  }
};

TEST_F(Entries, OnlyTheHolderReleasesAndEachNewHolderRaisesTheLockIndex) {
  open("a");
  open("b");
  EXPECT_FALSE(lock("none"));
  EXPECT_EQ(*lock("a"), Acquired::Yes);
  EXPECT_EQ(*lock("a"), Acquired::Yes);
  EXPECT_EQ(*lock("b"), Acquired::HeldByOther);
  EXPECT_FALSE(*unlock("b"));
  EXPECT_TRUE(*unlock("a"));
  EXPECT_EQ(*lock("b"), Acquired::Yes);
  EXPECT_EQ(entry().attributes.lock_index, 2u);
}

TEST_F(Entries, NewValueKeepsTheLockAndEqualContentIsNoWrite) {
  open("a");
  ASSERT_TRUE(lock("a"));
  const auto set = [](Draft& draft) { set_entry(draft, read_entry(draft, kKey), {"new", 7}); };
  ASSERT_TRUE(write(set));
  EXPECT_EQ(entry().attributes, (Attributes{.flags = 7, .lock_index = 1, .session = "a"}));
  const size_t proposals = client.proposals;
  ASSERT_TRUE(write(set));
  EXPECT_EQ(client.proposals, proposals);
}

TEST_F(Entries, RecreatedEntryHasNoneOfTheOldAttributes) {
  open("a");
  ASSERT_TRUE(lock("a"));
  erase(kKey);
  put(kKey, "again");
  EXPECT_EQ(entry().attributes, Attributes());
}

TEST_F(Entries, EndOfASessionDeletesItsEntryAndStartsTheLockDelay) {
  open("a", {.deletes = true, .lock_delay = seconds(3)});
  open("b");
  ASSERT_TRUE(lock("a"));
  ASSERT_TRUE(end("a"));
  EXPECT_FALSE(entry().cell);
  EXPECT_EQ(*lock("b"), Acquired::InLockDelay);
}

TEST_F(Entries, EndOfASessionReleasesItsLockAtTheQuota) {
  open("a", {.lock_delay = seconds(3)});
  ASSERT_TRUE(lock("a"));
  reach_quota();
  ASSERT_TRUE(end("a"));
  EXPECT_EQ(entry().attributes.session, "");
  EXPECT_TRUE(view().find(below(kLockDelays, kKey)));
}

TEST_F(Entries, ReleaseAtTheQuotaCannotGrowALargeValue) {
  open("a");
  ASSERT_TRUE(lock("a", std::string(5000, 'x')));
  reach_quota();
  EXPECT_FALSE(unlock("a", std::string(5001, 'y')).has_value());
  EXPECT_TRUE(unlock("a", std::string(5000, 'y')).value());
  EXPECT_FALSE(lock("a").has_value());
}

}  // namespace
}  // namespace witan::discovery::entries_test
