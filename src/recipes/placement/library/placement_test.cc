// Placement, Participant and Router against a real server.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <deque>
#include <future>
#include <mutex>
#include <set>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "witan/participant.h"
#include "witan/router.h"
#include "witan/testing.h"

namespace witan::library_placement_test {

using namespace std::chrono_literals;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

Result<> obey(Transition&) { return {}; }

void wait_for_stop(const std::stop_token& stop) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait(lock, stop, [] { return false; });
}

// A participant whose method "who" answers with its state, the keys and the body.
struct Node {
  Node(const Client& client, ParticipantOptions options, TransitionHandler handler)
      : session(client), messenger(session, "/g", {.id = options.id}), me(session, "/p", std::move(options)) {
    me.handle(messenger, "who", [](const PartitionRequest& request, Role& role) {
      std::string reply = role.state();
      for (const std::string& key : request.keys) reply += " " + key;
      return reply + " " + request.call.body;
    });
    EXPECT_TRUE(messenger.start(60s));
    runner = std::jthread(
        [this, handler = std::move(handler)](const std::stop_token& stop) { result = me.run(stop, handler); });
  }

  Session session;
  Messenger messenger;
  Participant me;
  Result<> result;
  std::jthread runner;
};

class LibraryPlacementTest : public ::testing::Test {
 protected:
  // NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread reads the environment
  static void SetUpTestSuite() { ::setenv("WITAN_BIN", WITAN_BUILT_BIN, 0); }

  Node& join(ParticipantOptions options, TransitionHandler handler = obey) {
    return nodes.emplace_back(client, std::move(options), std::move(handler));
  }
  template <class Test>
  PlacementStatus status_when(Test test) {
    for (const auto end = std::chrono::steady_clock::now() + 60s;; std::this_thread::sleep_for(5ms)) {
      PlacementStatus status = placement.status().value();
      if (test(status)) return status;
      if (std::chrono::steady_clock::now() > end) return ADD_FAILURE() << "the placement does not get there", status;
    }
  }
  PlacementStatus settled(size_t participants) {
    return status_when([&](const PlacementStatus& status) {
      return status.settled &&
             std::cmp_equal(std::ranges::count(status.participants, true, &PlacementStatus::Member::live),
                            participants);
    });
  }

  testing::Server server;
  Client client{server.endpoint()};
  Placement placement{client, "/p"};
  Router router{client, "/p"};
  Messenger caller{Session(client), "/g"};
  std::deque<Node> nodes;
};

TEST_F(LibraryPlacementTest, CallsReachTheReplicasOfTheirKeys) {
  ASSERT_TRUE(placement.create({.partitions = 4, .replicas = 2}));
  join({.id = "a", .address = "a:1"});
  join({.id = "b", .address = "b:1"});
  const PlacementStatus status = settled(2);
  const Router fresh(client, "/p/");
  const Route primary = fresh.find("k").value();
  const PlacementStatus::Replica& stored = status.partitions[partition_of("k", 4)].replicas[0];
  EXPECT_EQ(primary, (Route{partition_of("k", 4), stored.participant, stored.participant + ":1", "primary",
                            stored.fencing_token}));
  EXPECT_EQ(fresh.call(caller, "k", "who", "body", 60s)->body, "primary k body");
  std::set<std::string> bodies;
  for (int i = 0; i < 2; ++i) bodies.insert(fresh.call(caller, "k", "who", "", 60s, {.state = "replica"})->body);
  EXPECT_THAT(bodies, ElementsAre("primary k ", "replica k "));

  std::promise<Scattered> answer;
  fresh.scatter(caller, {"a", "b", "c", "d", "e", "f"}, "who", "x", 60s, {},
                [&](Result<Scattered> all) { answer.set_value(*std::move(all)); });
  const Scattered all = answer.get_future().get();
  size_t keys = 0;
  for (const auto& [partition, part] : all.parts) {
    keys += part.keys.size();
    EXPECT_EQ(partition_of(part.keys.back(), 4), partition);
    EXPECT_THAT(part.reply->body, HasSubstr(part.keys.back() + " x"));
    EXPECT_EQ(part.reply->member, status.partitions[partition].replicas[0].participant);
  }
  EXPECT_EQ(keys, 6);
  EXPECT_TRUE(all.missing.empty());
  EXPECT_TRUE(fresh.scatter(caller, {}, "who", "", 60s)->parts.empty());
}

TEST_F(LibraryPlacementTest, EnsureKeepsWhatAnOperatorHasSet) {
  const PlacementSpec spec{.partitions = 2, .replicas = 2};
  ASSERT_TRUE(placement.ensure(spec, {.strict = true}));
  ASSERT_TRUE(placement.update([](PlacementSettings& stored) { stored.durability.min_holders = 2; }));
  ASSERT_TRUE(placement.update([](PlacementSettings& stored) { stored.spec.replicas = 3; }));
  EXPECT_EQ(placement.ensure(spec, {.strict = true}).value(),
            (PlacementSettings{{.partitions = 2, .replicas = 3}, {.strict = true, .min_holders = 2}}));
  EXPECT_THAT(placement.ensure(spec).error().message, HasSubstr("is strict"));
  EXPECT_THAT(placement.ensure({.partitions = 3}, {.strict = true}).error().message, HasSubstr("has 2 partitions"));
  EXPECT_EQ(placement.update([](PlacementSettings& stored) { stored.durability = {}; }).error().code, Code::Invalid);
  EXPECT_THAT(Participant(Session(client), "/p", {.id = "a"}).run({}, obey).error().message,
              HasSubstr("run_with_data"));
}

// A participant that passes on its first transition, and then keeps that transition open if the replica has to copy.
struct DataNode {
  DataNode(const Client& client, const std::string& id, const std::string& storage)
      : me(Session(client), "/p", {.id = id, .address = id + ":1"}),
        runner([this, storage](const std::stop_token& stop) {
          EXPECT_TRUE(me.run_with_data(stop, [this](DataTransition& t) { return take(t); }, {.storage = storage}));
        }) {}

  Result<> take(DataTransition& transition) {
    if (std::exchange(has_begun, true)) return {};
    const std::stop_token stop = transition.stop_token();
    const bool copies = transition.origin() == DataOrigin::Copy;
    promise.set_value(std::move(transition));
    if (copies) wait_for_stop(stop);
    return {};
  }

  bool has_begun = false;
  std::promise<DataTransition> promise;
  std::shared_future<DataTransition> first = promise.get_future();
  Participant me;
  std::jthread runner;
};

TEST_F(LibraryPlacementTest, ReplicateReachesAllHoldersAndRemovesThoseThatFail) {
  ASSERT_TRUE(placement.ensure({.partitions = 1, .replicas = 3}, {.strict = true, .min_holders = 2}));
  const DataNode a(client, "a", "disk a");
  EXPECT_EQ(a.first.get().origin(), DataOrigin::NewPartition);
  const Revision token = settled(1).partitions[0].replicas.at(0).fencing_token;
  const HolderSet holders(placement, 0, token);
  std::string failing;
  std::string sent;
  const auto send = [&](const Holder& holder) -> Result<> {
    sent += holder.id;
    if (holder.id == failing) return Error{Code::Io, "disk"};
    return {};
  };
  EXPECT_THAT(holders.replicate(send).error().message, HasSubstr("1 of the 2 holders"));

  const DataNode b(client, "b", "disk b");
  const DataNode c(client, "c", "disk c");
  EXPECT_EQ(*b.first.get().primary(), (Holder{"a", "disk a", "a:1", "primary", true, true}));
  for (const DataNode* each : {&b, &c}) ASSERT_TRUE(holders.admit(each->first.get().ticket()));
  failing = "b";
  EXPECT_TRUE(holders.replicate(send));
  failing = "c";
  EXPECT_THAT(holders.replicate(send).error().message, HasSubstr("c stays a holder"));
  EXPECT_EQ(sent, "bcc");
  EXPECT_THAT(holders.read()->former, ElementsAre(FormerHolder{"b", "disk b", 1}));
  EXPECT_TRUE(is_lost(HolderSet(placement, 0, token - 1).remove("c").error()));
  EXPECT_EQ(HolderSet(placement, 1, token).read().error().code, Code::Invalid);
}

TEST_F(LibraryPlacementTest, StrictPartitionWaitsUntilTheLossIsAccepted) {
  ASSERT_TRUE(placement.ensure({.partitions = 1}, {.strict = true}));
  {
    const DataNode before(client, "a", "old disk");
    settled(1);
    EXPECT_EQ(placement.accept_data_loss(0).error().code, Code::Refused);
  }
  ASSERT_TRUE(placement.accept_loss());
  const DataNode after(client, "a", "new disk");
  EXPECT_THAT(settled(1).problems, Contains(HasSubstr("a runs with another storage")));
  EXPECT_THAT(placement.accept_data_loss().value(), ElementsAre(0));
  EXPECT_EQ(after.first.get().origin(), DataOrigin::NewEpoch);
  settled(1);
  const DataStatus::Partition partition = placement.data_status().value().partitions[0];
  EXPECT_EQ(partition.waiting, "");
  EXPECT_EQ(partition.data.epoch, 2);
  EXPECT_THAT(partition.data.former, ElementsAre(FormerHolder{"a", "old disk", 1}));
}

TEST_F(LibraryPlacementTest, WrongCallsFailAtOnce) {
  EXPECT_EQ(router.call(caller, "k", "who", "", 60s).error().code, Code::NotFound);
  ASSERT_TRUE(placement.create({.partitions = 1}));
  const Router fresh(client, "/p");
  ASSERT_TRUE(fresh.partitions());  // the short waits below must not include the first read
  EXPECT_EQ(fresh.find("k", 20ms).error().code, Code::Timeout);
  EXPECT_EQ(fresh.call(caller, "k", "who", "", 20ms).error().code, Code::Unavailable);
  Node& node = join({.id = "a"});
  std::atomic<int> runs = 0;
  node.me.handle(node.messenger, "rejects",
                 [&](const auto&, Role&) -> Result<std::string> { return ++runs, Error{Code::NotLeader, "no"}; });
  EXPECT_EQ(fresh.call(caller, "k", "rejects", "", 60s).error().code, Code::Refused);
  EXPECT_EQ(runs, 1);
  EXPECT_EQ(fresh.call(caller, "k", "unknown", "", 60s).error().code, Code::NotFound);
  EXPECT_EQ(fresh.call(caller, "k", "who", "", 60s, {.state = "offline"}).error().code, Code::Invalid);
  EXPECT_EQ(fresh.call(caller, "k", "who", std::string(kMaxCallBody, 'x'), 60s).error().code, Code::Invalid);
  EXPECT_EQ(caller.call("a", "who", "\xff", 60s).error().code, Code::Invalid);
  EXPECT_EQ(fresh.replicas(1).error().code, Code::Invalid);
  EXPECT_EQ(Router(client, "").find("k").error().code, Code::Invalid);
}

TEST_F(LibraryPlacementTest, ScatterRepeatsOnlyThePartitionsThatDidNotRun) {
  ASSERT_TRUE(placement.create({.partitions = 2}));
  std::promise<void> first_ran;
  std::atomic<int> runs = 0;
  Node& node = join({.id = "a"}, [ran = first_ran.get_future().share()](Transition& t) -> Result<> {
    if (t.partition() == 1 && t.to() == "primary") ran.wait();
    return {};
  });
  node.me.handle(node.messenger, "count", [&](const auto&, Role&) {
    if (++runs == 1) first_ran.set_value();
    return "";
  });
  const Scattered all = Router(client, "/p").scatter(caller, {"a", "b", "c", "d", "e", "f"}, "count", "", 60s).value();
  EXPECT_EQ(all.parts.size(), 2);
  EXPECT_TRUE(all.missing.empty());
  EXPECT_EQ(runs, 2);
}

TEST_F(LibraryPlacementTest, HandOverWaitsForAdmittedRequestsAndRejectsNewOnes) {
  ASSERT_TRUE(placement.create({.partitions = 1, .replicas = 2}));
  Node& a = join({.id = "a"});
  settled(1);
  Node& b = join({.id = "b"});
  settled(2);
  EXPECT_EQ(b.me.enter(0).error().code, Code::NotLeader);
  std::optional<Role> request = a.me.enter(0).value();
  const Revision old_token = request->fencing_token();
  const std::stop_token old_stop = request->stop_token();
  std::promise<Result<>> drained;
  const Watch drain = placement.drain("a", {}, [&](Result<> result) { drained.set_value(std::move(result)); });
  status_when([&](const PlacementStatus&) { return !a.me.enter(0).has_value(); });
  std::future<Result<Reply>> call = std::async([&] { return Router(client, "/p").call(caller, "k", "who", "", 60s); });
  EXPECT_EQ(call.wait_for(50ms), std::future_status::timeout);
  EXPECT_TRUE(request->transaction().put("/data", "last write of a").commit());
  request.reset();
  EXPECT_EQ(call.get()->member, "b");
  EXPECT_EQ(drained.get_future().get(), Result<>());
  EXPECT_GT(b.me.enter(0)->fencing_token(), old_token);
  wait_for_stop(old_stop);
}

TEST_F(LibraryPlacementTest, PrimaryServesWhileItsHandOverWaitsForACallThatHangs) {
  ASSERT_TRUE(placement.create({.partitions = 1, .replicas = 2}));
  const std::stop_source noticed;
  const auto on_notice = [noticed](const std::string& line) {
    if (line.contains("waits for a request")) noticed.request_stop();
  };
  Node& a = join({.id = "a", .hand_over = 100ms, .on_notice = on_notice});
  settled(1);
  join({.id = "b"});
  settled(2);
  const std::stop_source returns;
  a.me.handle(a.messenger, "hang", [returns](const PartitionRequest&, Role&) {
    wait_for_stop(returns.get_token());
    return std::string();
  });
  const auto primary = [&] { return router.call(caller, "k", "who", "", 20s).value_or(Reply()).member; };
  EXPECT_EQ(primary(), "a");
  EXPECT_FALSE(router.call(caller, "k", "hang", "", 1s));
  a.runner.request_stop();
  status_when([&](const PlacementStatus&) { return noticed.stop_requested(); });
  EXPECT_EQ(primary(), "a");
  returns.request_stop();
  a.runner.join();
  EXPECT_EQ(primary(), "b");
}

TEST_F(LibraryPlacementTest, RouterKeepsItsTableWhileNoServerAnswers) {
  std::mutex mutex;
  std::vector<Result<std::vector<int>>> changes;
  const Watch watch = router.subscribe([&](Result<std::vector<int>> partitions) {
    const std::lock_guard lock(mutex);
    changes.push_back(std::move(partitions));
  });
  const auto has_changes = [&](size_t count) {
    status_when([&](const auto&) {
      const std::lock_guard lock(mutex);
      return changes.size() >= count;
    });
  };
  EXPECT_EQ(router.partitions().error().code, Code::NotFound);
  ASSERT_TRUE(placement.create({.partitions = 2}));
  has_changes(1);
  status_when([&](const auto&) { return router.partitions().has_value(); });
  join({.id = "a"});
  ASSERT_TRUE(router.call(caller, "k", "who", "", 60s));
  has_changes(2);
  server.pause();
  EXPECT_EQ(router.find("k", 0s)->id, "a");
  EXPECT_TRUE(router.call(caller, "k", "who", "", 60s));
  server.resume();
  const std::lock_guard lock(mutex);
  EXPECT_THAT(changes, Contains(Result<std::vector<int>>(std::vector{0, 1})));
}

TEST_F(LibraryPlacementTest, HandlersThatThrowOrTimeOutNeedAReset) {
  ASSERT_TRUE(placement.create({.partitions = 2, .transition_timeout = 1s}));
  std::atomic<bool> broken = true;
  join({.id = "a"}, [&](Transition& t) -> Result<> {
    if (broken && t.partition() == 0) throw std::runtime_error("boom");
    if (broken) wait_for_stop(t.stop_token());
    EXPECT_EQ(t.from() == "error", t.reason() == TransitionReason::Reset);
    return {};
  });
  const PlacementStatus failed = settled(1);
  EXPECT_EQ(failed.partitions[0].replicas.at(0).error, "the handler threw: boom");
  EXPECT_EQ(failed.partitions[1].replicas.at(0).error, "the transition to replica timed out after 1s");
  broken = false;
  EXPECT_EQ(placement.reset("a", 0), size_t{1});
  EXPECT_EQ(settled(1).partitions[0].replicas.at(0).state, "primary");
  status_when([&](const PlacementStatus& status) {
    return status.participants[0].primaries == 2 || (placement.reset(), false);
  });
  nodes.clear();
}

TEST_F(LibraryPlacementTest, OwnPlannerPlacesTheReplicasAndItsFailureMovesNothing) {
  ASSERT_TRUE(placement.create({.partitions = 3, .own_planner = true}));
  join({.id = "a"});
  join({.id = "b"});
  EXPECT_EQ(placement.control(Session(client), {}).error().code, Code::Invalid);
  const auto planner = [](const PlanRequest& request) -> Result<Assignment> {
    if (request.participants.size() == 3) return Assignment{{"c"}, {"c"}, {"stranger"}};
    if (request.participants.size() == 4) throw std::runtime_error("boom");
    return Assignment(3, {request.participants.at(1).id});
  };
  status_when([](const PlacementStatus& status) { return status.participants.size() == 2; });
  const std::jthread controller([&](const std::stop_token& stop) {
    EXPECT_EQ(placement.control(Session(client), stop, {.name = "boss", .planner = planner}), Result<>());
  });
  EXPECT_EQ(settled(2).participants[1].primaries, 3);
  for (const auto& [id, problem] :
       {std::pair("c", "partition 2 has an id that is not in the request"), {"d", "threw: boom"}}) {
    join({.id = id});
    const PlacementStatus status = status_when([text = problem](const PlacementStatus& each) {
      return !each.problems.empty() && each.problems[0].contains(text);
    });
    EXPECT_EQ(status.controller, "boss");
    EXPECT_EQ(status.participants[1].primaries, 3);
  }
  EXPECT_EQ(placement.plan().error().code, Code::Refused);
  nodes.clear();
}

TEST_F(LibraryPlacementTest, TasksRunAtThePrimaryAndFollowAHandOver) {
  ASSERT_TRUE(placement.create({.partitions = 1, .replicas = 2}));
  Node& a = join({.id = "a"});
  settled(1);
  Node& b = join({.id = "b"});
  settled(2);
  const TaskQueue queue(client, "/q");
  std::promise<void> started;
  const auto work = [&](const Node& node, const std::string& id) {
    return std::jthread([&, id](const std::stop_token& stop) {
      const auto handler = [&](TaskAttempt& task, Role& role) -> Result<std::string> {
        if (task.data() != "long" || id == "b") return id + " " + role.state();
        started.set_value();
        wait_for_stop(task.stop_token());
        return Error{Code::Unavailable, "stopped"};
      };
      EXPECT_EQ(node.me.work(queue, stop, handler), Result<>());
    });
  };
  const std::jthread workers[] = {work(b, "b"), work(a, "a")};
  for (const char* id : {"p0:short", "p1:beyond", "plain"}) queue.submit({.id = id});
  EXPECT_EQ(queue.wait("p0:short", 60s)->result, "a primary");
  for (const char* id : {"p1:beyond", "plain"})
    EXPECT_THAT(queue.wait(id, 60s)->error, HasSubstr("names no partition"));
  queue.submit({.id = partition_task_id(0, "long"), .data = "long", .max_attempts = 1});
  started.get_future().wait();
  EXPECT_EQ(placement.drain("a", 60s), Result<>());
  EXPECT_EQ(queue.wait("p0:long", 60s)->result, "b primary");
}

TEST_F(LibraryPlacementTest, HandOverAsksATaskToStopWhileItsRoleStillCommits) {
  ASSERT_TRUE(placement.create({.partitions = 1, .replicas = 2}));
  std::atomic<int> running = 0;
  std::promise<int> running_at_transition;
  const Node& a = join({.id = "a"}, [&](Transition& step) {
    if (step.from() == "primary") running_at_transition.set_value(running);
    return Result<>();
  });
  settled(1);
  join({.id = "b"});
  settled(2);
  const TaskQueue queue(client, "/q");
  std::promise<void> release;
  const auto handler = [&](TaskAttempt& task, Role& role) -> Result<std::string> {
    ++running;
    if (task.data() == "deaf") return release.get_future().wait(), "late";
    wait_for_stop(task.stop_token());
    EXPECT_TRUE(role.transaction().put("/last", "write").commit());
    --running;
    throw std::runtime_error("stopped");
  };
  const std::jthread worker([&](const std::stop_token& stop) { a.me.work(queue, stop, handler, {.capacity = 2}); });
  queue.submit({.id = "p0:polite", .max_attempts = 1});
  queue.submit({.id = "p0:deaf", .data = "deaf"});
  status_when([&](const PlacementStatus&) { return running == 2; });
  EXPECT_EQ(placement.drain("a", 60s), Result<>());
  release.set_value();
  EXPECT_EQ(running_at_transition.get_future().get(), 1);
  EXPECT_TRUE(client.get("/last"));
  EXPECT_NE(queue.get("p0:polite")->state, TaskState::Failed);
}

TEST_F(LibraryPlacementTest, CreationKeepsTheHoldersOfADeletedDefinition) {
  ASSERT_TRUE(placement.create({.partitions = 2}));
  join({.id = "a"});
  settled(1);
  nodes.clear();
  const auto holders = [&] { return placement.data_status()->partitions.at(1).data.holders.size(); };
  ASSERT_TRUE(client.erase("/p/view/definition"));
  EXPECT_THAT(placement.create({.partitions = 3}).error().message, HasSubstr("the holders of 2 partitions remain"));
  ASSERT_TRUE(placement.create({.partitions = 2}));
  EXPECT_EQ(holders(), 1);
  ASSERT_TRUE(client.erase("/p/view/definition"));
  EXPECT_TRUE(placement.remove());
  EXPECT_EQ(placement.remove().error().code, Code::NotFound);
  ASSERT_TRUE(placement.create({.partitions = 3}));
  EXPECT_EQ(holders(), 0);
}

TEST(LibraryPlanner, PlansWithIdsAndRejectsWrongRequests) {
  PlanRequest request{.spec = {.partitions = 2, .replicas = 2},
                      .participants = {{.id = "b"}, {.id = "a"}},
                      .present = {{"gone", "b"}, {"a"}}};
  EXPECT_EQ(plan_placement(request), (Assignment{{"b", "a"}, {"a", "b"}}));
  request.present.pop_back();
  EXPECT_EQ(plan_placement(request).error().code, Code::Invalid);
  request.present.clear();
  request.participants.push_back({.id = "a"});
  EXPECT_THAT(plan_placement(request).error().message, HasSubstr("a twice"));
}

}  // namespace witan::library_placement_test
