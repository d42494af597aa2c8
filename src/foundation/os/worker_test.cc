#include "foundation/os/worker.h"

#include <atomic>
#include <future>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "foundation/os/loop.h"

namespace witan::os {
namespace {

TEST(Worker, RunsWorkInOrderOffTheLoopAndDoneOnIt) {
  LoopThread thread("loop");
  Worker worker(thread.loop(), "worker");
  std::promise<std::thread::id> loop_id;
  thread.loop().post([&] { loop_id.set_value(std::this_thread::get_id()); });
  const std::thread::id on_loop = loop_id.get_future().get();

  std::vector<int> worked;    // worker only
  std::vector<int> reported;  // loop only
  std::atomic<bool> wrong_thread = false;
  std::promise<void> all;
  thread.loop().post([&] {
    for (int i = 0; i < 100; ++i) {
      worker.run(
          [&, i] {
            if (std::this_thread::get_id() == on_loop) wrong_thread = true;
            worked.push_back(i);
          },
          [&, i] {
            if (std::this_thread::get_id() != on_loop) wrong_thread = true;
            reported.push_back(i);
            if (i == 99) all.set_value();
          });
    }
  });
  all.get_future().get();
  EXPECT_FALSE(wrong_thread);
  ASSERT_EQ(worked.size(), 100u);
  for (int i = 0; i < 100; ++i) {
    EXPECT_EQ(worked[i], i);
    EXPECT_EQ(reported[i], i);
  }
}

TEST(Worker, DestructorFinishesSubmittedWork) {
  LoopThread thread("loop");
  std::promise<void> gate;
  int worked = 0;
  std::atomic<int> reported = 0;
  {
    Worker worker(thread.loop(), "worker");
    std::promise<void> queued;
    thread.loop().post([&] {
      worker.run([&] { gate.get_future().wait(); }, nullptr);
      for (int i = 0; i < 10; ++i) worker.run([&] { ++worked; }, [&] { ++reported; });
      queued.set_value();
    });
    queued.get_future().wait();
    gate.set_value();
  }
  EXPECT_EQ(worked, 10);
  thread.stop();
  EXPECT_EQ(reported, 10);
}

}  // namespace
}  // namespace witan::os
