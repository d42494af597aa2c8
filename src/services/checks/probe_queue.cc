#include "services/checks/probe_queue.h"

#include <algorithm>
#include <utility>

namespace witan::checks {
namespace {

constexpr Duration kSlowProbe = seconds(1);
constexpr Duration kQuietBeforeNextWarning = seconds(600);

}  // namespace

ProbeQueue::ProbeQueue(env::Loop& loop, Prober& prober, Logger log)
    : loop_(loop), prober_(prober), log_(std::move(log)), capacity_(prober.capacity()),
      slow_share_(std::max<size_t>(1, capacity_ * 3 / 4)) {}

void ProbeQueue::dispatch() {
  while (start_next()) {
  }
  if (!waiting_new_.empty() || !waiting_known_.empty() || !waiting_slow_.empty()) warn();
}

bool ProbeQueue::start_next() {
  const bool full = running_.size() + running_slow_.size() >= capacity_;
  if (!full && !waiting_slow_.empty() && running_slow_.size() < slow_share_) {
    waiting_slow_.front()->start();
    return true;
  }
  if (waiting_new_.empty() && waiting_known_.empty()) return false;
  if (full && running_slow_.size() <= slow_share_) return false;
  if (full) running_slow_.back()->cancel();  // the youngest, which loses the least work
  const bool takes_new = waiting_known_.empty() || (new_is_next_ && !waiting_new_.empty());
  new_is_next_ = !takes_new;
  (takes_new ? waiting_new_ : waiting_known_).front()->start();
  return true;
}

void ProbeQueue::warn() {
  const std::optional<Instant> before = std::exchange(last_crowded_, loop_.now());
  if (before && loop_.now() - *before < kQuietBeforeNextWarning) return;
  log_.warn(
      "health checks are late, because only {} probes can run at once, and {} of them wait for slow targets; shorten "
      "the timeouts of these checks, or raise the limit of open files",
      capacity_, running_slow_.size());
}

void ProbeQueue::Ticket::submit(Function<ProbeRequest()> request, Function<void(ProbeResult)> done) {
  request_ = std::move(request);
  done_ = std::move(done);
  move_to(hangs_ ? &queue_.waiting_slow_ : last_took_ ? &queue_.waiting_known_ : &queue_.waiting_new_);
}

void ProbeQueue::Ticket::move_to(Line* line) {
  if (line_ != nullptr) line_->erase(place_);
  line_ = line;
  if (line_ != nullptr) place_ = line_->insert(line_->end(), this);
  queue_.dispatch_later_.schedule();
}

void ProbeQueue::Ticket::start() {
  move_to(hangs_ ? &queue_.running_slow_ : &queue_.running_);
  started_ = queue_.loop_.now();
  if (!hangs_) {
    const Duration patience = std::max(kSlowProbe, 2 * last_took_.value_or(Duration::zero()));
    timer_.start(patience, [this] { move_to(&queue_.running_slow_); });
  }
  run_ = queue_.prober_.start(request_(), [this](ProbeResult result) { on_result(std::move(result)); });
}

void ProbeQueue::Ticket::cancel() {
  run_ = nullptr;
  hangs_ = true;
  move_to(&queue_.waiting_slow_);
}

void ProbeQueue::Ticket::on_result(ProbeResult result) {
  run_ = nullptr;
  timer_.cancel();
  move_to(nullptr);
  last_took_ = queue_.loop_.now() - started_;
  hangs_ = result.status == registry::Status::Critical && *last_took_ >= kSlowProbe;
  std::exchange(done_, nullptr)(std::move(result));
}

}  // namespace witan::checks
