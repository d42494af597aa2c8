// ProbeQueue: shares the capacity of a Prober, so that hanging targets do not delay the probes of other targets.
//
// A probe is *slow* if it has run for a second and for twice as long as the last answer of its target took, or if the
// last probe of its check failed slowly. Slow probes are entitled to three quarters of the capacity. If other probes
// wait, a slow probe above that share is cancelled without a result, and is repeated within the share. The first probes
// of new checks alternate with the probes of known checks, so that neither kind starves.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <optional>

#include "foundation/base/log.h"
#include "foundation/env/once_per_turn.h"
#include "foundation/env/timer.h"
#include "services/checks/prober.h"

namespace witan::checks {

class ProbeQueue {
 public:
  class Ticket;

  // `loop` and `prober` must outlive the queue, and the queue must outlive its tickets.
  ProbeQueue(env::Loop& loop, Prober& prober, Logger log);

 private:
  using Line = std::list<Ticket*>;

  void dispatch();
  bool start_next();
  void warn();

  env::Loop& loop_;
  Prober& prober_;
  const Logger log_;
  const size_t capacity_;
  const size_t slow_share_;
  Line waiting_new_, waiting_known_, waiting_slow_;
  Line running_, running_slow_;  // together at most `capacity_`
  bool new_is_next_ = false;
  std::optional<Instant> last_crowded_;
  env::OncePerTurn dispatch_later_{loop_, [this] { dispatch(); }};
};

// The place of one check in the queue. Remembers how fast the target answers. The destructor ends the probe.
class ProbeQueue::Ticket {
 public:
  explicit Ticket(ProbeQueue& queue) : queue_(queue), timer_(queue.loop_) {}
  ~Ticket() { move_to(nullptr); }

  // Calls `request` at each start of the probe, and `done` once. Requires that the last probe has called its `done`.
  void submit(Function<ProbeRequest()> request, Function<void(ProbeResult)> done);
  bool is_running() const { return run_ != nullptr; }

 private:
  friend class ProbeQueue;

  void move_to(Line* line);
  void start();
  void cancel();
  void on_result(ProbeResult result);

  ProbeQueue& queue_;
  Line* line_ = nullptr;  // null: no probe waits or runs
  Line::iterator place_;
  std::optional<Duration> last_took_;  // nullopt: no probe has ended yet
  bool hangs_ = false;
  Instant started_;
  Function<ProbeRequest()> request_;
  Function<void(ProbeResult)> done_;
  std::unique_ptr<ProbeRun> run_;
  env::Timer timer_;
};

}  // namespace witan::checks
