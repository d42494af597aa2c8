// `consul lock`. The main thread handles the signals and the program. One thread renews the session, and another thread
// acquires and then monitors the lock.
#include <algorithm>
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/http/consul_error.h"
#include "foundation/os/loop.h"
#include "foundation/os/pause.h"
#include "foundation/wire/json.h"
#include "program/cli/consul_actions.h"
#include "program/cli/consul_contender.h"
#include "program/cli/program.h"
#include "program/cli/signal_queue.h"
#include "program/cli/terminal.h"
#include "program/cli/until_signal.h"

namespace witan::cli {
namespace {

constexpr Duration kLockSessionTtl = seconds(15);
constexpr Duration kLockRenewal = seconds(2);  // between renewals, and the timeout of a renewal
constexpr Duration kLockNotice = seconds(5);   // from SIGTERM to SIGKILL
constexpr Duration kLockTick = milliseconds(20);
constexpr char kLockFailed[] = "Lock acquisition failed";
constexpr char kLockNotAcquired[] = "Shutdown triggered or timeout during lock acquisition";

ConsulClient stoppable(ConsulClient client, std::stop_token stop) {
  client.stop = std::move(stop);
  return client;
}

// Renews a session, and destroys the session in the destructor.
class RenewedSession {
 public:
  RenewedSession(const env::Loop& clock, const ConsulClient& client, std::string id, Instant requested)
      : clock_(clock), client_(client), id_(std::move(id)), valid_until_(requested + kLockSessionTtl),
        thread_([this](std::stop_token stop) { renew(stoppable(client_, std::move(stop))); }) {}
  // If the request fails, the session expires.
  ~RenewedSession() { (void)client_.call("PUT", ConsulUrl("session/destroy/" + id_)); }

  // The session cannot expire earlier, because the TTL counts from the sending of the last successful renewal.
  Instant valid_until() const { return valid_until_; }
  Instant now() const { return clock_.now(); }

 private:
  void renew(ConsulClient client) {
    client.timeout = kLockRenewal;
    bool failing = false;
    while (os::pause_for(kLockRenewal, client.stop)) {
      const Instant sent = clock_.now();
      const auto renewed = client.call("PUT", ConsulUrl("session/renew/" + id_));
      if (renewed) valid_until_ = sent + kLockSessionTtl;
      if (!renewed && !failing && !client.stop.stop_requested()) {
        print_error("Error renewing the session: " + renewed.error().message);
      }
      failing = !renewed;
    }
  }

  const env::Loop& clock_;
  const ConsulClient& client_;
  const std::string id_;
  std::atomic<Instant> valid_until_;
  std::jthread thread_;
};

// Acquires a lock and monitors the lock until the destructor runs.
class LockMonitor {
 public:
  enum class Phase : uint8_t { Waiting, Failed, Held, Lost };

  // The lock counts as lost after more than `retries` failed reads in a row.
  LockMonitor(const env::Loop& clock, const ConsulClient& client, Contender contender, Instant deadline,
              uint64_t retries)
      : clock_(clock), contender_(std::move(contender)), deadline_(deadline), retries_(retries),
        thread_([this, client](std::stop_token stop) { run(stoppable(client, std::move(stop))); }) {}

  Phase phase() const { return phase_; }
  const Error& error() const { return error_; }  // requires Phase::Failed

 private:
  void run(const ConsulClient& client) {
    const Result<bool> acquired = in_context(kLockFailed, acquire(client));
    if (!acquired.value_or(false)) {
      error_ = acquired ? Error{Code::Timeout, kLockNotAcquired} : acquired.error();
      phase_ = Phase::Failed;
      return;
    }
    phase_ = Phase::Held;
    for (uint64_t failures = 0;;) {
      failures = contender_.refresh(client, kLockSessionTtl) ? 0 : failures + 1;
      if (!contender_.holds() || failures > retries_) break;
      if (failures > 0 && !os::pause_for(seconds(1), client.stop)) break;
    }
    phase_ = Phase::Lost;
  }

  Result<bool> acquire(const ConsulClient& client) {
    for (Duration wait{};;) {
      TRY(contender_.refresh(client, wait));
      if (TRY(contender_.try_acquire(client))) TRY(contender_.refresh(client));
      if (contender_.holds()) return true;
      // The end of a lock-delay changes no entry, so a free lock is polled.
      wait = std::min<Duration>(deadline_ - clock_.now(), contender_.has_room() ? seconds(1) : kLockSessionTtl);
      if (wait <= Duration::zero()) return false;
    }
  }

  const env::Loop& clock_;
  Contender contender_;
  const Instant deadline_;
  const uint64_t retries_;
  Error error_;
  std::atomic<Phase> phase_ = Phase::Waiting;
  std::jthread thread_;
};

std::string script_of(const GoFlags& flags) {
  return fmt::format("{}", fmt::join(flags.arguments.begin() + 1, flags.arguments.end(), " "));
}

Result<std::unique_ptr<Program>> start_lock_program(const GoFlags& flags, Duration limit, SignalQueue& signals) {
  if (!flags.is_on("pass-stdin") && std::freopen("/dev/null", "r", stdin) == nullptr) {
    return fail(Code::Io, "/dev/null cannot be opened");
  }
  std::vector<std::string> words(flags.arguments.begin() + 1, flags.arguments.end());
  if (flags.text("shell") != "false") {
    const char* shell = std::getenv("SHELL");
    words = {shell == nullptr || *shell == '\0' ? "/bin/sh" : shell, "-c", script_of(flags)};
  }
  return Program::start(words, {"CONSUL_LOCK_HELD=true"}, {.limit = limit, .notice = kLockNotice}, signals);
}

// Returns the exit code of the program; nullopt if this function has stopped the program.
std::optional<int> supervise(Program& program, const RenewedSession& session, const LockMonitor& monitor) {
  bool stopped = false;
  for (;;) {
    program.allow(session.valid_until() - session.now());
    const int signal = program.wait(kLockTick);
    const bool lost =
        monitor.phase() == LockMonitor::Phase::Lost || session.valid_until() - session.now() < kLockNotice;
    if (!stopped && (lost || signal == SIGINT || signal == SIGTERM)) {
      if (lost) std::fputs("Lock lost, killing child\n", stderr);
      program.stop();
      stopped = true;
    } else if (signal != 0 && signal != SIGCHLD) {
      program.send(signal);
    }
    if (const std::optional<int> code = program.ended()) return stopped ? std::nullopt : code;
  }
}

Result<std::string> create_lock_session(const ConsulClient& client, const GoFlags& flags) {
  const std::string name = fmt::format("Consul lock for '{}' at '{}'", script_of(flags), flags.arguments[0]);
  wire::JsonWriter out;
  out.open('{').field("Name", flags.text("name", name)).field("TTL", kLockSessionTtl);
  out.field("Behavior", flags.number("n") > 1 ? "delete" : "release").close('}');
  const wire::JsonDocument document(TRY(client.call("PUT", ConsulUrl("session/create"), out.take())).body);
  std::string id = document.root()["ID"].text();
  TRY(document.check());
  return id;
}

// Waits for the lock, and runs the program. Returns the exit code of the command.
Result<int> run_with_lock(const RenewedSession& session, const LockMonitor& monitor, const GoFlags& flags,
                          SignalQueue& signals) {
  if (flags.is_on("verbose")) print_line("Attempting lock acquisition");
  while (monitor.phase() == LockMonitor::Phase::Waiting) {
    const int signal = signals.wait(kLockTick);
    if (signal == SIGTSTP) SignalQueue::stop_job();
    if (asks_to_end(signal)) return fail(Code::Timeout, kLockNotAcquired);
  }
  if (monitor.phase() == LockMonitor::Phase::Failed) return monitor.error();
  if (monitor.phase() == LockMonitor::Phase::Lost || session.valid_until() <= session.now()) {
    return fail(Code::Refused, fmt::format("{}: the lock was lost before the start of the program", kLockFailed));
  }
  if (flags.is_on("verbose")) print_line("Starting handler");
  const Duration limit = session.valid_until() - session.now();
  const auto program = TRY(in_context("Error starting handler", start_lock_program(flags, limit, signals)));
  const std::optional<int> code = supervise(*program, session, monitor);
  if (code.value_or(0) != 0) std::fprintf(stderr, "Error running handler: exit status %d\n", *code);
  return flags.is_on("child-exit-code") && code != 0 ? 2 : 0;
}

struct LockRequest {
  std::string prefix;
  Instant deadline;
  const GoFlags& flags;
};

// One attempt with a session of its own. Until `signals` exists, a signal ends the process at once.
Result<int> lock_once(const env::Loop& clock, const ConsulClient& client, const LockRequest& request,
                      std::optional<SignalQueue>& signals) {
  const GoFlags& flags = request.flags;
  const Instant start = clock.now();
  ConsulClient creator = client;
  if (signals) creator.timeout = kLockNotice;  // because a signal waits for this request
  const std::string id = TRY(in_context(kLockFailed, create_lock_session(creator, flags)));
  if (!signals) signals.emplace();  // before the threads, which inherit the signal mask
  const RenewedSession session(clock, client, id, start);
  Contender contender(request.prefix, flags.number("n", 1), id);
  const Result<int> code =
      run_with_lock(session, LockMonitor(clock, client, contender, request.deadline, flags.number("monitor-retry", 3)),
                    flags, *signals);
  // Also after a failure, because a session that ends with a lock starts a lock-delay.
  const Result<> released = in_context("Lock release failed", contender.release(client));
  if (signals->interrupted()) signals->end_by_interrupt();
  if (code && !released) return released.error();
  return code;
}

// Whether the program has not started, and the request itself is not at fault.
bool may_lock_later(const Error& error) {
  return error.message.starts_with(kLockFailed) && error.code != Code::Invalid && http::consul_status(error) != 400;
}

}  // namespace

Result<int> consul_lock(const ConsulClient& client, const GoFlags& flags) {
  if (flags.number("n", 1) == 0) return fail(Code::Invalid, "Lock holder limit must be positive");
  if (flags.arguments.size() < 2) return fail(Code::Invalid, "Key prefix and child command must be specified");
  const std::optional<Duration> timeout = wire::parse_duration(flags.text("timeout", flags.text("try", "0")));
  if (!timeout) return fail(Code::Invalid, "Timeout must be a positive duration, such as 10s");
  // Go's client cleans the path, and both clients must use the same key.
  std::string prefix = std::filesystem::path('/' + flags.arguments[0] + '/').lexically_normal();
  prefix.erase(0, prefix.find_first_not_of('/'));

  ConsulClient current = client;
  current.stale = false;
  current.timeout = 2 * kLockSessionTtl;
  const os::Loop clock("clock");
  const LockRequest request{prefix, *timeout == Duration::zero() ? Instant::never() : clock.now() + *timeout, flags};
  std::optional<SignalQueue> signals;
  for (std::string shown;;) {
    Result<int> code = lock_once(clock, current, request, signals);
    if (code || !flags.is_on("keep-trying") || !may_lock_later(code.error()) || clock.now() >= request.deadline)
      return code;
    if (code.error().message != shown) print_error(code.error().message + "; trying again");
    shown = code.error().message;
    if (!signals) signals.emplace();
    const int signal = wait_for_end_signal(*signals, kLockRenewal);
    if (signals->interrupted()) signals->end_by_interrupt();
    if (signal != 0) return fail(Code::Timeout, kLockNotAcquired);
  }
}

}  // namespace witan::cli
