// `witan lock` and `witan elect`.
#include <unistd.h>

#include <cstdio>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/library/access.h"
#include "client/library/engine.h"
#include "foundation/base/printable.h"
#include "program/cli/actions.h"
#include "program/cli/ending.h"
#include "program/cli/keep_trying.h"
#include "program/cli/key_text.h"
#include "program/cli/program.h"
#include "program/cli/until_signal.h"
#include "witan/election.h"
#include "witan/exit.h"
#include "witan/holding.h"
#include "witan/mutex.h"
#include "witan/session.h"

namespace witan::cli {
namespace {

// "the lock /locks/a"
std::string title_of(const Hold& options) {
  return (options.election ? "the leadership of " : "the lock ") + one_line_of(options.name);
}

std::string host_name() {
  char name[256] = {};  // HOST_NAME_MAX is 64
  ::gethostname(name, sizeof name - 1);
  return name;
}

Result<Holding> obtain(const Client& client, const Hold& options, const Wait& wait) {
  // A program is stopped after 70 % of the TTL without a renewal, and a renewal at a silent member takes 25 %. So
  // renewals after 10 % leave 35 % to reach another member, whereas the usual third would leave 12 %.
  constexpr int kRenewalsPerTtl = 10;
  if (!options.program.empty())
    library::Access::engine(client)->post([](client::Api& api) { api.set_renewals_per_ttl(kRenewalsPerTtl); });
  const Session session(client, options.ttl);
  if (options.election) return Election(session, options.name).campaign(options.value.value_or(host_name()), wait);
  return Mutex(session, options.name).lock(wait);
}

// Waits for the lock on another thread, because this one receives the signals. A signal ends the wait and becomes the
// value of `ended_by`.
Result<Holding> obtain_or_stop(const Client& client, const Hold& options, SignalQueue& signals, int& ended_by) {
  std::stop_source stop;
  const auto work = [&] { return obtain(client, options, Wait(options.wait, stop.get_token())); };
  return run_with_signals(signals, work, [&](int signal) {
    ended_by = signal;
    stop.request_stop();
  });
}

int fail_lost(const Hold& options) {
  std::fprintf(stderr, "witan: %s was lost, because its lease ended or its key was deleted%s\n",
               title_of(options).c_str(), options.program.empty() ? "" : "; the program was stopped");
  return kLost;
}

// The holder checks its deadline this often. The watchdog's limit is renewed at the same time.
Duration interval_of(const Hold& options) { return options.ttl / 50; }

int run_program(const Holding& holding, const Hold& options, SignalQueue& signals) {
  // The names are those of etcdctl.
  const std::vector<std::string> variables = {"ETCD_LOCK_KEY=" + holding.key(),
                                              fmt::format("ETCD_LOCK_REV={}", holding.fencing_token())};
  // The program gets a fifth of the TTL to end by itself. Holding::remaining() is zero a tenth of the TTL before the
  // lease can end in the cluster, so the program is killed before another holder exists.
  const Duration notice = options.ttl / 5;
  const Result<std::unique_ptr<Program>> program = Program::start(
      options.program, variables, {.limit = holding.remaining(), .notice = notice, .awaits_group = true}, signals);
  if (!program) {
    const bool quoted = options.program[0].contains(' ');  // witan lock NAME -- 'ls -l'
    std::fprintf(stderr, "witan: %s%s\n", printable(program.error().message).c_str(),
                 quoted ? "\nRemove the quotes around the whole command, or use sh -c 'COMMAND'." : "");
    return program.error().code == Code::NotFound ? kUnknownProgram : kNotExecutable;
  }
  bool losing = false;
  for (;;) {
    const Duration left = holding.remaining();
    if (left <= notice && !std::exchange(losing, true)) (*program)->stop();
    (*program)->allow(left);
    const int signal = (*program)->wait(interval_of(options));
    if (signal != 0 && signal != SIGCHLD) (*program)->send(signal);
    const bool lost = losing || holding.remaining() == Duration::zero();
    if (const std::optional<int> exit_code = (*program)->ended()) return lost ? fail_lost(options) : *exit_code;
  }
}

int hold_until_signal(const Holding& holding, const Hold& options, const ClientCommand& command, SignalQueue& signals) {
  const std::string line = command.json ? fmt::format("{{{},\"fencing_token\":{}}}\n", json_field("key", holding.key()),
                                                      holding.fencing_token())
                                        : one_line_of(holding.key()) + "\n";
  if (const int printed = print_now(line); printed != kDone) return printed;
  while (holding.remaining() > Duration::zero()) {
    const int signal = signals.wait(interval_of(options));
    if (signal == SIGTSTP) SignalQueue::stop_job();
    if (asks_to_end(signal)) return kDone;
  }
  return fail_lost(options);
}

// After Ctrl-C, releases the lock and ends the calling script, too.
int unless_interrupted(int exit_code, const SignalQueue& signals) {
  if (!signals.interrupted()) return exit_code;
  end_all_clients();
  signals.end_by_interrupt();
}

}  // namespace

int act(const Client& client, const ClientCommand& command, const Hold& options) {
  SignalQueue signals;
  const std::string task = "get " + title_of(options);
  // Also shows that a server answers. Without one, the wait for the lock would not end.
  const Result<Listing> others = client.list(options.name + "/");
  if (!others && !starts_despite(client, others.error())) return fail_reading(command, task, others.error());
  if (others && !others->entries.empty() && ::isatty(STDERR_FILENO) == 1) {
    std::fprintf(stderr, "Waiting for %s. Ctrl-C gives up.\n", title_of(options).c_str());
  }

  int ended_by = 0;
  const Result<Holding> holding = obtain_or_stop(client, options, signals, ended_by);
  if (ended_by != 0) return unless_interrupted(kSignal + ended_by, signals);
  if (!holding && holding.error().code == Code::Timeout) {
    std::fprintf(stderr, "witan: %s was not obtained in time: %s\n", title_of(options).c_str(),
                 printable(holding.error().message).c_str());
    return kNotObtained;
  }
  if (!holding) return fail_reading(command, task, holding.error());
  return options.program.empty() ? hold_until_signal(*holding, options, command, signals)
                                 : unless_interrupted(run_program(*holding, options, signals), signals);
}

int act(const Client& client, const ClientCommand& command, const Observe& options) {
  const std::string name = one_line_of(options.name);
  const std::string task = "observe " + name;
  if (const Result<> found = check_start(client); !found) return fail_reading(command, task, found.error());
  const auto ending = std::make_shared<Ending>();
  const auto on_change = [ending, command, name, task](const Result<Leader>& leader) {
    if (!leader && leader.error().code != Code::NotFound) {
      return ending->end(fail_reading(command, task, leader.error()));
    }
    if (!leader && !command.json) {
      std::fprintf(stderr, "%s has no leader now.\n", name.c_str());
      return;
    }
    const std::string line = !leader        ? "{\"value\":null}\n"
                             : command.json ? json_of(*leader) + "\n"
                                            : one_line_of(leader->value) + "\n";
    if (print_now(line) != kDone) ending->end(kError);
  };
  const Session session(client);
  const Watch subscription = Election(session, options.name).observe(on_change);
  return ending->wait();
}

}  // namespace witan::cli
