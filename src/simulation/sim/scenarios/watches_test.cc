// Scenarios: watches that could lose or repeat events, or receive events before their start revision. At the end of
// each scenario, the checkers verify the messages of each watch: order, completeness below the last event, atomicity,
// contents, progress.
#include <gtest/gtest.h>

#include <algorithm>

#include "simulation/sim/testing/scenario.h"

namespace witan::sim {
namespace {

using Kind = verify::WatchMessage::Kind;

// Short logs: a member that misses a few entries needs a snapshot.
void forgetful(Plan& plan) {
  plan.settings.snapshot_entries = 10;
  plan.settings.keep_entries = 0;
  plan.settings.inflight_messages = 1;
  plan.settings.append_bytes = 1;
}

verify::WatchAttachment from(int64_t start_revision) {
  return {.begin = "fill/",
          .end = "fill0",
          .start_revision = start_revision,
          .prev_kv = true,
          .progress_notify = true,
          .messages = {}};
}

size_t deletions(const Watch& watch) {
  size_t sum = 0;
  for (const auto& message : watch.attachment().messages) {
    sum += static_cast<size_t>(std::ranges::count_if(message.events, &verify::WatchEvent::deleted));
  }
  return sum;
}

int64_t last_progress(const Watch& watch) {
  int64_t last = 0;
  for (const auto& message : watch.attachment().messages) {
    if (message.kind == Kind::Progress) last = message.header_revision;
  }
  return last;
}

// etcd #18089, #19179: the compacted revision was a deletion, and a watch from this revision did not receive it.
TEST(Watches, ADeletionAtTheCompactedRevisionIsDelivered) {
  Scenario world;
  Client client = world.client(world.follower());
  client.fill(5);
  const int64_t revision = client.erase("fill/3").revision();
  client.fill(3);
  client.compact(revision).expect_ok();
  world.run_for(seconds(2));  // until physical compaction is complete
  Watch at = client.watch(from(revision));
  at.expect_events(4);
  EXPECT_EQ(deletions(at), 1);
  Watch below = client.watch(from(revision - 1));
  below.expect(Kind::Canceled);
  EXPECT_EQ(below.attachment().messages.back().compact_revision, revision);
  world.lose_all_power();
  Watch again = world.client(world.follower()).watch(from(revision));
  again.expect_events(4);
  EXPECT_EQ(deletions(again), 1);
}

// etcd #15271: a member was isolated so long that it needed a snapshot, and its watchers then received events again
// that they already had.
TEST(Watches, AnInstalledSnapshotNeitherRepeatsNorLosesEvents) {
  Scenario world(3, forgetful);
  const MachineId late = world.follower();
  Client client = world.client(world.leader());
  Client there = world.client(late);
  client.fill(10);
  Watch past = there.watch(from(2));
  past.expect_events(10);  // so that these events are not new for the next watch
  Watch present = there.watch(from(0));
  present.expect(Kind::Created);
  client.fill(5);
  past.expect_events(15);
  present.expect_events(5);
  world.isolate(late);
  client.fill(40);
  client.erase("fill/7").expect_ok();
  EXPECT_EQ(past.events(), 15);
  world.heal_network();
  past.expect_events(56);
  present.expect_events(46);
  world.wait_for(late);
  EXPECT_GT(world.world().observer().snapshots_installed(), 0U) << "the scenario needs a snapshot";
  client.fill(5);
  present.expect_events(51);
  world.run_for(seconds(3));
  EXPECT_EQ(past.events(), 61);
  EXPECT_EQ(present.events(), 51);
}

// The same if the missed events are compacted by then: the watch is canceled with the revision from which it can
// continue.
TEST(Watches, AWatchThatMissedCompactedEventsIsCanceled) {
  Scenario world(3, forgetful);
  const MachineId late = world.follower();
  Client client = world.client(world.leader());
  Watch watch = world.client(late).watch(from(0));
  watch.expect(Kind::Created);
  client.fill(5);
  watch.expect_events(5);
  world.isolate(late);
  client.fill(40);
  const int64_t revision = client.erase("fill/7").revision();
  client.compact(revision).expect_ok();
  client.fill(15);
  world.heal_network();
  watch.expect(Kind::Canceled);
  EXPECT_EQ(watch.attachment().messages.back().compact_revision, revision);
  EXPECT_LE(watch.events(), 6U) << "at most one append was in transit";
  world.client(late).watch(from(revision)).expect_events(16);
}

// etcd #20221, #20281: after a snapshot, a watch from a future revision received past events.
TEST(Watches, AWatchFromAFutureRevisionReceivesNoEarlierEvents) {
  Scenario world(3, forgetful);
  const MachineId late = world.follower();
  Client client = world.client(world.leader());
  Client there = world.client(late);
  client.fill(5);  // up to revision 6
  Watch watch = there.watch(from(60));
  watch.expect(Kind::Created);
  world.isolate(late);
  client.fill(43);  // up to revision 49
  world.heal_network();
  world.wait_for(late);
  EXPECT_GT(world.world().observer().snapshots_installed(), 0U) << "the scenario needs a snapshot";
  watch.ask_progress();
  world.run_for(seconds(5));
  EXPECT_EQ(watch.events(), 0);
  EXPECT_EQ(last_progress(watch), 0) << "the watch has not reached its start revision";
  client.fill(15);  // up to revision 64
  watch.expect_events(5);
  world.run_for(seconds(1));
  EXPECT_EQ(watch.events(), 5);
}

// etcd #15220: a watch that was still reading history received a progress notification for events that it did not have
// yet. Here the client requests progress while the watch catches up.
TEST(Watches, ProgressIsNeverAheadOfEvents) {
  for (const size_t buffer : {size_t{1}, size_t{2000}, size_t{64} << 10}) {
    Scenario world(3, [&](Plan& plan) {
      plan.settings.watch_buffer_bytes = buffer;
      plan.network.buffer_bytes = 1000;
      plan.network.most_delay = milliseconds(3);
    });
    Client writer = world.client(world.leader());
    Client client = world.client(world.follower());
    writer.fill(300);
    Watch watch = client.watch(from(2));
    watch.expect(Kind::Created);
    for (int i = 0; i < 20; ++i) {
      watch.ask_progress();
      writer.put("fill/0", "busy " + std::to_string(i));
      world.run_for(milliseconds(2));
    }
    watch.expect_events(320);
    watch.ask_progress();
    EXPECT_TRUE(world.run_until([&] { return last_progress(watch) == 321; }));
  }
}

// etcd #17529: the streams of a slow client were full when a watch was to be canceled because of a compaction, and the
// watch never received another message. Here the client does not read at all in the meantime.
TEST(Watches, ASlowWatchIsCanceledByACompaction) {
  Scenario world(3, [](Plan& plan) {
    plan.settings.watch_buffer_bytes = 1000;
    plan.network.buffer_bytes = 1000;
  });
  Client writer = world.client(world.leader());
  Client client = world.client(world.follower());
  std::vector<Watch> watches;
  for (int i = 0; i < 10; ++i) watches.push_back(client.watch(from(0)));
  for (Watch& watch : watches) watch.expect(Kind::Created);
  client.channel().pause(seconds(5));
  for (int round = 0; round < 5; ++round) {
    int64_t revision = 0;
    for (int i = 0; i < 20; ++i) {
      const std::string value = std::to_string(round * 100 + i) + std::string(8000, 'x');
      revision = writer.put("fill/0", value).revision();
    }
    writer.compact(revision).expect_ok();
    world.run_for(milliseconds(200));
  }
  for (Watch& watch : watches) {
    EXPECT_TRUE(world.run_until([&] {
      return watch.events() == 100 ||
             (!watch.attachment().messages.empty() && watch.attachment().messages.back().kind == Kind::Canceled);
    })) << watch.events();
  }
  EXPECT_TRUE(std::ranges::any_of(watches, [](const Watch& watch) {
    return watch.attachment().messages.back().kind == Kind::Canceled;
  })) << "no watch was canceled";
  // The stream still works.
  Watch fresh = client.watch(from(0));
  fresh.expect(Kind::Created);
  writer.fill(3);
  fresh.expect_events(3);
}

// A slow client without a compaction loses no events. While its watch is behind, it receives no progress notification,
// although several are due (etcd #15220).
TEST(Watches, ASlowWatchLosesNoEvents) {
  Scenario world(3, [](Plan& plan) {
    plan.settings.watch_buffer_bytes = 1;
    plan.network.buffer_bytes = 1000;
  });
  Client writer = world.client(world.leader());
  Client client = world.client(world.follower());
  Watch watch = client.watch(from(0));
  watch.expect(Kind::Created);
  client.channel().pause(seconds(10));
  for (int i = 0; i < 100; ++i) writer.put("fill/0", std::to_string(i) + std::string(8000, 'x')).expect_ok();
  watch.expect_events(100);
}

// Seed 70013048: wait_for_rest() returned while a put whose client had timed out was still in progress. The put was
// applied after the watchers had left, so the checkers reported a missed event.
TEST(Watches, NoPutIsInProgressWhenAWorldRests) {
  Scenario world;
  Client client = world.client(world.leader());
  client.put("a", "1").expect_ok();
  world.run_for(seconds(1));
  // The put must be in the log before its client gives up (core P6), and must not be committed by then.
  const Instant synced = world.world().scheduler().now() + milliseconds(30);
  for (const MachineId machine : {1U, 2U, 3U}) world.member(machine).pace().stall_until(synced);
  client.patience(milliseconds(10)).put("a", "2").expect_unknown();
  const auto& ledger = world.world().observer().ledger();
  const uint64_t given_up_at = ledger.highest().index;
  EXPECT_FALSE(world.world().wait_for_rest(seconds(60)));
  const uint64_t rested_at = ledger.highest().index;
  EXPECT_GT(rested_at, given_up_at);
  world.run_for(seconds(1));
  EXPECT_EQ(ledger.highest().index, rested_at);
}

}  // namespace
}  // namespace witan::sim
