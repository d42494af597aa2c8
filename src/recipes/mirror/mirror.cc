#include "recipes/mirror/mirror.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "foundation/base/check.h"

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

}  // namespace

Mirror::Mirror(client::Api& source, client::Api& destination, Options options, Function<void(Result<>)> on_end,
               Logger log)
    : clusters_{source, destination, options.prefixes}, options_(std::move(options)), on_end_(std::move(on_end)),
      log_(std::move(log)), started_(source.loop().now()), session_(destination, {options_.ttl}),
      election_(session_, election_name(options_.prefixes.destination)), timer_(source.loop()) {
  CHECK(options_.once || options_.intent != Intent::Repair, "two lasting repairs would displace each other for ever");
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

void Mirror::begin() {
  attempt_.emplace();
  if (options_.intent == Intent::Continue || overwritable_) return read_election();
  inspect(clusters_, attempt_->wrap([this](const Result<Inspection>& found) {
    if (!found) return on_error(found.error());
    const Result<Checkpoint> checkpoint = found->continuable_checkpoint(options_.prefixes);
    if (options_.intent == Intent::Overwrite) {
      overwritable_ = Overwritable{.stored_at = found->stored.mod_revision, .is_foreign = !checkpoint};
    } else if (!checkpoint) {
      return on_error(checkpoint.error());  // before a wrong repair displaces the right mirror
    }
    read_election();
  }));
}

// ---- The election

// A read comes first, because a campaign waits without an error while the destination is unreachable.
void Mirror::read_election() {
  client::RangeRequest others = range_of(election_.name() + '/');
  others.count_only = true;
  auto done = [this](const Result<client::RangeResponse>& response) {
    if (!response) return on_error(described("destination", response.error()));
    if (response->count == 0 || options_.intent == Intent::Repair) {
      return campaign(clusters_.loop().now() + kElectionPatience);
    }
    log_.info("waiting, because another mirror is active");
    problem_.clear();
    campaign(Instant::never());
    if (options_.once) await_active_mirror(std::nullopt);
  };
  clusters_.destination.range(others, kRequestTimeout, attempt_->wrap(done));
}

void Mirror::campaign(Instant limit) {
  election_.campaign(options_.name, limit, attempt_->wrap([this](Result<client::Place> place) {
    if (!place && place.error().code == Code::Timeout) {
      return on_error({Code::Unavailable,
                       "the destination has no room for the election, or another mirror has won it; "
                       "`witan status` shows a full quota"});
    }
    if (!place) return on_error(described("destination", place.error()));
    timer_.cancel();
    leadership_ = std::move(*place);
    log_.info("this mirror is the active one");
    check_overlap();
  }));
  if (options_.intent == Intent::Repair) displace_others();
}

void Mirror::await_active_mirror(std::optional<client::Revision> target) {
  inspect(clusters_, attempt_->wrap([this, target](const Result<Inspection>& found) {
    if (leadership_) return;
    if (!found) return on_error(found.error());
    const client::Revision wanted = target.value_or(found->source.revision);
    timer_.start(kCheckpointPoll, [this, wanted] { await_active_mirror(wanted); });
    // A checkpoint does not replace the comparison that --overwrite asks for.
    if (options_.intent == Intent::Overwrite) {
      if (found->stored.mod_revision == overwritable_->stored_at) return;
      return on_error({Code::Refused,
                       "--overwrite is spent, because another mirror writes the copy; stop that mirror first, or use "
                       "--verify --repair"});
    }
    const Result<Checkpoint> checkpoint = found->continuable_checkpoint(options_.prefixes);
    if (!checkpoint) return on_error(checkpoint.error());
    if (!checkpoint->has_reached(wanted)) return;
    progress_.revision = checkpoint->revision;
    stop({});
  }));
}

// A displaced mirror is fenced. Its next transaction fails, and it enters the election again, behind this mirror.
void Mirror::displace_others() {
  auto done = [this](const Result<client::RangeResponse>& queue) {
    if (leadership_) return;
    if (!queue) return on_error(described("destination", queue.error()));
    timer_.start(kDisplacePause, [this] { displace_others(); });
    const auto own = std::ranges::find(queue->kvs, session_.lease(), &client::KeyValue::lease);
    if (own == queue->kvs.end()) return;
    for (const client::KeyValue& other : queue->kvs) {
      if (other.create_revision >= own->create_revision) continue;
      // The next round repeats a deletion that has failed.
      clusters_.destination.delete_range({.key = other.key}, kRequestTimeout, [](const auto&) {});
    }
  };
  clusters_.destination.range(range_of(election_.name() + '/'), kRequestTimeout, attempt_->wrap(done));
}

// ---- The start of the copier

// Two clusters may have the same id, so the key of the leadership shows whether both are one cluster.
void Mirror::check_overlap() {
  if (!options_.prefixes.overlap()) return copy();
  const client::TxnRequest request{.compare = {leadership_->owns()},
                                   .success = {{client::RangeRequest{.key = leadership_->key}}}};
  clusters_.source.txn(request, kRequestTimeout, attempt_->wrap([this](const Result<client::TxnResponse>& response) {
    if (!response && response.error().code != Code::Refused) return on_error(described("source", response.error()));
    if (!response || !response->succeeded) return copy();
    on_error({Code::Invalid, "the destination: it is the source, and the prefixes overlap; check --to"});
  }));
}

void Mirror::copy() {
  inspect(clusters_, attempt_->wrap([this](const Result<Inspection>& found) {
    if (!found) return on_error(found.error());
    Result<Copier::Start> start = plan_start(*found);
    if (!start) return on_error(start.error());
    Copier::Handlers handlers;
    handlers.on_error = [this](const Error& error) { on_error(error); };
    handlers.on_blocked = [this](const Error& error) {
      if (!options_.once) return warn(error);
      timer_.start(Duration::zero(), [this, error] { stop(error); });
    };
    handlers.on_current = [this] {
      if (!problem_.empty()) log_.info("the copy is up to date again");
      problem_.clear();
      options_.intent = Intent::Continue;
      if (options_.once) stop({});
    };
    copier_ = std::make_unique<Copier>(clusters_, *std::move(start), progress_, log_, std::move(handlers));
  }));
}

Result<Copier::Start> Mirror::plan_start(const Inspection& found) {
  if (options_.intent == Intent::Overwrite && found.stored.mod_revision != overwritable_->stored_at) {
    log_.info("--overwrite is spent, because a mirror has written the copy since the start of this one");
    options_.intent = Intent::Continue;
  }
  Copier::Start start{.leadership = leadership_->owns(), .found = found};
  if (options_.intent == Intent::Overwrite && overwritable_->is_foreign) {
    start.checkpoint = {.cluster = found.source.cluster_id, .prefix = options_.prefixes.source};
  } else {
    start.checkpoint = TRY(found.own_checkpoint(options_.prefixes));
  }
  if (options_.intent != Intent::Continue) {
    start.comparison_reason = options_.intent == Intent::Overwrite ? "--overwrite" : "--repair";
  } else if (start.checkpoint.revision == 0) {
    start.comparison_reason = found.stored.mod_revision == 0 ? "there is no checkpoint" : "the last one is unfinished";
  }
  return start;
}

// ---- Errors

void Mirror::warn(const Error& error) {
  if (problem_ != error.message) log_.warn("{}; trying again", error.message);
  problem_ = error.message;
}

// After an error of the source, another mirror may have a better path to it, so each error gives up the leadership.
void Mirror::on_error(const Error& error) {
  if (!on_end_) return;
  if (error.code == Code::Invalid || error.code == Code::Corrupt || options_.once) return stop(error);
  warn(error);
  attempt_.reset();
  copier_.reset();
  if (leadership_) election_.resign(leadership_->ticket);
  leadership_.reset();
  timer_.start(kPauseAfterError, [this] { begin(); });
}

void Mirror::stop(Result<> result) {
  attempt_.reset();
  copier_.reset();
  timer_.cancel();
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
