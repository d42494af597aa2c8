// Messenger against a real server.
#include "witan/messenger.h"

#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <future>
#include <latch>
#include <memory>
#include <optional>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "witan/group.h"
#include "witan/testing.h"

namespace witan::messenger_test {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

constexpr auto kLong = 30s;

// Blocks handlers and callbacks until the test opens it. Copies share the state.
struct Gate {
  void open() const { promise->set_value(); }
  void pass() const { opened.wait(); }
  std::shared_ptr<std::promise<void>> promise = std::make_shared<std::promise<void>>();
  std::shared_future<void> opened = promise->get_future().share();
};

// The result of an asynchronous call.
template <class T>
struct Later {
  Callback<T> callback() const {
    return [shared = promise](Result<T> value) { shared->set_value(std::move(value)); };
  }
  Result<T> get() { return result.get(); }
  std::shared_ptr<std::promise<Result<T>>> promise = std::make_shared<std::promise<Result<T>>>();
  std::future<Result<T>> result = promise->get_future();
};

class MessengerTest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() {
    ::setenv("WITAN_BIN", WITAN_BUILT_BIN, 0);  // NOLINT(concurrency-mt-unsafe): no other thread reads it
    server = new testing::Server;
  }
  static void TearDownTestSuite() { delete std::exchange(server, nullptr); }

  // A started member whose method "echo" replies with its id and the body.
  Messenger member(const std::string& id, MessengerOptions options = {}) {
    options.id = id;
    Messenger node(Session(client), group, options);
    node.handle("echo", [id](const Request& request) { return id + request.body; });
    const Result<Peer> self = node.start(kLong);
    EXPECT_TRUE(self) << self.error().message;
    return node;
  }

  static inline testing::Server* server = nullptr;
  const std::string group =
      std::string("/messengers/") + ::testing::UnitTest::GetInstance()->current_test_info()->name();
  Client client{server->endpoint()};
  Messenger caller{Session(client), group, {.id = "caller"}};
};

TEST_F(MessengerTest, CallsByIdByBalancingByKeyAndToAll) {
  const Messenger a = member("a", {.data = "zone 1"});
  const Messenger b = member("b");
  const std::vector<Peer> members = *caller.members(kLong, 2);
  EXPECT_EQ(members[0].data, "zone 1");
  EXPECT_EQ(caller.call("b", "echo", "1", kLong)->body, "b1");
  EXPECT_EQ(a.call("a", "echo", "2", kLong)->body, "a2");
  const Reply any = *caller.call(To::any(), "echo", "3", kLong);
  EXPECT_EQ(any.body, any.member + "3");
  for (const char* key : {"k", "l", "m", "n", "o", ""}) {
    EXPECT_EQ(caller.call(To::key(key).idempotent(), "echo", "", kLong)->member, peer_for(members, key)->id);
  }
  EXPECT_EQ(caller.gather("echo", "", kLong, Need::All)->replies.size(), 2u);
  Later<Gathered> scattered;
  caller.scatter("echo", {{"b", "4"}}, kLong, Need::Quorum, scattered.callback());
  EXPECT_EQ(scattered.get()->replies.at(0).body, "b4");
  const std::string largest(kMaxCallBody - 1, 'x');
  EXPECT_TRUE(caller.call("a", "echo", largest, kLong)->body == "a" + largest);
  EXPECT_EQ(caller.members(0s, 3).error().code, Code::Timeout);
}

TEST_F(MessengerTest, MembersAppearInTheViewsOfGroup) {
  const Messenger a = member("a", {.data = "d"});
  const Peer self = a.members(kLong)->at(0);
  EXPECT_THAT(Group(client, group).next({}, kLong)->members,
              ::testing::ElementsAre(GroupMember{self.address, "d", self.incarnation}));
}

TEST_F(MessengerTest, SecondMemberWithAnIdWaitsAndCanStartAgain) {
  const Messenger first = member("a");
  const Messenger second(Session(client), group, {.id = "a"});
  ASSERT_TRUE(second.members(kLong, 1));
  std::stop_source stop;
  stop.request_stop();
  EXPECT_EQ(second.start(stop.get_token()).error().code, Code::Timeout);
  Later<Peer> joined;
  second.start(kLong, joined.callback());
  EXPECT_EQ(second.start(kLong).error().code, Code::Refused);
  const Revision before = first.members(kLong)->at(0).incarnation;
  EXPECT_TRUE(first.leave(kLong));
  EXPECT_GT(joined.get()->incarnation, before);
  EXPECT_TRUE(second.leave(kLong));
  EXPECT_TRUE(first.start(kLong));
  EXPECT_EQ(first.call("a", "echo", "", kLong)->body, "a");
}

TEST_F(MessengerTest, BadInputGetsAClearError) {
  const Messenger a = member("a");
  const auto start_with = [&](MessengerOptions options) {
    return Messenger(Session(client), group, std::move(options)).start(kLong).error();
  };
  EXPECT_EQ(start_with({}).code, Code::Invalid);
  EXPECT_EQ(start_with({.id = "b", .listen = "no port"}).code, Code::Invalid);
  EXPECT_EQ(start_with({.id = "b", .advertise = "a\nb"}).code, Code::Invalid);
  EXPECT_EQ(start_with({.id = "b", .concurrency = 0}).code, Code::Invalid);
  EXPECT_THAT(start_with({.id = "b", .listen = a.members(kLong)->at(0).address}).message, HasSubstr("another program"));
  ASSERT_TRUE(client.put(group + ".~v1/id/b", "foreign"));
  EXPECT_THAT(start_with({.id = "b"}).message, HasSubstr("has no lease"));
  EXPECT_EQ(Messenger(Session(client), "").members(kLong).error().code, Code::Invalid);
  EXPECT_EQ(caller.call("a", "echo", std::string(kMaxCallBody + 1, 'x'), kLong).error().code, Code::Invalid);
  EXPECT_EQ(caller.broadcast("t", std::string(kMaxBroadcastBody + 1, 'x')).error().code, Code::Invalid);
  EXPECT_EQ(caller.call("a", "\xff", "", kLong).error().code, Code::Invalid);
  EXPECT_EQ(caller.call("a", "none", "", kLong).error(),
            (Error{Code::NotFound, "member a did not run the call: it has no method none"}));
  EXPECT_EQ(caller.call("a", "echo", "", -1s).error().code, Code::Timeout);
  EXPECT_TRUE(caller.call("a", "echo", "", std::chrono::hours::max()));
}

TEST_F(MessengerTest, ErrorsAndExceptionsOfHandlersReachTheCaller) {
  const Messenger a = member("a");
  a.handle("error", [](const Request& request) { return Error{Code::Exists, "from " + request.from}; });
  a.handle("throw", [](const Request&) -> std::string { throw std::runtime_error("broken"); });
  a.handle("drop", [](const Request&, const Responder&) {});
  a.handle("*", [](const Request&, const Responder&) { throw 1; });
  EXPECT_EQ(caller.call("a", "error", "", kLong).error(),
            (Error{Code::Exists, "member a failed: from caller", Error::Kind::Handler}));
  EXPECT_EQ(caller.call("a", "throw", "", kLong).error(),
            (Error{Code::Unknown, "member a failed: the handler threw an exception: broken", Error::Kind::Handler}));
  EXPECT_THAT(caller.call("a", "drop", "", kLong).error().message, HasSubstr("without an answer"));
  EXPECT_THAT(caller.call("a", "other", "", kLong).error().message, HasSubstr("threw an exception"));
  EXPECT_TRUE(caller.call("a", "echo", "", kLong));
}

TEST_F(MessengerTest, DeferredHandlerAnswersFromAnotherCall) {
  const Messenger a = member("a");
  const auto outer = std::make_shared<Messenger>(member("b"));
  outer->handle("relay", [weak = std::weak_ptr(outer)](const Request& request, const Responder& respond) {
    weak.lock()->call("a", "echo", request.body, request.deadline - std::chrono::steady_clock::now(),
                      [respond](const Result<Reply>& reply) { respond(reply->body), respond("ignored"); });
  });
  EXPECT_EQ(caller.call("b", "relay", "1", kLong)->body, "a1");
}

// The quick calls make a worker run the handlers between its turns of the loop, so that the first handler which hangs
// leaves the loop unattended.
TEST_F(MessengerTest, HandlerThatHangsHarmsNoOtherMethod) {
  const Messenger a = member("a", {.concurrency = 2, .queue_bytes = 4096});
  const Gate gate;
  const auto running = std::make_shared<std::atomic<int>>(0);
  a.handle("hang", [gate, running](const Request&) { return ++*running, gate.pass(), "late"; });
  for (int i = 0; i < 200; ++i) ASSERT_TRUE(caller.call("a", "echo", "", kLong));
  std::vector<Later<Reply>> hung(4);
  for (Later<Reply>& call : hung) caller.call("a", "hang", "", kLong, call.callback());
  EXPECT_EQ(caller.call("a", "hang", "", kLong).error().code, Code::Exhausted);
  for (int i = 0; i < 200; ++i) ASSERT_TRUE(caller.call("a", "echo", "", kLong));
  EXPECT_LE(*running, 2);
  gate.open();
  for (Later<Reply>& call : hung) EXPECT_EQ(call.get()->body, "late");
}

TEST_F(MessengerTest, HandlersOfOneMethodRunAtOnce) {
  const Messenger a = member("a");
  const auto all = std::make_shared<std::latch>(8);
  a.handle("meet", [all](const Request&) { return all->arrive_and_wait(), "met"; });
  for (int i = 0; i < 200; ++i) ASSERT_TRUE(caller.call("a", "echo", "", kLong));
  std::vector<Later<Reply>> calls(8);
  for (Later<Reply>& call : calls) caller.call("a", "meet", "", kLong, call.callback());
  for (Later<Reply>& call : calls) EXPECT_TRUE(call.get());
}

TEST_F(MessengerTest, StopOfTheCallerStopsTheHandler) {
  const Messenger a = member("a");
  std::stop_source stop;
  const Gate stopped;
  a.handle("wait", [stop, stopped](const Request& request) mutable {
    const std::stop_callback on_stop(request.stop_token, [stopped] { stopped.open(); });
    stop.request_stop();
    return stopped.pass(), "";
  });
  EXPECT_EQ(caller.call("a", "wait", "", stop.get_token()).error().code, Code::Timeout);
  stopped.pass();
  EXPECT_EQ(caller.gather("echo", "", stop.get_token(), Need::Partial)->missing.size(), 1u);
}

TEST_F(MessengerTest, ManyThreadsCallAtOnce) {
  const Messenger a = member("a");
  std::vector<std::jthread> threads(6);
  for (size_t t = 0; t < threads.size(); ++t) {
    threads[t] = std::jthread([&, t] {
      for (int i = 0; i < 300; ++i) {
        const std::string body = std::to_string(t * 1000 + i);
        Later<Reply> later;
        if (i % 3 == 0) caller.call("a", "echo", body, kLong, later.callback());
        ASSERT_EQ((i % 3 == 0 ? later.get() : caller.call("a", "echo", body, kLong))->body, "a" + body);
      }
    });
  }
}

TEST_F(MessengerTest, LeavingMemberIsOutOfTheViewAndFinishesItsCalls) {
  const Messenger a = member("a");
  const Gate entered;
  const Gate gate;
  a.handle("slow", [=](const Request&) { return entered.open(), gate.pass(), "done"; });
  const Gate left;
  const Watch watch = caller.subscribe([left](const Result<GroupEvent>& event) {
    if (event && event->kind == GroupEvent::Kind::Left) left.open();
  });
  Later<Reply> reply;
  caller.call("a", "slow", "", kLong, reply.callback());
  entered.pass();
  EXPECT_EQ(a.leave(10ms).error().code, Code::Timeout);
  left.pass();
  gate.open();
  EXPECT_TRUE(a.leave(kLong));
  EXPECT_EQ(reply.get()->body, "done");
}

TEST_F(MessengerTest, DestructionEndsCallsSubscriptionsAndHandlers) {
  const Gate entered;
  const Gate gate;
  const Gate freed;
  std::optional<Messenger> a = member("a");
  std::shared_ptr<void> owned(nullptr, [freed, copy = client](void*) { copy.get("/any"), freed.open(); });
  a->handle("slow",
            [entered, gate, moved = std::move(owned)](const Request&) { return entered.open(), gate.pass(), "done"; });
  Later<Reply> foreign;
  caller.call("a", "slow", "", kLong, foreign.callback());
  entered.pass();
  Later<std::vector<Peer>> own;
  a->members(Wait::kForever, 2, own.callback());
  const Gate ended;
  const Watch watch = a->subscribe([ended](const Result<GroupEvent>& event) { event ? void() : ended.open(); });
  a.reset();
  EXPECT_EQ(own.get().error().code, Code::Timeout);
  ended.pass();
  gate.open();
  EXPECT_EQ(foreign.get()->body, "done");
  freed.pass();
}

TEST_F(MessengerTest, SlowSubscriberGetsAGap) {
  const Messenger slow(Session(Client(server->endpoint())), group);
  const Gate gate;
  const Gate gap;
  const auto broadcasts = std::make_shared<std::atomic<int>>(0);
  const Watch watch = slow.subscribe([=](const Result<GroupEvent>& event) {
    gate.pass();
    if (event && event->kind == GroupEvent::Kind::Broadcast) ++*broadcasts;
    if (event && event->kind == GroupEvent::Kind::Gap && event->members.size() == 1) gap.open();
  });
  ASSERT_TRUE(slow.members(kLong));
  for (int i = 0; i < 80; ++i) ASSERT_TRUE(caller.broadcast("t", std::string(kMaxBroadcastBody, 'x')));
  const Messenger a = member("a");
  ASSERT_TRUE(slow.members(kLong, 1));
  gate.open();
  gap.pass();
  EXPECT_THAT(broadcasts->load(), ::testing::AllOf(::testing::Ge(60), ::testing::Lt(80)));
}

#ifndef WITAN_TSAN  // ThreadSanitizer does not support a fork while threads run
TEST_F(MessengerTest, ForkedChildGetsErrorsAndLeavesTheMemberAlone) {
  std::optional<Messenger> a = member("a");
  const pid_t child = ::fork();
  if (child == 0) {
    const bool refused = a->call("a", "echo", "", kLong).error().code == Code::Unavailable && !a->leave(kLong);
    a.reset();
    ::_exit(refused ? 0 : 1);
  }
  int status = -1;
  ::waitpid(child, &status, 0);
  EXPECT_EQ(status, 0);
  EXPECT_TRUE(caller.call("a", "echo", "", kLong));
}
#endif

}  // namespace witan::messenger_test
