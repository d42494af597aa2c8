#include "foundation/os/pooled_loop.h"

#include <unistd.h>

#include <array>
#include <atomic>
#include <future>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "foundation/os/descriptor.h"
#include "foundation/os/worker.h"

namespace witan::os {
namespace {

struct PooledLoops : ::testing::Test {
  ThreadPool pool{"test"};
  Loop first{"first"};
  Loop second{"second"};
  Worker worker{pool, second, "worker"};
  PooledLoop pooled_first{pool, first};
  PooledLoop pooled_second{pool, second};
};

// A late wake-up from an earlier round may take a loop, so the test asks for one round without a change of thread.
TEST_F(PooledLoops, RequestPassesThroughIdleLoopsAndAWorkerOnOneThread) {
  bool on_one_thread = false;
  for (int round = 0; round < 1000 && !on_one_thread; ++round) {
    std::vector<std::thread::id> threads;
    std::promise<void> done;
    const auto note = [&] { threads.push_back(std::this_thread::get_id()); };
    first.post([&] {
      note();
      second.post([&] {
        note();
        worker.run(note, [&] {
          note();
          done.set_value();
        });
      });
    });
    done.get_future().wait();
    on_one_thread = threads == std::vector(4, threads.front());
  }
  EXPECT_TRUE(on_one_thread);
}

TEST_F(PooledLoops, LoopRunsWhileTheThreadThatLeftItIsBlockedElsewhere) {
  std::promise<void> blocked;
  std::promise<void> timer_ran;
  std::promise<void> released;
  first.post([&] {
    second.post([&] {
      blocked.set_value();
      timer_ran.get_future().wait();
      released.set_value();
    });
  });
  blocked.get_future().wait();
  first.post([&] { first.call_at(first.now() + milliseconds(1), [&] { timer_ran.set_value(); }); });
  released.get_future().wait();
}

TEST_F(PooledLoops, RequestOfABlockedThreadDoesNotHoldBackTheLoop) {
  std::promise<void> posted;
  std::promise<void> ran;
  std::promise<void> released;
  first.post([&] {
    second.post([] {});
    posted.set_value();
    ran.get_future().wait();
    released.set_value();
  });
  posted.get_future().wait();
  second.post([&] { ran.set_value(); });
  released.get_future().wait();
}

TEST_F(PooledLoops, CompletionDoesNotWaitForTheNextWorkOfTheWorker) {
  std::promise<void> completed;
  std::promise<void> released;
  second.post([&] {
    worker.run([] {}, [&] { completed.set_value(); });
    worker.run([&] { completed.get_future().wait(); }, [&] { released.set_value(); });
  });
  released.get_future().wait();
}

TEST_F(PooledLoops, LoopThatIsNeverIdlePassesItsRequestsOn) {
  std::promise<void> finished;
  bool answered = false;  // used on `first`
  Function<void()> spin = [&] { answered ? finished.set_value() : first.post([&] { spin(); }); };
  first.post([&] {
    second.post([&] { first.post([&] { answered = true; }); });
    spin();
  });
  finished.get_future().wait();
  pooled_first.stop();
}

// The start of the loop may run a few of the tasks.
TEST_F(PooledLoops, QuietTasksWaitForTheNextTaskAndRunFirst) {
  constexpr int kPosts = 1000;
  std::promise<void> started;
  first.post([&] { started.set_value(); });
  started.get_future().wait();
  int at_once = 0;  // both are used on `first`
  int ran = 0;
  std::atomic<int> posted = 0;
  for (int i = 0; i < kPosts; ++i) {
    posted = i + 1;
    first.post_quietly([&, i] {
      ++ran;
      if (posted == i + 1) ++at_once;  // the task has run before the next one was posted
    });
    std::promise<void> worked;
    worker.run([&] { worked.set_value(); }, nullptr);
    worked.get_future().wait();
  }
  int ran_before = 0;
  first.post([&] { ran_before = ran; });
  pooled_first.stop();
  EXPECT_EQ(ran_before, kPosts);
  EXPECT_LT(at_once, 10);
}

TEST_F(PooledLoops, QuietTaskRunsBeforeTheNextTimer) {
  std::vector<int> order;
  first.post([&] {
    first.call_at(first.now() + milliseconds(1), [&] {
      order.push_back(2);
      first.stop();
    });
    first.post_quietly([&] { order.push_back(1); });
  });
  pooled_first.wait();
  EXPECT_EQ(order, (std::vector{1, 2}));
}

TEST_F(PooledLoops, TasksOfManySendersRunOneAtATimeAndInOrder) {
  constexpr int kPosts = 20'000;
  std::array<int, 3> next{};  // used on `second`, by sender
  bool ordered = true;
  const auto send = [&](size_t sender, int i) {
    second.post([&, sender, i] { ordered = next.at(sender)++ == i && ordered; });
  };
  std::promise<void> worked;
  for (int i = 0; i < kPosts; ++i) {
    first.post([&, i] { send(0, i); });
    worker.run([&, i] { send(1, i); }, nullptr);
    send(2, i);
  }
  worker.run([&] { worked.set_value(); }, nullptr);
  worked.get_future().wait();
  pooled_first.stop();
  pooled_second.stop();
  EXPECT_TRUE(ordered);
  EXPECT_EQ(next, (std::array{kPosts, kPosts, kPosts}));
}

TEST_F(PooledLoops, StoppedLoopKeepsLaterTasksForItsNextRun) {
  bool ran = false;
  pooled_first.stop();
  first.post([&] { ran = true; });
  first.stop();
  EXPECT_FALSE(ran);
  first.run();
  EXPECT_TRUE(ran);
}

TEST(ThreadPool, StrandRunsEachTimeItsDescriptorIsReadable) {
  std::array<int, 2> ends{};
  ASSERT_EQ(::pipe(ends.data()), 0);
  const Descriptor in(ends[0]);
  const Descriptor out(ends[1]);
  std::promise<void> all;
  ThreadPool pool("test");
  ThreadPool::Strand& strand = pool.add("reader", in.get(), [&] {
    char byte = 0;
    if (::read(in.get(), &byte, 1) == 1 && byte == 'c') all.set_value();
  });
  ASSERT_EQ(::write(out.get(), "abc", 3), 3);
  all.get_future().wait();
  strand.close();
}

}  // namespace
}  // namespace witan::os
