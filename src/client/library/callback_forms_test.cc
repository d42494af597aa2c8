// The waits that take no thread, and the ends of sessions, against a real server.
#include <pthread.h>
#include <signal.h>

#include <chrono>
#include <cstdlib>
#include <future>
#include <memory>
#include <optional>
#include <tuple>
#include <utility>

#include <gtest/gtest.h>

#include "witan/exit.h"
#include "witan/tasks.h"
#include "witan/testing.h"
#include "witan/witan.h"

namespace witan::callback_forms_test {

using namespace std::chrono_literals;

// A second call of the callback throws, which ends the process.
template <class T>
struct Awaited {
  Callback<T> callback() const {
    return [shared = promise](Result<T> result) { shared->set_value(std::move(result)); };
  }
  Result<T> get() const { return promise->get_future().get(); }

  std::shared_ptr<std::promise<Result<T>>> promise = std::make_shared<std::promise<Result<T>>>();
};

class CallbackFormsTest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() {
    ::setenv("WITAN_BIN", WITAN_BUILT_BIN, 0);  // NOLINT(concurrency-mt-unsafe): no test runs yet
  }

  testing::Server server;
  Client client{server.endpoint(), {.timeout = 30s}};
  Session session{client, 600s};
};

TEST_F(CallbackFormsTest, ProgramWaitsForTheLastCallbackOfADestroyedWatch) {
  const Awaited<void> inner_wait;
  std::promise<void> release;
  bool has_returned = false;
  {
    const Watch watch = client.watch("/k/", [&](const auto&) {
      inner_wait.callback()(await_callbacks(client, 30s));
      release.get_future().wait();
      has_returned = true;
    });
    EXPECT_EQ(inner_wait.get().error().code, Code::Refused);
  }
  server.kill();
  EXPECT_EQ(await_callbacks(client, 10ms).error().code, Code::Timeout);
  release.set_value();
  EXPECT_TRUE(await_callbacks(client, 30s));
  EXPECT_TRUE(has_returned);
  EXPECT_TRUE(await_callbacks(Client("no address"), 30s));
}

TEST_F(CallbackFormsTest, CallbacksBlockSignalsButNotThoseOfFaults) {
  std::promise<sigset_t> seen;
  client.get("/k", [&](const auto&) {
    sigset_t mask;
    ::pthread_sigmask(SIG_BLOCK, nullptr, &mask);
    seen.set_value(mask);
  });
  const sigset_t mask = seen.get_future().get();
  EXPECT_EQ(sigismember(&mask, SIGTERM), 1);
  for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL}) EXPECT_EQ(sigismember(&mask, fault), 0);
  EXPECT_TRUE(await_callbacks(client, 30s));
}

TEST_F(CallbackFormsTest, EachWaitForAViewEndsOnceUnlessItIsDropped) {
  const Group observer(client, "/g");
  const Service web(Registry(client), "web");
  const Awaited<GroupView> members;
  const Awaited<ServiceView> instances;
  const GroupView empty = observer.next({}, 30s).value();
  std::ignore = observer.on_next(empty, members.callback());
  const Watch of_group = observer.on_next(empty, members.callback());
  const Watch of_service = web.on_next(web.next({}, 30s).value(), instances.callback());
  const Group member(client, "/g", {});
  const Registration instance(session, "web", {.address = "127.0.0.1", .port = 80});
  EXPECT_EQ(members.get().value().members.size(), 1U);
  EXPECT_EQ(instances.get().value().instances.size(), 1U);
  member.leave();
  EXPECT_TRUE(await_releases(client, 30s));
}

TEST_F(CallbackFormsTest, WaitsOutliveTheirCacheAndQueue) {
  const Awaited<void> cached;
  const Awaited<TaskCounts> idle;
  ASSERT_TRUE(TaskQueue(client, "/q").submit({.id = "a"}));
  const Watch of_cache = Cache(client, "/").on_revision(client.put("/k", "").value() + 1, cached.callback());
  const Watch of_queue = TaskQueue(client, "/q").on_idle(idle.callback());
  ASSERT_TRUE(TaskQueue(client, "/q").cancel("a"));
  EXPECT_TRUE(cached.get());
  EXPECT_EQ(idle.get().value().cancelled, 1U);
}

TEST_F(CallbackFormsTest, ClosedSessionFreesItsLockAndReportsNoLoss) {
  const Watch losses = session.watch_losses([] { ADD_FAILURE() << "the end of a session is no loss"; });
  const Result<Lock> lock = Mutex(session, "/l").lock(30s);
  EXPECT_EQ(Mutex(session, "/l").lock(0s).error().kind, Error::Kind::Busy);
  session.close();
  ASSERT_TRUE(await_releases(client, 30s));
  EXPECT_TRUE(client.list_page({.prefix = "/l/"}).value().entries.empty());
  EXPECT_EQ(Mutex(session, "/l").lock(30s).error().code, Code::Unavailable);
}

TEST_F(CallbackFormsTest, SwapAndPopReturnThePreviousValue) {
  EXPECT_EQ(client.swap("/k", "1").value(), std::nullopt);
  EXPECT_EQ(client.swap("/k", "2").value().value_or(Entry()).value, "1");
  EXPECT_EQ(client.pop("/k").value().value_or(Entry()).value, "2");
}

}  // namespace witan::callback_forms_test
