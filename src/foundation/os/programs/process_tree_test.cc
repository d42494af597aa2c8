#include "foundation/os/programs/process_tree.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "foundation/os/programs/descendants.h"

namespace witan::os::process_tree_test {

using Phase = ProgramStatus::Phase;
constexpr Duration kLong = std::chrono::hours(1);

// Starts three processes that ignore SIGTERM and print their ids: in the process group, in a group of its own, and an
// orphan in a session of its own. Each one ends by itself after the time limit of the tests.
const std::string kFamily = R"(
  stay='trap "" TERM; echo $$; exec sleep 900 2>&1'
  sh -c "$stay" &
  read next
  bash -c 'set -m; sh -c "$0" &' "$stay"
  read next
  setsid -f sh -c "$stay"
  read next
)";

// A script of the shell, with pipes for its input and output.
class Script {
 public:
  explicit Script(const std::string& text, const ProgramRules& rules = {.notice = milliseconds(20)}) {
    EXPECT_EQ(::pipe2(input_.data(), O_CLOEXEC), 0);
    EXPECT_EQ(::pipe2(output_.data(), O_CLOEXEC), 0);
    tree = ProcessTree::prepare(
               {.words = {"sh", "-c", text}, .streams = {input_[0], output_[1], STDERR_FILENO}, .rules = rules})
               .value();
    ::close(output_[1]);
  }
  ~Script() {
    tree.reset();  // At the end of its input, the script would exit by itself and leave its daemons.
    for (const int end : {input_[0], input_[1], output_[0]}) ::close(end);
  }

  // Returns an empty line when no process has the output open any more.
  std::string line() {
    std::string text;
    for (char letter = 0; ::read(output_[0], &letter, 1) == 1 && letter != '\n';) text += letter;
    return text;
  }
  bool output_ends() {
    pollfd output{.fd = output_[0], .events = POLLIN};
    return ::poll(&output, 1, 30'000) == 1 && line().empty();
  }
  void proceed() { EXPECT_EQ(::write(input_[1], "\n", 1), 1); }
  // Runs kFamily up to its last line.
  void start_family() {
    tree->run();
    for (int member = 0; member < 3; ++member) {
      if (member > 0) proceed();
      family.push_back(std::stoi(line()));
    }
  }
  // Kills the rest of the family. Returns a letter for each process: 'y' if the process still existed.
  std::string survivors() {
    std::string letters;
    for (const pid_t process : family) letters += ::kill(process, SIGKILL) == 0 ? 'y' : 'n';
    return letters;
  }
  const ProgramStatus& end() { return tree->wait_for(Phase::Ended); }

  std::unique_ptr<ProcessTree> tree;
  std::vector<pid_t> family;

 private:
  std::array<int, 2> input_{};
  std::array<int, 2> output_{};
};

std::string survivors_after(const std::string& last_line, Survivors survivors) {
  Script script(kFamily + last_line, {.notice = milliseconds(20), .survivors = survivors});
  script.start_family();
  script.proceed();
  EXPECT_FALSE(script.end().stopped);
  return script.survivors();
}

TEST(ProcessTree, StopEndsAllDescendantsAndSparesAnotherTree) {
  Script stopped(kFamily);
  Script neighbour(kFamily);
  stopped.start_family();
  neighbour.start_family();
  stopped.tree->stop();
  EXPECT_TRUE(stopped.end().stopped);
  EXPECT_EQ(stopped.survivors(), "nnn");
  EXPECT_EQ(neighbour.survivors(), "yyy");
}

TEST(ProcessTree, DescendantGetsItsNoticeAfterTheEndOfTheProgram) {
  Script script(R"(setsid sh -c 'trap "echo notified; read next; echo cleaned; exit" TERM; echo ready
                                 while :; do sleep 0.05; done' 2> /dev/null; echo continued)",
                {.notice = kLong});
  script.tree->run();
  ASSERT_EQ(script.line(), "ready");
  script.tree->stop();
  EXPECT_EQ(script.line(), "notified");
  EXPECT_NE(script.tree->poll().phase, Phase::Ended);
  script.proceed();
  EXPECT_EQ(script.line(), "cleaned");
  EXPECT_EQ(script.end().ended_by, SIGTERM);
}

TEST(ProcessTree, LimitAndDestructorKillAllDescendantsWithoutNotice) {
  Script limited(kFamily, {.notice = kLong});
  limited.start_family();
  limited.tree->allow(milliseconds(1));
  EXPECT_EQ(limited.line(), "");
  EXPECT_TRUE(limited.end().stopped);

  Script destroyed(kFamily, {.notice = kLong});
  destroyed.start_family();
  destroyed.tree.reset();
  EXPECT_EQ(destroyed.line(), "");
}

TEST(ProcessTree, ProgramThatExitsAfterTheDeathOfItsOwnerLeavesNoProcess) {
  Script script(kFamily + "kill -STOP $PPID; echo $PPID; read next", {.survivors = Survivors::All});
  script.start_family();
  const pid_t program = script.tree->wait_for(Phase::Running).group;
  const Descriptor handle(static_cast<int>(::syscall(SYS_pidfd_open, program, 0)));
  ASSERT_TRUE(handle.valid());
  script.proceed();
  const pid_t watchdog = std::stoi(script.line());
  ::shutdown(script.tree->descriptor(), SHUT_WR);  // as at the death of this process
  script.proceed();
  pollfd exited{.fd = handle.get(), .events = POLLIN};
  ::poll(&exited, 1, -1);
  ::kill(watchdog, SIGCONT);
  script.end();
  EXPECT_EQ(script.survivors(), "nnn");
}

TEST(ProcessTree, DeathOfTheOwnerBeforeTheStartLeavesNoProcess) {
  Script script("echo ran");
  // Unlike shutdown(), the death of a process ends a socket only if no other process has a copy.
  std::array<int, 2> ended{};
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ended.data()), 0);
  ::dup2(ended[0], script.tree->descriptor());
  for (const int end : ended) ::close(end);
  EXPECT_TRUE(script.output_ends());
}

TEST(ProcessTree, ProgramWithoutTimeNeverRuns) {
  Script script("echo ran");
  script.tree->allow(Duration::zero());
  script.tree->run();
  EXPECT_EQ(script.line(), "");
  EXPECT_TRUE(script.end().stopped);
}

TEST(ProcessTree, RulesSelectTheSurvivorsOfAnExit) {
  EXPECT_EQ(survivors_after("exit 1", Survivors::All), "yyy");
  EXPECT_EQ(survivors_after("exit 1", Survivors::Daemons), "nyy");
  EXPECT_EQ(survivors_after("exit 0", Survivors::DaemonsAfterSuccess), "nyy");
  EXPECT_EQ(survivors_after("exit 1", Survivors::DaemonsAfterSuccess), "nnn");
  EXPECT_EQ(survivors_after("kill -KILL $$", Survivors::All), "nnn");
}

TEST(ProcessTree, ProgramThatWasAskedToEndLeavesNoProcess) {
  Script script("trap 'exit 0' TERM" + kFamily + "while :; do sleep 0.05; done 2> /dev/null",
                {.notice = milliseconds(20), .survivors = Survivors::All});
  script.start_family();
  script.proceed();
  script.tree->signal(SIGTERM);
  EXPECT_EQ(script.end().exit_code, 0);
  EXPECT_EQ(script.survivors(), "nnn");
}

TEST(ProcessTree, KillOvertakesADaemonThatKeepsStartingProcesses) {
  Script script(
      "setsid sh -c 'for i in $(seq 200); do setsid -f sleep 900; [ $i = 5 ] && echo ready; done'; read next");
  script.tree->run();
  ASSERT_EQ(script.line(), "ready");
  script.tree->allow(Duration::zero());
  EXPECT_EQ(script.line(), "");
}

TEST(ProcessTree, KilledWatchdogTakesTheProcessGroupAlong) {
  Script script("sleep 900 & kill -KILL $PPID; wait");
  script.tree->run();
  EXPECT_EQ(script.line(), "");
  EXPECT_EQ(script.end().ended_by, SIGKILL);
}

TEST(ProcessTree, WatchdogOutlastsSigtermAndReportsIt) {
  Script script("echo $PPID; read next; exit 3");
  script.tree->run();
  ::kill(std::stoi(script.line()), SIGTERM);
  script.proceed();
  EXPECT_EQ(script.end().exit_code, 3);
  EXPECT_TRUE(script.end().watchdog_signalled);
}

TEST(ProcessTree, FileWithoutAFormatRunsOnlyIfTheRulesAllowIt) {
  const std::string file = ::testing::TempDir() + "witan-no-format-" + std::to_string(::getpid());
  std::ofstream(file) << "exit 5\n";
  ::chmod(file.c_str(), S_IRWXU);
  const auto end_with = [&](UnknownFormat rule) {
    const auto tree = ProcessTree::prepare({.words = {file}, .rules = {.unknown_format = rule}}).value();
    tree->run();
    return tree->wait_for(Phase::Ended);
  };
  EXPECT_EQ(end_with(UnknownFormat::Fails).start_errno, ENOEXEC);
  EXPECT_EQ(end_with(UnknownFormat::RunsInShell).exit_code, 5);
  ::unlink(file.c_str());
}

TEST(Descendants, BothSourcesListTheProcessesAfterTheirParents) {
  Script script(kFamily);
  script.start_family();
  const pid_t program = script.tree->wait_for(Phase::Running).group;
  for (const auto source : {Descendants::fastest_source(), Descendants::Source::AllProcesses}) {
    const Descendants descendants(source);
    const auto listed = descendants.processes();
    EXPECT_LT(std::ranges::find(listed, program), std::ranges::find(listed, script.family[0]));
    // The parent of the last process may exit during the listing.
    EXPECT_EQ(std::ranges::count(listed, script.family[0]), 1);
    EXPECT_EQ(std::ranges::count(listed, script.family[1]), 1);
    EXPECT_EQ(std::ranges::count(listed, ::getpid()), 0);
  }
}

}  // namespace witan::os::process_tree_test
