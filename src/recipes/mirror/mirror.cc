#include "recipes/mirror/mirror.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/check.h"
#include "recipes/mirror/promotion.h"
#include "recipes/mirror/rehearsal.h"

namespace witan::mirror {
namespace {

using env::MetricKind;
constexpr env::Metric kActiveMetric{"witan_mirror_active", MetricKind::Gauge, "1 if this mirror is the elected one."};
constexpr env::Metric kLagMetric{"witan_mirror_lag_seconds", MetricKind::Gauge,
                                 "The copy has all changes that the source acknowledged this long ago."};
constexpr env::Metric kLagRevisionsMetric{"witan_mirror_lag_revisions", MetricKind::Gauge,
                                          "Revisions of the source that the copy is not known to have."};
constexpr env::Metric kChangesMetric{"witan_mirror_changes_total", MetricKind::Counter, "Keys written or deleted."};
constexpr env::Metric kComparisonsMetric{"witan_mirror_comparisons_total", MetricKind::Counter,
                                         "Comparisons of all keys."};

constexpr Duration kElectionPatience = seconds(5);  // without another candidate
constexpr Duration kPauseAfterError = milliseconds(500);
constexpr Duration kDisplacePause = milliseconds(100);  // about the time to enter the election
constexpr int kMostCompactedVerifications = 2;          // that are repeated

std::string candidate_value(const Options& options) { return fmt::format("{} {:x}", options.name, options.id); }

}  // namespace

Mirror::Mirror(client::Api& source, client::Api& destination, Options options, Function<void(Result<>)> on_end,
               Logger log)
    : clusters_{source, destination, options.prefixes}, options_(std::move(options)), on_end_(std::move(on_end)),
      log_(std::move(log)), started_(source.loop().now()), session_(destination, {options_.ttl}),
      election_(session_, election_name(options_.prefixes.destination)), timer_(source.loop()) {
  const auto on_lost = [this](client::LeaseId lease) {
    if (!leadership_ || leadership_->lease != lease) return;
    leadership_.reset();
    on_error({Code::Unavailable, "this mirror has lost the election, because the destination did not answer in time"});
  };
  listener_ = session_.listen({.on_lost = on_lost, .on_granted = [](client::LeaseId) {}});
  // A campaign retries by itself, so a waiting mirror would otherwise hide that it cannot take over.
  trouble_listener_ = destination.troubles().listen([this](const Error& error) {
    if (!leadership_ && problem_.empty()) log_.warn("the destination: {}; trying again", error.message);
  });
  begin();
}

Mirror::~Mirror() {
  clusters_.destination.troubles().unlisten(trouble_listener_);
  session_.unlisten(listener_);
}

// A standby does not judge the copy yet, because the active mirror may be about to overwrite it.
void Mirror::begin() {
  attempt_.emplace();
  const bool needs_consent = overwrites(options_.mode) && !(consent_ && lasts(options_.mode));
  if (!needs_consent && options_.mode != Mode::Repair) return read_election();
  inspect(clusters_, attempt_->wrap([this](const Result<Inspection>& found) {
    if (!found) return on_error(found.error());
    if (overwrites(options_.mode)) return take_consent(*found);
    const Result<Checkpoint> checkpoint = continuable_checkpoint(*found, options_.prefixes);
    if (!checkpoint) return on_error(checkpoint.error());  // before a wrong repair displaces the right mirror
    read_election();
  }));
}

void Mirror::take_consent(const Inspection& found) {
  const Consent consent = consent_.value_or(Consent::to(found, options_.prefixes));
  if (const Result<> free = judge_promotion(options_.mode, consent, found.copies); !free) return on_error(free.error());
  consent_ = consent;
  if (!demotes(options_.mode)) return rehearse(found);
  if (const std::optional<client::KeyValue>& fence = found.copies.own.fence) {
    fence_ = client::Compare::value(fence->key, client::CompareResult::Equal, fence->value);
  }
  check_demotion(clusters_, found, options_.mode, attempt_->wrap([this, found](const Result<client::Revision>& copied) {
    if (!copied) return on_error(copied.error());
    // Without --overwrite, a demotion discards only the values that the source has copied.
    if (options_.mode == Mode::Failback) consent_->discards_until = std::min(consent_->discards_until, *copied);
    rehearse(found);
  }));
}

void Mirror::rehearse(const Inspection& found) {
  const auto proceed = [this](const Result<>& fits) {
    if (!fits) return on_error(fits.error());
    fence_ ? check_overlap() : read_election();
  };
  // A lasting mirror waits until the key fits.
  if (lasts(options_.mode) || !found.first_key) return proceed({});
  const Checkpoint checkpoint{
      .cluster = found.source.cluster_id, .prefix = options_.prefixes.source, .comparing = found.source.revision};
  const auto judge = [this, checkpoint, proceed](const Findings& findings) {
    log_.info("the destination has {} keys to replace and {} to delete, and lacks {}", findings.different,
              findings.extra, findings.missing);
    const Result<> has_room = room_.check();
    if (!has_room || !findings.largest_write) return proceed(has_room);
    rehearse_write(clusters_, *findings.largest_write, checkpoint, attempt_->wrap(proceed));
  };
  Room::read(clusters_.destination, attempt_->wrap([this, judge, revision = found.source.revision](Room room) {
    room_ = std::move(room);
    verify({.source = revision}, judge);
    verification_->observe([this](const Difference& difference) { room_.add(difference); });
  }));
}

// ---- The election

// A read comes first, because a campaign waits without an error while the destination is unreachable.
void Mirror::read_election() {
  inspect_destination(clusters_, attempt_->wrap([this](const Result<Inspection>& found) {
    const Result<> free = found ? judge_promotion(options_.mode, consent_, found->copies) : found.error();
    if (!free) return on_error(free.error());
    if (found->copies.own.candidates.empty() || options_.mode == Mode::Repair) {
      return campaign(clusters_.loop().now() + kElectionPatience);
    }
    log_.info("waiting, because another mirror is active");
    life_ = client::Life::Running;
    problem_.clear();
    campaign(Instant::never());
    if (!lasts(options_.mode)) await_active_mirror(std::nullopt);
  }));
}

void Mirror::campaign(Instant limit) {
  ticket_ = election_.campaign(candidate_value(options_), limit, attempt_->wrap([this](Result<client::Place> place) {
    if (!place && place.error().code == Code::Timeout) {
      return on_error({Code::Unavailable,
                       "the destination has no room for the election, or another mirror has won it; "
                       "`witan status` shows a full quota, and writes that are held after a restore"});
    }
    if (!place) return on_error(described("destination", place.error()));
    timer_.cancel();
    leadership_ = std::move(*place);
    log_.info("this mirror is the active one");
    check_overlap();
  }));
  if (options_.mode == Mode::Repair) displace_others();
}

void Mirror::await_active_mirror(std::optional<client::Revision> target) {
  inspect(clusters_, attempt_->wrap([this, target](const Result<Inspection>& found) {
    if (leadership_) return;
    if (!found) return on_error(found.error());
    const client::Revision wanted = target.value_or(found->source.revision);
    timer_.start(kCheckpointPoll, [this, wanted] { await_active_mirror(wanted); });
    // A checkpoint does not replace the comparison that --overwrite asks for.
    if (consent_) {
      if (!consent_->is_spent(found->copies)) return;
      return on_error({Code::Refused,
                       "--overwrite is spent, because another mirror writes the copy; stop that mirror first, or use "
                       "--verify --repair"});
    }
    const Result<Checkpoint> checkpoint = continuable_checkpoint(*found, options_.prefixes);
    if (!checkpoint) return on_error(checkpoint.error());
    if (!checkpoint->has_reached(wanted)) return;
    progress_.revision = checkpoint->revision;
    confirm({.source = checkpoint->revision, .destination = found->destination_revision});
  }));
}

// A displaced mirror is fenced. Its next transaction fails, and it enters the election again, behind this mirror.
void Mirror::displace_others() {
  inspect_destination(clusters_, attempt_->wrap([this](const Result<Inspection>& found) {
    if (leadership_) return;
    const Result<> free = found ? judge_promotion(options_.mode, consent_, found->copies) : found.error();
    if (!free) return on_error(free.error());
    timer_.start(kDisplacePause, [this] { displace_others(); });
    const std::vector<client::KeyValue>& queue = found->copies.own.candidates;
    const auto own = std::ranges::find(queue, session_.lease(), &client::KeyValue::lease);
    if (own == queue.end()) return;
    for (const client::KeyValue& other : queue) {
      if (other.create_revision >= own->create_revision) continue;
      // The next round repeats a deletion that has failed.
      clusters_.destination.delete_range({.key = other.key}, kRequestTimeout, [](const auto&) {});
    }
  }));
}

// ---- The start of the copier

// Two clusters may have the same id, and the same ids of leases. So only a random value of the destination shows
// whether both are one cluster.
void Mirror::check_overlap() {
  if (!options_.prefixes.overlap()) return detect_loops();
  const client::Compare own =
      fence_ ? *fence_
             : client::Compare::value(leadership_->key, client::CompareResult::Equal, candidate_value(options_));
  const client::TxnRequest request{.compare = {own}, .success = {{client::RangeRequest{.key = own.key}}}};
  clusters_.source.txn(request, kRequestTimeout, attempt_->wrap([this](const Result<client::TxnResponse>& response) {
    if (!response && response.error().code != Code::Refused) return on_error(described("source", response.error()));
    if (!response || !response->succeeded) return detect_loops();
    on_error({Code::Invalid, "the destination: it is the source, and the prefixes overlap; check --to"});
  }));
}

void Mirror::detect_loops() {
  if (fence_) return copy();
  LoopDetector::Handlers handlers;
  handlers.on_clear = [this] { copy(); };
  handlers.on_error = [this](const Error& error) { on_error(error); };
  handlers.on_denied = [this] {
    if (has_warned_of_loops_) return;
    has_warned_of_loops_ = true;
    log_.warn("this mirror cannot detect a loop of mirrors; let it read {} in the source", kMirrorRecords);
  };
  handlers.on_overflow = [this] {
    log_.warn(
        "too many paths of mirrors lead into the source, so a loop may stay undetected; check for loops yourself");
  };
  loop_detector_.emplace(clusters_, *leadership_, options_.id, std::move(handlers));
}

void Mirror::copy() {
  inspect(clusters_, attempt_->wrap([this](const Result<Inspection>& found) {
    if (!found) return on_error(found.error());
    Result<Beginning> beginning = judge_copy(options_.mode, consent_, *found, options_.prefixes);
    if (!beginning) return on_error(beginning.error());
    if (!found->sees_other_copies) {
      log_.warn("this mirror cannot see the promotion of an overlapping copy; let it read {} in the destination",
                kMirrorRecords);
    }
    const bool is_spent = consent_ && consent_->is_spent(found->copies);
    if (is_spent && progress_.comparisons == 0) {
      log_.info("--overwrite is spent, because a mirror has written the copy since the start of this one");
    }
    // No key has the revision 1, and a checkpoint cannot store the checked revision 0.
    const client::Revision discarded = consent_ && !is_spent ? consent_->discards_until : 0;
    start_copier({.leadership = right_to_write(),
                  .found = *found,
                  .beginning = *std::move(beginning),
                  .checked = std::max<client::Revision>({found->copies.own.checked(), discarded, 1}),
                  .drops_acls = options_.drops_acls});
  }));
}

void Mirror::start_copier(Copier::Start start) {
  Copier::Handlers handlers;
  handlers.on_error = [this](const Error& error) { on_error(error); };
  handlers.on_blocked = [this](const Error& error) {
    if (lasts(options_.mode)) return warn(error);
    timer_.start(Duration::zero(), [this, error] { stop(error); });
  };
  handlers.on_current = [this] {
    if (!problem_.empty()) log_.info("the copy is up to date again");
    problem_.clear();
    if (!lasts(options_.mode)) copier_->finish([this] { complete(); });
  };
  copier_ = std::make_unique<Copier>(clusters_, std::move(start), progress_, log_, std::move(handlers));
}

// ---- The end of a mirror that does not last

void Mirror::complete() {
  CHECK(!fence_ || progress_.comparisons > 0, "a demotion under a fence begins with a comparison");
  if (progress_.comparisons == 0) {
    return confirm({.source = progress_.revision, .destination = progress_.destination_revision});
  }
  if (!fence_) return stop({});
  copier_.reset();
  remove_fence(clusters_.destination, right_to_write(),
               attempt_->wrap([this](Result<> removed) { stop(std::move(removed)); }));
}

// Both revisions are fixed, so another mirror may take over meanwhile.
void Mirror::confirm(Comparison::Revisions revisions) {
  end_attempt();
  verify(revisions, [this](const Findings& findings) {
    if (findings.equal()) return stop({});
    stop(fail(
        Code::Invalid,
        fmt::format("the destination: other clients have changed the copy, which differs from the source in keys "
                    "such as {} ({} missing, {} different, {} extra); list them with --verify in place of "
                    "--once, and replace them with --verify --repair",
                    quoted_key(findings.examples.front().key), findings.missing, findings.different, findings.extra)));
  });
}

void Mirror::verify(Comparison::Revisions revisions, Function<void(const Findings&)> done) {
  auto judge = [this, done = std::move(done)](const Result<Findings>& findings) mutable {
    if (findings) return done(*findings);
    if (findings.error().code != Code::OutOfRange || compacted_verifications_ == kMostCompactedVerifications) {
      return on_error(findings.error());
    }
    ++compacted_verifications_;
    retry(kPauseAfterError);
  };
  auto defer = [this, judge = std::move(judge)](Result<Findings> findings) mutable {
    timer_.start({}, [judge = std::move(judge), findings = std::move(findings)]() mutable { judge(findings); });
  };
  verification_.emplace(clusters_, std::move(defer), log_, revisions);
}

// ---- Errors

void Mirror::warn(const Error& error) {
  if (problem_ != error.message) log_.warn("{}; trying again", error.message);
  problem_ = error.message;
}

// After an error of the source, another mirror may have a better path to it, so each error gives up the leadership.
void Mirror::on_error(const Error& error) {
  if (!on_end_) return;
  if (progress_.current_at || progress_.changes > 0) life_ = client::Life::Running;
  const bool needs_operator = error.code == Code::Invalid || error.code == Code::Corrupt;
  const bool waits = !needs_operator || clusters_.destination.resumption().waits(error, life_);
  if (!waits || !lasts(options_.mode)) return stop(error);
  warn(error);
  // The longer pause spares the servers, because each check of a password is expensive.
  retry(needs_operator ? client::Backoff::kLongest : kPauseAfterError);
}

void Mirror::retry(Duration pause) {
  end_attempt();
  timer_.start(pause, [this] { begin(); });
}

void Mirror::end_attempt() {
  attempt_.reset();
  copier_.reset();
  loop_detector_.reset();
  verification_.reset();
  timer_.cancel();
  if (ticket_) election_.resign(*ticket_);
  ticket_.reset();
  leadership_.reset();
}

void Mirror::stop(Result<> result) {
  end_attempt();
  if (on_end_) std::exchange(on_end_, nullptr)(std::move(result));
}

// A mirror that waits has no lag, unless it waits after an error.
void Mirror::measure(env::MetricPage& page) const {
  page.add(kActiveMetric, leadership_ ? 1 : 0);
  page.add(kChangesMetric, static_cast<double>(progress_.changes));
  page.add(kComparisonsMetric, static_cast<double>(progress_.comparisons));
  if (!leadership_ && problem_.empty()) return;
  page.add(kLagMetric,
           std::chrono::duration<double>(clusters_.loop().now() - progress_.current_at.value_or(started_)).count());
  page.add(kLagRevisionsMetric,
           static_cast<double>(std::max<client::Revision>(progress_.source_revision - progress_.revision, 0)));
}

}  // namespace witan::mirror
