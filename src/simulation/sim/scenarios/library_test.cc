// Scenarios about programs that use the C++ client library, and that are paused or cut off for longer than their leases
// last.
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "simulation/sim/recorded_recipes.h"
#include "simulation/sim/testing/scenario.h"
#include "simulation/sim/workload.h"

namespace witan::sim {
namespace {

constexpr Duration kShort = seconds(2);  // a lease
constexpr const char* kLock = "lock";

// An attempt to get a lock, or the lock.
struct LockAttempt {
  client::Ticket ticket = 0;
  std::shared_ptr<std::optional<Code>> failed = std::make_shared<std::optional<Code>>();
  std::shared_ptr<bool> granted = std::make_shared<bool>(false);
};

LockAttempt enter_queue(Program& program, Duration patience = Program::kForever,
                        Program::Recipe recipe = Program::Recipe::Lock) {
  LockAttempt attempt;
  attempt.ticket =
      program.enter(recipe, kLock, patience, [failed = attempt.failed, granted = attempt.granted](const auto& result) {
        if (result) {
          *granted = true;
        } else {
          *failed = result.error().code;
        }
      });
  return attempt;
}

LockAttempt take_lock(Scenario& world, Program& program, Program::Recipe recipe = Program::Recipe::Lock) {
  LockAttempt attempt = enter_queue(program, Program::kForever, recipe);
  EXPECT_TRUE(world.run_until([&] { return *attempt.granted; })) << program.name() << " did not get the lock";
  return attempt;
}

// The number of keys in the queue of the lock.
size_t queue_length(Scenario& world) {
  const verify::Truth& truth = world.world().observer().truth();
  const std::string prefix = std::string(kLibraryPrefix) + kLock + "/";
  return truth.range(prefix, verify::end_of_prefix(prefix), truth.revision()).size();
}

// Sends a fenced write. The result is null until the answer arrives.
std::shared_ptr<std::optional<bool>> fenced_write(Program& program, const LockAttempt& lock) {
  auto written = std::make_shared<std::optional<bool>>();
  program.write(lock.ticket, [written](bool done) { *written = done; });
  return written;
}

// A holder sends a write, and the network delivers it after the lock has another holder.
void delay_a_write(Program::Recipe recipe) {
  Scenario world;
  Program& first = world.program(kShort);
  Program& second = world.program(kShort);
  const LockAttempt lock = take_lock(world, first, recipe);
  for (const MachineId member : world.world().members()) world.partition_one_way(first.machine(), member);
  const auto late = fenced_write(first, lock);
  const LockAttempt next = take_lock(world, second, recipe);
  EXPECT_FALSE(first.holds(lock.ticket));
  const auto good = fenced_write(second, next);
  EXPECT_TRUE(world.run_until([&] { return good->has_value(); }));
  EXPECT_EQ(*good, true);
  world.heal_network();
  EXPECT_TRUE(world.run_until([&] { return late->has_value(); }));
  EXPECT_EQ(*late, false);
}

TEST(Library, ADelayedWriteOfAFormerHolderDoesNotCommit) { delay_a_write(Program::Recipe::Lock); }

TEST(Library, ADelayedWriteOfAFormerLeaderDoesNotCommit) { delay_a_write(Program::Recipe::Election); }

// The answer to a keep-alive is on its way for nearly as long as the client waits for it. Then the client is cut off.
TEST(Library, ALeaseIsCountedFromTheRequestAndNotFromTheAnswer) {
  constexpr Duration kTtl = seconds(20);
  Scenario world;
  Program& holder = world.program(kTtl);
  Program& waiter = world.program(kTtl);
  const LockAttempt lock = take_lock(world, holder);
  const LockAttempt next = enter_queue(waiter);
  const Instant first_deadline = holder.session().deadline();
  world.run_for(kTtl / 3 - milliseconds(500));  // the session sends a keep-alive after a third of the TTL
  for (const MachineId member : world.world().members()) world.partition_one_way(member, holder.machine());
  world.run_for(seconds(2));  // after a longer silence, the client would send its keep-alive to another member
  EXPECT_EQ(holder.session().deadline(), first_deadline);
  world.heal_network();
  EXPECT_TRUE(world.run_until([&] { return holder.session().deadline() != first_deadline; }, milliseconds(300)));
  EXPECT_LT(holder.session().deadline() - first_deadline, kTtl / 3 + milliseconds(100));
  world.isolate(holder.machine());
  EXPECT_TRUE(world.run_until([&] { return *next.granted; }));
  EXPECT_FALSE(holder.holds(lock.ticket));
}

TEST(Library, APausedHolderDoesNotCountOnItsLostLock) {
  Scenario world;
  Program& paused = world.program(kShort);
  Program& next = world.program(kShort);
  const LockAttempt lock = take_lock(world, paused);
  paused.pause(seconds(10));
  take_lock(world, next);
  EXPECT_FALSE(paused.holds(lock.ticket));
  // The program gets a new lease by itself, and can wait for the lock again.
  EXPECT_TRUE(world.run_until([&] { return paused.session().lease() != 0; }));
  EXPECT_FALSE(paused.holds(lock.ticket));
}

TEST(Library, AWaiterStaysBehindTheHolderWhenTheWaiterBetweenThemGivesUp) {
  Scenario world;
  Program& holder = world.program(kShort);
  Program& between = world.program(kShort);
  Program& waiter = world.program(kShort);
  const LockAttempt lock = take_lock(world, holder);
  const LockAttempt gives_up = enter_queue(between, seconds(2));
  world.run_for(milliseconds(500));
  const LockAttempt waits = enter_queue(waiter);
  EXPECT_TRUE(world.run_until([&] { return gives_up.failed->has_value(); }));
  EXPECT_EQ(*gives_up.failed, Code::Timeout);
  world.run_for(seconds(2));
  EXPECT_FALSE(*waits.granted);
  holder.leave(lock.ticket, {});
  EXPECT_TRUE(world.run_until([&] { return *waits.granted; }, seconds(1)));
}

TEST(Library, AWaiterThatLosesItsLeaseEntersTheQueueAgain) {
  Scenario world;
  Program& holder = world.program(kShort);
  Program& waiter = world.program(kShort);
  const LockAttempt lock = take_lock(world, holder);
  const LockAttempt waits = enter_queue(waiter);
  world.run_for(milliseconds(500));
  const client::LeaseId lost = waiter.session().lease();
  world.isolate(waiter.machine());
  world.run_for(seconds(8));
  EXPECT_FALSE(world.lease_exists(lost));
  EXPECT_EQ(queue_length(world), 1u);
  world.heal_network();
  EXPECT_TRUE(world.run_until([&] { return queue_length(world) == 2; }));
  world.run_for(seconds(1));
  EXPECT_FALSE(*waits.granted);
  holder.leave(lock.ticket, {});
  EXPECT_TRUE(world.run_until([&] { return *waits.granted; }, seconds(5)));
}

TEST(Library, AWriteWithALostAnswerIsNotSentAgain) {
  Scenario world;
  Program& program = world.program(kShort);
  const auto outcomes = std::make_shared<std::vector<verify::CallOutcome>>();
  const auto put = [&] { program.put("a", [outcomes](verify::CallOutcome outcome) { outcomes->push_back(outcome); }); };
  put();
  EXPECT_TRUE(world.run_until([&] { return outcomes->size() == 1; }));
  for (const MachineId member : world.world().members()) world.partition_one_way(member, program.machine());
  put();
  const int64_t before = world.world().observer().truth().revision();
  EXPECT_TRUE(world.run_until([&] { return world.world().observer().truth().revision() > before; }));
  for (const MachineId member : world.world().members()) world.world().network().cut(member, program.machine());
  world.heal_network();
  EXPECT_TRUE(world.run_until([&] { return outcomes->size() == 2; }));
  EXPECT_EQ(*outcomes, (std::vector{verify::CallOutcome::Ok, verify::CallOutcome::Unknown}));
  world.run_for(seconds(5));
  EXPECT_EQ(world.world().observer().truth().revision(), before + 1);
}

TEST(Library, AWatchMissesNothingWhileItsClientIsCutOff) {
  Scenario world;
  Program& program = world.program(kShort);
  Client writer = world.client(world.leader());
  program.follow("a");
  const verify::Feed& feed = world.world().history().feeds.back();
  const auto delivered = [&] { return feed.revision() == world.world().observer().truth().revision(); };
  EXPECT_TRUE(world.run_until([&] { return feed.start > 0; }));
  writer.put("a", "1").expect_ok();
  EXPECT_TRUE(world.run_until(delivered));
  for (int round = 0; round < 3; ++round) {
    for (const MachineId member : world.world().members()) world.world().network().refuse(member, program.machine());
    for (int i = 0; i < 3; ++i)
      writer.put("a" + std::to_string(i), "round " + std::to_string(10 * round + i)).expect_ok();
    world.heal_network();
    EXPECT_TRUE(world.run_until(delivered));
  }
}

// The lost answer of a transaction does not tell whether it was executed. A second transaction finds out.
TEST(Library, AnIncrementWithALostAnswerCountsOnce) {
  Scenario world;
  Program& program = world.program(seconds(10));
  RecordedCounter counter(program, "counter");
  const auto outcomes = std::make_shared<std::vector<verify::CallOutcome>>();
  const auto add = [&](int64_t n) {
    counter.add(n, [outcomes](verify::CallOutcome outcome) { outcomes->push_back(outcome); });
  };
  add(1);
  EXPECT_TRUE(world.run_until([&] { return outcomes->size() == 1; }));
  for (const MachineId member : world.world().members()) world.partition_one_way(member, program.machine());
  const int64_t before = world.world().observer().truth().revision();
  add(2);
  EXPECT_TRUE(world.run_until([&] { return world.world().observer().truth().revision() > before; }));
  for (const MachineId member : world.world().members()) world.world().network().cut(member, program.machine());
  world.heal_network();
  EXPECT_TRUE(world.run_until([&] { return outcomes->size() == 2; }));
  EXPECT_EQ(*outcomes, (std::vector{verify::CallOutcome::Ok, verify::CallOutcome::Ok}));
  EXPECT_EQ(world.world().history().counters.begin()->second.reads.back().value, 3);
}

TEST(Library, ACacheLearnsOfDeletionsWhoseHistoryWasCompacted) {
  Scenario world;
  Program& program = world.program(kShort);
  Client writer = world.client(world.leader());
  writer.put("a1", "1").expect_ok();
  writer.put("a2", "2").expect_ok();
  RecordedCache cache(program, "a");
  const auto complete = [&] { return cache.unfinished(world.world().observer().truth()).empty(); };
  EXPECT_TRUE(world.run_until(complete));
  for (const MachineId member : world.world().members()) world.world().network().refuse(member, program.machine());
  writer.erase("a1").expect_ok();
  writer.compact(writer.put("a3", "3").revision()).expect_ok();
  world.heal_network();
  EXPECT_TRUE(world.run_until(complete));
}

TEST(Library, AMemberThatPublishesNewDataKeepsItsPlace) {
  Scenario world;
  std::vector<std::unique_ptr<RecordedGroup>> members;
  const auto complete = [&] {
    return std::ranges::all_of(
        members, [&](const auto& member) { return member->unfinished(world.world().observer().truth()).empty(); });
  };
  for (size_t size = 1; size <= 3; ++size) {
    members.push_back(std::make_unique<RecordedGroup>(world.program(kShort), "group", kShort));
    EXPECT_TRUE(world.run_until([&] { return members.back()->size() == size; }));
    EXPECT_TRUE(world.run_until(complete));
    members.front()->update();
    world.run_for(milliseconds(500));
    EXPECT_TRUE(world.run_until(complete));
  }
}

}  // namespace
}  // namespace witan::sim
