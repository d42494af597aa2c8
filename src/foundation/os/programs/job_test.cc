#include "foundation/os/programs/job.h"

#include <gtest/gtest.h>

namespace witan::os::job_test {
namespace {

Job shell(std::string script) { return {.words = {"sh", "-c", std::move(script)}}; }

TEST(Job, InputVariablesAndBothOutputsArrive) {
  Job job = shell("cat; echo \"$WHAT\" >&2; exit 3");
  job.input = std::string(300'000, 'x');
  job.variables = {"WHAT=broken"};
  const JobResult result = run_job(job).value();
  EXPECT_TRUE(result.output == job.input);
  EXPECT_EQ(result.failure(), "exit code 3: broken");
  EXPECT_FALSE(result.stopped);
}

TEST(Job, BackgroundProcessDoesNotDelayTheResult) {
  EXPECT_EQ(run_job(shell("sleep 1000 & echo done")).value().output, "done\n");
}

TEST(Job, AwaitedGroupFinishesOrCountsAsStopped) {
  Job job = shell("(sleep 0.5; echo late) &");
  job.awaits_group = true;
  const JobResult finished = run_job(job).value();
  EXPECT_EQ(finished.output, "late\n");
  EXPECT_FALSE(finished.stopped);
  job.words.back() = "sleep 1000 &";
  job.timeout = milliseconds(500);
  EXPECT_TRUE(run_job(job).value().stopped);
}

TEST(Job, EndlessOutputAndMissingProgramAreErrors) {
  EXPECT_EQ(run_job(shell("yes")).error().code, Code::Exhausted);
  EXPECT_EQ(run_job({.words = {"/no/such/program"}}).error().code, Code::NotFound);
}

TEST(Job, StopAndLossEndTheJob) {
  const std::stop_source stop;
  stop.request_stop();
  Job job = shell("trap '' TERM; sleep 1000");
  job.stop = stop.get_token();
  job.notice = milliseconds(50);
  EXPECT_TRUE(run_job(job).value().stopped);
  job.stop = {};
  job.timeout = milliseconds(1);
  EXPECT_TRUE(run_job(job).value().stopped);
  job.timeout = Duration::max();
  job.remaining = [] { return Duration::zero(); };
  EXPECT_TRUE(run_job(job).value().stopped);
}

}  // namespace
}  // namespace witan::os::job_test
