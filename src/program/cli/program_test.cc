#include "program/cli/program.h"

#include <pthread.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <cstdlib>

#include <gtest/gtest.h>

namespace witan::cli {
namespace {

constexpr Program::Times kProgramTimes{.limit = Duration::max(), .notice = seconds(2)};

class ProgramTest : public ::testing::Test {
 protected:
  ~ProgramTest() override { ::pthread_sigmask(SIG_SETMASK, &signals.former_mask(), nullptr); }

  std::unique_ptr<Program> start(const std::string& script, const std::vector<std::string>& variables = {}) {
    return std::move(Program::start({"sh", "-c", script}, variables, kProgramTimes, signals)).value();
  }
  int exit_code_of(Program& program) {
    for (;;) {
      if (const std::optional<int> exit_code = program.ended()) return *exit_code;
      program.wait(seconds(60));  // ends when the program does
    }
  }

  SignalQueue signals;
};

TEST_F(ProgramTest, ReturnsTheExitCodeOrTheSignal) {
  EXPECT_EQ(exit_code_of(*start("exit 7")), 7);
  EXPECT_EQ(exit_code_of(*start("kill -TERM $$")), 128 + SIGTERM);
}

TEST_F(ProgramTest, PassesSignalsToTheWholeProcessGroup) {
  const auto program = start("sleep 1000 & wait; wait");
  program->send(SIGTERM);
  EXPECT_EQ(exit_code_of(*program), 128 + SIGTERM);
}

TEST_F(ProgramTest, SignalForTheParentReachesTheOwner) {
  const auto program = start("kill -USR1 $PPID; exec sleep 1000");
  int signal = SIGCHLD;
  while (signal == SIGCHLD) signal = signals.wait(seconds(60));
  EXPECT_EQ(signal, SIGUSR1);
}

TEST_F(ProgramTest, ReplacesVariablesOfTheEnvironment) {
  ::setenv("ETCD_LOCK_REV", "4", 1);
  EXPECT_EQ(exit_code_of(*start("test \"$ETCD_LOCK_REV $HOME\" = \"5 $HOME\"", {"ETCD_LOCK_REV=5"})), 0);
  ::unsetenv("ETCD_LOCK_REV");
}

TEST_F(ProgramTest, AMissingProgramIsAnError) {
  const auto missing = Program::start({"/nowhere/program"}, {}, kProgramTimes, signals);
  ASSERT_FALSE(missing);
  EXPECT_EQ(missing.error().code, Code::NotFound);
  EXPECT_EQ(Program::start({"/"}, {}, kProgramTimes, signals).error().code, Code::Io);
}

TEST_F(ProgramTest, IsKilledWhenItsLimitIsNotRenewed) {
  const auto program = start("trap '' TERM; sleep 1000 & wait; wait");
  program->allow(seconds(1000));
  program->allow(milliseconds(20));
  EXPECT_EQ(exit_code_of(*program), 128 + SIGKILL);
}

TEST_F(ProgramTest, IsNotKilledBeforeItsLimit) {
  constexpr Duration kLimit = std::chrono::microseconds(1999);
  for (int round = 0; round < 20; ++round) {
    const auto program = start("exec sleep 1000");
    const auto before = std::chrono::steady_clock::now();
    program->allow(kLimit);
    EXPECT_EQ(exit_code_of(*program), 128 + SIGKILL);
    EXPECT_GE(std::chrono::steady_clock::now() - before, kLimit);
  }
}

TEST_F(ProgramTest, LeavesNoProcessIfItsOwnerDiesBeforeTheFirstLimit) {
  std::array<int, 2> ends{};
  ASSERT_EQ(::pipe(ends.data()), 0);
  const pid_t owner = ::fork();
  if (owner == 0) {
    ::dup2(ends[1], STDOUT_FILENO);
    const auto program = start("setsid sh -c 'kill -KILL $OWNER; sleep 60; echo survived' & wait",
                               {"OWNER=" + std::to_string(::getpid())});
    for (;;) ::pause();
  }
  ::close(ends[1]);
  char byte = 0;
  EXPECT_EQ(::read(ends[0], &byte, 1), 0);
  ::close(ends[0]);
  ::waitpid(owner, nullptr, 0);
}

}  // namespace
}  // namespace witan::cli
