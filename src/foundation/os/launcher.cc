#include "foundation/os/launcher.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/check.h"
#include "foundation/env/timer.h"
#include "foundation/os/descriptor.h"
#include "foundation/os/programs/executable.h"
#include "foundation/os/programs/process_tree.h"
#include "foundation/os/resources.h"

namespace witan::os {
namespace {

// Children are polled, so that no signal handler is needed and endless output costs one read in each interval.
constexpr Duration kChildPollInterval = milliseconds(20);
// From SIGTERM to SIGKILL. Shorter than the shortest interval of a check, so that stopped scripts do not pile up.
constexpr Duration kChildNotice = milliseconds(500);

Error launch_error(const std::string& program, const Error& cause) {
  return {cause.code == Code::Exhausted ? Code::Exhausted : Code::Invalid,
          fmt::format("cannot run {}: {}", program, cause.message)};
}

class SystemLauncher final : public env::Launcher {
 public:
  SystemLauncher(env::Loop& loop, size_t spare) : loop_(loop), descriptors_(descriptor_limit(spare)) {
    std::signal(SIGCHLD, SIG_DFL);  // an inherited SIG_IGN would free the ids of watchdogs too early
  }

  std::unique_ptr<env::Operation> launch(std::vector<std::string> command, size_t max_output, Done done) override;

 private:
  class Child;

  // A program, and the pipe for its output. The pipe stays open during the notice, so that a write is no SIGPIPE.
  struct Started {
    std::unique_ptr<ProcessTree> tree;
    std::unique_ptr<Descriptor> output;
  };

  // Stops the program unless it has ended, and keeps the program until its watchdog has exited.
  void retire(Started program) {
    program.tree->stop();
    retired_.push_back(std::move(program));
    reap();
  }

  // Does not block, because a killed process can hang in the kernel.
  void reap() {
    std::erase_if(retired_, [](const Started& program) { return program.tree->try_reap(); });
    if (!retired_.empty()) timer_.start(kChildPollInterval, [this] { reap(); });
  }

  env::Loop& loop_;
  const int descriptors_;
  std::vector<Started> retired_;
  env::Timer timer_{loop_};
};

class SystemLauncher::Child final : public env::Operation {
 public:
  Child(SystemLauncher& launcher, std::vector<std::string> command, size_t max_output, Launcher::Done done)
      : launcher_(launcher), max_output_(max_output), done_(std::move(done)), timer_(launcher.loop_) {
    timer_.start({}, [this, started = spawn(command)] { started ? poll() : finish(started.error()); });
  }
  ~Child() override {
    if (started_) launcher_.retire(*std::move(started_));
  }

 private:
  Result<> spawn(std::vector<std::string>& command) {
    if (command.empty()) return fail(Code::Invalid, "the command is empty");
    name_ = command[0];
    const Descriptor no_input(::open("/dev/null", O_RDONLY | O_CLOEXEC));
    std::array<int, 2> ends{};
    if (!no_input.valid() || ::pipe2(ends.data(), O_CLOEXEC) != 0) return launch_error(name_, start_error(errno));
    auto reading = std::make_unique<Descriptor>(ends[0]);
    const Descriptor writing(ends[1]);
    if (writing.get() >= launcher_.descriptors_) return launch_error(name_, start_error(EMFILE));
    CHECK(::fcntl(reading->get(), F_SETFL, O_NONBLOCK) == 0);
    Result<std::unique_ptr<ProcessTree>> tree =
        ProcessTree::prepare({.words = std::move(command),
                              .streams = {no_input.get(), writing.get(), writing.get()},
                              .rules = {.notice = kChildNotice, .owner = ProgramOwner::Server}});
    if (!tree) return launch_error(name_, tree.error());
    started_ = Started{*std::move(tree), std::move(reading)};
    started_->tree->run();
    return {};
  }

  void poll() {
    const ProgramStatus status = started_->tree->poll();
    std::array<char, 64 << 10> buffer;
    const ssize_t size = ::read(started_->output->get(), buffer.data(), buffer.size());
    if (size > 0) output_.append(buffer.data(), std::min<size_t>(size, max_output_ - output_.size()));
    if (status.phase != ProgramStatus::Phase::Ended) return timer_.start(kChildPollInterval, [this] { poll(); });
    if (status.start_errno != 0) return finish(launch_error(name_, execution_error(status.start_errno)));
    finish(env::ProgramExit{status.exit_code, std::move(output_)});
  }

  void finish(Result<env::ProgramExit> result) { std::exchange(done_, nullptr)(std::move(result)); }

  SystemLauncher& launcher_;
  const size_t max_output_;
  Launcher::Done done_;
  env::Timer timer_;
  std::string name_;
  std::optional<Started> started_;
  std::string output_;
};

std::unique_ptr<env::Operation> SystemLauncher::launch(std::vector<std::string> command, size_t max_output, Done done) {
  return std::make_unique<Child>(*this, std::move(command), max_output, std::move(done));
}

}  // namespace

std::unique_ptr<env::Launcher> make_launcher(env::Loop& loop, size_t spare_descriptors) {
  return std::make_unique<SystemLauncher>(loop, spare_descriptors);
}

}  // namespace witan::os
