#include "client/connection/view_watch.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "foundation/base/check.h"

namespace witan::client {
namespace {

// The first poll is delayed, because an event on its way may make the poll unnecessary.
constexpr Duration kFirstPoll = milliseconds(10);
constexpr Duration kLongestPoll = seconds(1);
// Proofs for which no caller waits read at most 10,000 keys a second, so that a large view does not load the server.
constexpr Duration kProofPausePerKey = std::chrono::microseconds(100);

// Returns the number of created keys less the number of deleted keys.
int64_t added_keys(const std::vector<Event>& events) {
  int64_t added = 0;
  for (const Event& event : events) {
    if (event.type == EventType::Delete) {
      --added;
    } else if (event.kv.version == 1) {
      ++added;
    }
  }
  return added;
}

}  // namespace

ViewWatch::ViewWatch(Api& api, ViewOptions options, Handlers handlers)
    : api_(api), options_(std::move(options)), handlers_(std::move(handlers)), restores_(api.restores()),
      delivered_(options_.start.revision), revision_(delivered_), keys_(options_.start.keys), check_timer_(api.loop()),
      poll_timer_(api.loop()) {
  resume();
  check_timer_.start(options_.check_interval, [this] { check(); });
}

// ---- Events -------------------------------------------------------------------------------------

void ViewWatch::pause() { watch_.reset(); }

void ViewWatch::resume() {
  if (watch_ != nullptr || ended_) return;
  Watch::Handlers handlers;
  handlers.on_batch = [this](WatchBatch batch) { on_batch(std::move(batch)); };
  handlers.on_end = [this](const WatchEnd& ended) { ended.restored ? end_restored() : end_with(ended.error); };
  const WatchOptions options{.key = options_.key,
                             .range_end = options_.range_end,
                             .start = delivered_ + 1,
                             .own_stream = options_.own_stream,
                             .in_parts = options_.in_parts,
                             .prefixes = options_.prefixes,
                             .hides_nothing = true,  // a view that lacks a change would be wrong
                             .restores = restores_};
  watch_ = std::make_unique<Watch>(api_, options, std::move(handlers));
}

void ViewWatch::set_prefixes(std::vector<std::string> prefixes) {
  options_.prefixes = std::move(prefixes);
  if (watch_ == nullptr) return;
  pause();
  resume();
}

template <class Handler, class Argument>
// NOLINTNEXTLINE(performance-unnecessary-value-param): a batch is moved on, and a copy outlives this object
void ViewWatch::notify(Handler& handler, Argument argument) {
  const auto alive = guard_.watch();
  Handler running = std::move(handler);
  running(std::move(argument));
  if (!alive.expired()) handler = std::move(running);
}

void ViewWatch::on_batch(WatchBatch batch) {
  // The changes of a restored cluster do not continue this view.
  if (api_.restores() != restores_) return end_restored();
  proof_.reset();  // its base is outdated
  event_is_due_ = false;
  if (keys_) *keys_ += added_keys(batch.events);
  if (batch.more) {
    return notify(handlers_.on_batch,
                  ViewBatch{.events = std::move(batch.events), .revision = batch.revision, .more = true});
  }
  delivered_ = batch.revision;
  // Events below a proven revision concern only keys that the proven state lacks. So the view has that state whenever
  // it has the same number of keys.
  const bool has_proven_state = delivered_ < proven_.revision && keys_ == proven_.keys;
  revision_ = has_proven_state ? proven_.revision : delivered_;
  deliver(std::move(batch.events));
}

void ViewWatch::deliver(std::vector<Event> events) {
  ViewBatch batch{.events = std::move(events), .revision = revision_};
  if (open_check_ && last_check_.revision <= revision_) {
    batch.confirmed = last_check_.sent;
    open_check_.reset();
  } else if (open_check_ && open_check_->revision <= revision_) {
    batch.confirmed = open_check_->sent;
    open_check_ = last_check_;
  }
  notify(handlers_.on_batch, std::move(batch));
}

// ---- Checks -------------------------------------------------------------------------------------
// A watch detects a restore only on a new connection, and a proxy may keep the connection through a restore. A
// failed read also moves the Api away from a member that is cut off.

void ViewWatch::check() {
  const Revision known = std::max({revision_, proven_.revision, last_check_.revision});
  const auto done = [this, sent = api_.loop().now(), known](const Result<RangeResponse>& response) {
    if (!ended_) on_checked(response, sent, known);
  };
  api_.range({.key = options_.key, .count_only = true}, options_.check_timeout, guard_.wrap(done));
}

void ViewWatch::on_checked(const Result<RangeResponse>& response, Instant sent, Revision known) {
  check_timer_.start(options_.check_interval, [this] { check(); });
  if (!response) {
    if (!is_passing(response.error())) return end_with(response.error());
    if (handlers_.on_check) notify(handlers_.on_check, Result<Revision>(response.error()));
    return;
  }
  const ResponseHeader& header = response->header;
  if (api_.restores() != restores_ || header.cluster_id != options_.start.cluster || header.revision < known) {
    return end_restored();
  }
  const auto alive = guard_.watch();
  if (handlers_.on_check) notify(handlers_.on_check, Result<Revision>(header.revision));
  if (alive.expired()) return;
  last_check_ = {.sent = sent, .revision = header.revision};
  if (open_check_) return;  // the polls for that check continue
  open_check_ = last_check_;
  if (header.revision > revision_) return start_polls();
  deliver({});
}

// ---- Proofs -------------------------------------------------------------------------------------
// Changes outside the range raise the cluster's revision without an event.

void ViewWatch::hurry_to(Revision revision) {
  if (revision == wanted_) return;
  wanted_ = revision;
  if (wanted_ > revision_ && !ended_) start_polls();
}

void ViewWatch::start_polls() {
  if (poll_pause_ == kFirstPoll) return;
  poll_pause_ = kFirstPoll;
  poll_timer_.start(poll_pause_, [this] { poll(); });
}

void ViewWatch::poll() {
  if (!open_check_ && wanted_ <= revision_) {
    poll_pause_ = Duration::zero();
    return;
  }
  poll_pause_ = std::min(poll_pause_ * 2, kLongestPoll);
  poll_timer_.start(poll_pause_, [this] { poll(); });
  if (watch_ == nullptr) return;
  if (!watch_->lacks_progress()) return watch_->request_progress();
  if (options_.completeness == Completeness::State) prove_state();
}

void ViewWatch::prove_state() {
  if (proof_ != nullptr || event_is_due_) return;
  const Instant now = api_.loop().now();
  const bool has_paused = !last_proof_ || now - *last_proof_ >= kProofPausePerKey * keys_.value_or(0);
  const bool is_for_check = open_check_ && has_paused;
  const Revision target = is_for_check ? open_check_->revision : wanted_;
  if (target <= revision_) return;
  if (is_for_check) last_proof_ = now;
  const StateProof::Claim claim{
      .key = options_.key, .range_end = options_.range_end, .base = revision_, .keys = keys_, .target = target};
  proof_ = std::make_unique<StateProof>(api_, claim,
                                        [this](const Result<StateProof::Outcome>& outcome) { on_proof(outcome); });
}

void ViewWatch::on_proof(const Result<StateProof::Outcome>& outcome) {
  proof_.reset();
  if (!outcome) return end_with(outcome.error());
  event_is_due_ = outcome->verdict == StateProof::Verdict::Changed;
  if (outcome->verdict != StateProof::Verdict::Unchanged) return;
  if (api_.restores() != restores_ || outcome->cluster != options_.start.cluster) return end_restored();
  CHECK(outcome->revision > revision_, "a batch cancels the proof, whose target is above its base");
  proven_ = *outcome;
  revision_ = proven_.revision;
  keys_ = proven_.keys;
  deliver({});
}

// ---- The end ------------------------------------------------------------------------------------

void ViewWatch::end_restored() {
  end({.reason = ViewEnd::Reason::Restored, .error = {Code::OutOfRange, "the cluster was restored"}});
}

void ViewWatch::end_with(const Error& error) {
  const bool compacted = error.code == Code::OutOfRange;
  end({.reason = compacted ? ViewEnd::Reason::Compacted : ViewEnd::Reason::Refused, .error = error});
}

void ViewWatch::end(const ViewEnd& end) {
  ended_ = true;
  watch_.reset();
  proof_.reset();
  check_timer_.cancel();
  poll_timer_.cancel();
  notify(handlers_.on_end, end);
}

}  // namespace witan::client
