#include "program/cli/program.h"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include "foundation/os/programs/executable.h"
#include "foundation/os/programs/job.h"

namespace witan::cli {
namespace {

bool wants_terminal(int signal) { return signal == SIGTTIN || signal == SIGTTOU; }

}  // namespace

Terminal::Terminal() : fd_(::open("/dev/tty", O_RDWR | O_CLOEXEC)) {
  if (exists()) ::tcgetattr(fd_.get(), &modes_);
}
bool Terminal::is_ours() const { return exists() && ::tcgetpgrp(fd_.get()) == ::getpgrp(); }
void Terminal::give_to(pid_t group) const { ::tcsetpgrp(fd_.get(), group); }
void Terminal::take_back_from(pid_t group) const {
  if (exists() && ::tcgetpgrp(fd_.get()) == group) ::tcsetpgrp(fd_.get(), ::getpgrp());
}
void Terminal::restore_modes() const {
  if (is_ours()) ::tcsetattr(fd_.get(), TCSADRAIN, &modes_);
}

Result<std::unique_ptr<Program>> Program::start(const std::vector<std::string>& words,
                                                const std::vector<std::string>& variables, const Times& times,
                                                SignalQueue& signals) {
  const os::ProgramRules rules{
      .notice = times.notice,
      .survivors = times.awaits_group ? os::Survivors::DaemonsAfterSuccess : os::Survivors::All,
      .unknown_format = os::UnknownFormat::RunsInShell,
      .blocked_signals = signals.former_mask(),
      .awaits_group = times.awaits_group};
  auto tree = os::ProcessTree::prepare({.words = words, .variables = variables, .rules = rules});
  if (!tree) return os::program_error(words[0], tree.error());
  std::unique_ptr<Program> program(new Program(*std::move(tree), signals));
  program->awaits_group_ = times.awaits_group;
  program->allow(times.limit);
  const int error = program->run();
  if (error != 0) return os::program_error(words[0], os::execution_error(error));
  return program;
}

int Program::run() {
  const os::ProgramStatus prepared = tree_->wait_for(os::ProgramStatus::Phase::Prepared);
  if (prepared.start_errno != 0) return prepared.start_errno;
  process_ = prepared.group;
  // The listener joins the group first, so that no Ctrl-C reaches the program unnoticed.
  if (terminal_.exists()) key_listener_.emplace(process_);
  // In a pipeline, another process of the same job may need the terminal. The program is then moved to the foreground
  // only after SIGTTIN or SIGTTOU has stopped the program: see on_stopped().
  has_terminal_ = terminal_.is_ours() && ::isatty(STDIN_FILENO) == 1 && ::isatty(STDOUT_FILENO) == 1;
  if (has_terminal_) terminal_.give_to(process_);
  tree_->run();
  const int error = tree_->wait_for(os::ProgramStatus::Phase::Running).start_errno;
  if (error != 0) terminal_.take_back_from(process_);
  return error;
}

void Program::allow(Duration limit) {
  tree_->allow(limit);
  if (limit > Duration::zero()) resume();
}

std::optional<int> Program::ended() {
  const os::ProgramStatus status = tree_->poll();
  if (status.phase != os::ProgramStatus::Phase::Ended) {
    if (status.suspensions != suspensions_) on_stopped(status.suspended_by);
    suspensions_ = status.suspensions;
    return std::nullopt;
  }
  const bool interrupted = key_listener_ && key_listener_->finish();
  if (interrupted) signals_.note_interrupt();
  terminal_.take_back_from(process_);
  if (status.ended_by != 0) terminal_.restore_modes();
  // The work of a group that was stopped is incomplete, although the program itself has succeeded.
  return status.stopped && status.exit_code == 0 && awaits_group_ ? os::kSignalExitBase + SIGTERM : status.exit_code;
}

void Program::on_stopped(int signal) {
  if (!terminal_.exists()) return;  // No job control: the sender of the stop signal must send SIGCONT.
  stopped_by_ = signal;
  terminal_.take_back_from(process_);
  if (wants_terminal(signal)) has_terminal_ = true;
  if (!wants_terminal(signal) || !terminal_.is_ours()) SignalQueue::stop_job();
}

// Called only after the check that the lock is still held, because hours may have passed since the program was stopped.
void Program::resume() {
  if (stopped_by_ == 0) return;
  // In the background, a program that needs the terminal remains stopped until the user types `fg`.
  if (wants_terminal(stopped_by_) && !terminal_.is_ours()) return;
  if (has_terminal_ && terminal_.is_ours()) terminal_.give_to(process_);
  stopped_by_ = 0;
  send(SIGCONT);
}

}  // namespace witan::cli
