#include "recipes/mirror/copier.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/check.h"
#include "foundation/base/planted.h"

namespace witan::mirror {
namespace {

constexpr size_t kMaxWaitingBytes = size_t{16} << 20;  // then the watch pauses
constexpr Duration kLagResolution = milliseconds(250);
// The checkpoint of a quiet prefix follows the source at this interval, so that a compaction needs no comparison.
constexpr Duration kQuietInterval = seconds(5);
// Each attempt with a key that does not fit transfers its value twice.
constexpr Duration kLargeKeyPause = seconds(2);
// About 1,500 changes of one key a second, at a round trip of 80 ms.
constexpr size_t kMaxTrain = 128;
// An audit reads the names of the whole copy, and no transaction runs meanwhile. So audits get a twentieth of the time.
constexpr Duration kShortestAuditPause = seconds(1);
constexpr int kAuditPauseFactor = 20;
constexpr int kMostFailedConditions = 10;  // in a row, so that a client that always writes first is reported

Checkpoint stored_checkpoint(const Inspection& found) {
  return decode_checkpoint(found.copies.own.stored.value).value_or(Checkpoint());
}

// Whether the destination has refused a transaction for its size, its rate or its memory, and has not written it.
bool is_refusal_for_limit(const Error& error) {
  return exceeded_limit(error) || error.code == Code::Exhausted || is_above_rate(error);
}

}  // namespace

Copier::Copier(const Clusters& clusters, Start start, Progress& progress, const Logger& log, Handlers handlers)
    : clusters_(clusters), leadership_(std::move(start.leadership)), progress_(progress), log_(log),
      handlers_(std::move(handlers)), checkpoint_(std::move(start.beginning.checkpoint)),
      stored_at_(start.found.copies.own.stored.mod_revision), committed_at_(clusters.loop().now()),
      source_is_lost_(checkpoint_.is_ahead_of(start.found.source.revision)),
      comparison_reason_(std::move(start.beginning.comparison_reason)),
      inquiry_(clusters, !start.drops_acls, stored_checkpoint(start.found)), authorship_(start.checked, stored_at_),
      milestone_(Milestone{start.found.begun, start.found.source.revision}), timer_(clusters.loop()) {
  progress_.source_revision = start.found.source.revision;
  progress_.destination_revision = start.found.destination_revision;
  if (comparison_reason_.empty() && !source_is_lost_) {
    CHECK(checkpoint_.revision > 0, "an unfinished comparison is repeated");
    log_.info("continuing after revision {} of the source", checkpoint_.revision);
    progress_.revision = checkpoint_.revision;
    watch({.cluster = checkpoint_.cluster, .revision = checkpoint_.revision});
  }
  // An overwrite starts from a blank checkpoint, but keeps the lease of the stored checkpoint.
  lease_ = stored_checkpoint(start.found).lease;
  if (lease_ == 0) lease_ = progress_.unrecorded_lease;
  if (lease_ != 0) renew_lease();
  timer_.start(Duration::zero(), [this] { proceed(); });
}

void Copier::proceed() {
  if (busy_) return;
  if (source_is_lost_) return give_up_source();
  if (needs_audit()) return audit();
  if (on_finished_) return has_unrecorded_audit_ ? record_findings() : std::exchange(on_finished_, nullptr)();
  if (watch_ != nullptr && changes_.bytes() < kMaxWaitingBytes / 2) watch_->resume();
  // The changes that have arrived come before a comparison, so that the order holds.
  if (inquiry_.has_questions() || (!changes_.empty() && changes_.released() == 0)) return inquire();
  if (!changes_.empty()) return needs_lease_ ? grant_lease() : commit();
  if (!comparison_reason_.empty()) return start_comparison();
  if (comparison_) return continue_comparison();
  if (received_ > checkpoint_.revision && clusters_.loop().now() - committed_at_ >= kQuietInterval) return commit();
  if (has_unrecorded_audit_ || inquiry_.longest_ttl_s() > checkpoint_.longest_ttl_s) return record_findings();
  note_progress(received_);
}

void Copier::finish(Task done) {
  CHECK(!comparison_, "a copy is not current during a comparison");
  on_finished_ = std::move(done);
  watch_.reset();
  changes_.clear();
  must_audit_ = authorship_.has_unchecked_keys();
  if (!busy_) timer_.start(Duration::zero(), [this] { proceed(); });
}

void Copier::proceed_after(Duration pause) {
  CHECK(busy_);
  timer_.start(pause, [this] {
    busy_ = false;
    proceed();
  });
}

void Copier::retry_or_fail(const Error& error) {
  if (!is_above_rate(error) || rate_refusals_ == kMostRateRefusals) return fail_with(error);
  ++rate_refusals_;
  longest_train_ = 1;
  proceed_after(kRefusalPause);
}

void Copier::fail_with(const Error& error) {
  auto on_error = std::move(handlers_.on_error);
  on_error(error);
}

void Copier::note_source(const client::ResponseHeader& source, client::Revision known) {
  if (source.cluster_id != checkpoint_.cluster || source.revision < known) source_is_lost_ = true;
  progress_.source_revision = std::max(progress_.source_revision, source.revision);
}

// The mark in the checkpoint also stops a later mirror, for which the revision of the source may be high enough again.
void Copier::give_up_source() {
  if (checkpoint_.cluster == kLostSource) return fail_with(lost_source());
  watch_.reset();
  changes_.clear();
  commit();
}

// ---- The lease of the copy

void Copier::renew_lease() {
  busy_ = true;
  auto done = [this](const Result<client::LeaseKeepAliveResponse>& renewed) {
    if (!renewed) return fail_with(described("destination", renewed.error()));
    busy_ = false;
    if (renewed->ttl > 0) return proceed();
    lease_ = progress_.unrecorded_lease = 0;
    if (comparison_reason_.empty()) comparison_reason_ = "the lease of the copy has ended";
    watch_.reset();
    changes_.clear();
    proceed();
  };
  clusters_.destination.keep_alive({.id = lease_}, kRequestTimeout, guard_.wrap(done));
}

// A limit on the user's leases must not stop the copy, so the next leased change merely tries again.
void Copier::grant_lease() {
  constexpr int64_t kTenYearsS = int64_t{10} * 365 * 24 * 3600;
  busy_ = true;
  auto done = [this](const Result<client::LeaseGrantResponse>& granted) {
    const bool is_outage =
        !granted && (granted.error().code == Code::Unknown || granted.error().code == Code::Unavailable);
    if (is_outage) return fail_with(described("destination", granted.error()));
    if (granted) {
      lease_ = progress_.unrecorded_lease = granted->id;
    } else if (knows_leases_) {
      knows_leases_ = false;
      log_.warn(
          "the destination grants no further lease ({}), so copied locks would outlast a promotion; raise the limit, "
          "and then use --overwrite --once",
          granted.error().message);
    }
    busy_ = needs_lease_ = false;
    proceed();
  };
  clusters_.destination.grant({.ttl = kTenYearsS, .use_reserve = true}, kRequestTimeout, guard_.wrap(done));
}

void Copier::queue(Change change) {
  needs_lease_ |= change.source_lease != 0 && lease_ == 0;
  changes_.add(std::move(change));
}

// ---- The checks before a write

bool Copier::needs_audit() const {
  if (must_audit_ || on_finished_) return must_audit_;
  return authorship_.has_unchecked_transactions() && clusters_.loop().now() >= next_audit_;
}

void Copier::audit() {
  busy_ = true;
  Audit::Handlers handlers;
  handlers.on_conflict = [this, before = progress_.conflicts](const std::string& key) {
    ++progress_.conflicts;
    if (progress_.conflicts > before + 1) return;  // one line for each audit
    log_.warn(
        "the source lacks writes of other clients to the copy, such as {}; their values are set aside, and "
        "--conflicts lists them",
        quoted_key(key));
  };
  handlers.done = [this, begun = clusters_.loop().now()](const Result<Audit::Outcome>& outcome) {
    audit_.reset();
    if (!outcome) return retry_or_fail(outcome.error());
    const Instant now = clusters_.loop().now();
    next_audit_ = now + std::max(kShortestAuditPause, (now - begun) * kAuditPauseFactor);
    authorship_.on_checked(outcome->revision);
    has_unrecorded_audit_ |= outcome->has_found_keys;
    busy_ = must_audit_ = false;
    proceed();
  };
  audit_.emplace(clusters_, authorship_, right_to_write(), std::move(handlers));
}

void Copier::record_findings() {
  CHECK(train_.empty() && changes_.empty());
  busy_ = true;
  train_sent_ = clusters_.loop().now();
  Checkpoint next = checkpoint_;
  next.checked = authorship_.checked();
  // While questions are open, the TTL may be too short.
  if (!inquiry_.has_questions()) next.longest_ttl_s = inquiry_.longest_ttl_s();
  send({.checkpoint = std::move(next)}, right_to_write());
}

// Changes that arrive meanwhile wait for the next inquiry.
void Copier::inquire() {
  const size_t count = changes_.size();
  for (size_t position = 0; position < count; ++position) inquiry_.add(changes_[position]);
  if (!inquiry_.has_questions()) {
    changes_.release(count);
    return proceed();
  }
  busy_ = true;
  inquiry_.ask([this, count](const Result<std::optional<std::string>>& protected_key) {
    if (!protected_key) return retry_or_fail(protected_key.error());
    if (*protected_key) {
      progress_.has_met_acl = true;
      return fail_with({Code::Invalid,
                        fmt::format("the source: the znode {} has an ACL, which its copy would lack; limit the access "
                                    "to the copy with grants, and then add --drop-acls",
                                    quoted_key(**protected_key))});
    }
    changes_.release(count);
    busy_ = false;
    proceed();
  });
}

// ---- Following

void Copier::watch(const client::ViewStart& start) {
  watched_from_ = received_ = start.revision;
  const client::RangeRequest range = range_of(clusters_.prefixes.source);
  const client::ViewOptions options{.key = range.key,
                                    .range_end = range.range_end,
                                    .start = start,
                                    .completeness = client::Completeness::State,
                                    .check_interval = kLagResolution,
                                    .check_timeout = kRequestTimeout};
  client::ViewWatch::Handlers handlers;
  handlers.on_batch = [this](client::ViewBatch batch) { on_batch(std::move(batch)); };
  handlers.on_end = [this](const client::ViewEnd& end) { on_watch_end(end); };
  handlers.on_check = [this](const Result<client::Revision>& revision) {
    if (!revision) return fail_with(described("source", revision.error()));
    progress_.source_revision = std::max(progress_.source_revision, *revision);
  };
  watch_ = std::make_unique<client::ViewWatch>(clusters_.source, options, std::move(handlers));
  if (milestone_) watch_->hurry_to(milestone_->revision);
}

void Copier::on_batch(client::ViewBatch batch) {
  for (client::Event& event : batch.events) {
    std::optional<std::string> key = clusters_.prefixes.copy_of(event.kv.key);
    if (!key) continue;
    Change change{.key = *std::move(key), .revision = event.kv.mod_revision, .source_lease = event.kv.lease};
    if (event.type == client::EventType::Put) change.value = std::move(event.kv.value);
    queue(std::move(change));
  }
  // An earlier mirror has written a part of the next revision. The copy then differs from the state at which the watch
  // has started, so a proof of progress does not apply before the events of that revision.
  if (checkpoint_.partial && changes_.empty()) return;
  received_ = batch.revision;
  progress_.source_revision = std::max(progress_.source_revision, received_);
  if (batch.confirmed && !milestone_) milestone_ = Milestone{*batch.confirmed, received_};
  if (changes_.bytes() > kMaxWaitingBytes) watch_->pause();
  proceed();
}

void Copier::on_watch_end(const client::ViewEnd& end) {
  watch_.reset();
  switch (end.reason) {
    case client::ViewEnd::Reason::Refused: return fail_with(described("source", end.error));
    case client::ViewEnd::Reason::Restored: source_is_lost_ = true; break;
    case client::ViewEnd::Reason::Compacted:
      // A watch of an old etcd resumes after its last event, but a later revision may be proven and not compacted.
      if (received_ > watched_from_) return watch({.cluster = checkpoint_.cluster, .revision = received_});
      comparison_reason_ = "the source has compacted its history";
      break;
  }
  proceed();
}

void Copier::note_progress(client::Revision revision) {
  progress_.revision = revision;
  if (!milestone_ || revision < milestone_->revision) return;
  progress_.current_at = milestone_->time;
  milestone_.reset();
  const auto alive = guard_.watch();
  Task on_current = std::move(handlers_.on_current);
  on_current();
  if (!alive.expired()) handlers_.on_current = std::move(on_current);
}

// ---- Comparisons

void Copier::start_comparison() {
  CHECK(watch_ == nullptr && !comparison_);
  busy_ = true;
  const Instant sent = clusters_.loop().now();
  clusters_.read_source(guard_.wrap([this, sent](const Result<client::ResponseHeader>& source) {
    if (!source) return fail_with(source.error());
    // A comparison with a source that has just lost its data would erase the copy.
    note_source(*source, progress_.source_revision);
    if (source_is_lost_) return give_up_source();
    log_.info("comparing all keys ({})", comparison_reason_);
    comparison_reason_.clear();
    ++progress_.comparisons;
    knows_leases_ = true;
    comparison_.emplace(clusters_, Comparison::Revisions{.source = source->revision}, lease_);
    reported_at_ = sent;
    milestone_ = Milestone{sent, source->revision};
    commit();
  }));
}

void Copier::continue_comparison() {
  const client::ViewStart compared = comparison_->source();
  if (comparison_->finished()) {
    log_.info("compared {} keys; following the source after revision {}", *compared.keys, compared.revision);
    comparison_.reset();
    watch(compared);
    return commit();
  }
  if (clusters_.loop().now() - reported_at_ >= kReportInterval) {
    reported_at_ = clusters_.loop().now();
    log_.info("compared {} keys so far", *compared.keys);
  }
  // A verification waits only for a mirror that writes its checkpoint.
  if (clusters_.loop().now() - committed_at_ >= kQuietInterval) return commit();
  busy_ = true;
  comparison_->step([this](Result<std::vector<Difference>> differences) {
    if (!differences) return fail_with(differences.error());
    busy_ = false;
    if (comparison_->source().cluster != checkpoint_.cluster) source_is_lost_ = true;
    for (Difference& difference : *differences) queue(std::move(difference.repair));
    proceed();
  });
}

// ---- Transactions

Checkpoint Copier::checkpoint_after(const Portion& portion) const {
  Checkpoint next{.cluster = checkpoint_.cluster,
                  .prefix = checkpoint_.prefix,
                  .lease = lease_,
                  .knows_leases = knows_leases_,
                  .checked = authorship_.checked(),
                  .longest_ttl_s = inquiry_.longest_ttl_s()};
  if (source_is_lost_) {
    next.cluster = kLostSource;
  } else if (comparison_) {
    next.comparing = comparison_->source().revision;
  } else if (planted(Bug::CheckpointAheadOfCopy)) {
    next.revision = progress_.source_revision;
  } else {
    next.revision = portion.next_revision ? *portion.next_revision - 1 : received_;
    next.partial = portion.divides_revision;
  }
  return next;
}

void Copier::commit() {
  CHECK(train_.empty());
  busy_ = true;
  train_sent_ = clusters_.loop().now();
  EarlierChanges earlier;
  const auto add_to_train = [&](const Portion& portion, std::vector<client::Compare> conditions) {
    protect_keys(portion, earlier, conditions);
    send({portion, checkpoint_after(portion)}, std::move(conditions));
  };
  add_to_train(changes_.next_portion(0, progress_.train_bytes), right_to_write());
  const std::string key = checkpoint_key(clusters_.prefixes.destination);
  // The bytes of a train are limited, because its transactions share one timeout.
  for (size_t bytes = train_.front().portion.bytes; train_.size() < longest_train_;) {
    const Transaction& last = train_.back();
    // In a comparison or within a revision, different states of the copy have equal checkpoints.
    const bool names_one_state = last.checkpoint.revision > 0 && !last.checkpoint.partial;
    if (!names_one_state) return;
    const Portion next = changes_.next_portion(last.portion.first + last.portion.changes);
    bytes += next.bytes;
    // Progress is reported only between revisions, so a train must not go on into the middle of the next revision.
    if (next.changes == 0 || next.divides_revision || bytes > progress_.train_bytes) return;
    add_to_train(next,
                 {leadership_, client::Compare::value(key, client::CompareResult::Equal, encode(last.checkpoint))});
  }
}

std::vector<client::Compare> Copier::right_to_write() const {
  const std::string key = checkpoint_key(clusters_.prefixes.destination);
  return {leadership_, client::Compare::mod_revision(key, client::CompareResult::Equal, stored_at_)};
}

// The revision of an earlier transaction of the train is not known yet, so the condition names what that transaction
// writes.
void Copier::protect_keys(const Portion& portion, EarlierChanges& earlier,
                          std::vector<client::Compare>& conditions) const {
  if (planted(Bug::MirrorReplacesForeignWrites)) return;
  for (size_t position = portion.first; position < portion.first + portion.changes; ++position) {
    const Change& change = changes_[position];
    const Change* const previous = std::exchange(earlier[change.key], &change);
    if (previous == nullptr) {
      conditions.push_back(authorship_.condition(change.key));
    } else if (previous->value) {
      conditions.push_back(client::Compare::value(change.key, client::CompareResult::Equal, *previous->value));
    } else {
      conditions.push_back(client::Compare::version(change.key, client::CompareResult::Equal, 0));
    }
  }
}

void Copier::send(Transaction transaction, std::vector<client::Compare> conditions) {
  train_.push_back(std::move(transaction));
  ++unanswered_;
  client::TxnRequest request{.compare = std::move(conditions),
                             .success = changes_.operations(train_.back().portion, lease_)};
  const std::string key = checkpoint_key(clusters_.prefixes.destination);
  request.success.push_back({client::PutRequest{.key = key, .value = encode(train_.back().checkpoint)}});
  auto done = [this, place = train_.size() - 1](Result<client::TxnResponse> answer) {
    train_[place].answer = std::move(answer);
    --unanswered_;
    if (unanswered_ == 0) finish_train();
  };
  clusters_.destination.txn(request, kRequestTimeout, guard_.wrap(std::move(done)));
}

// A later transaction that was out of order or above a limit is repeated at the head of the next train.
void Copier::finish_train() {
  const std::vector<Transaction> train = std::exchange(train_, {});
  fit_trains_to_link(train);
  const Transaction& head = train.front();
  if (!head.answer) return on_commit_error(head.portion, head.answer.error());
  if (!head.answer->succeeded) return on_failed_condition(head.portion);
  rate_refusals_ = failed_conditions_ = 0;
  bool was_refused = false;
  for (const Transaction& one : train) {
    if (one.answer) continue;
    if (!is_refusal_for_limit(one.answer.error())) return fail_with(described("destination", one.answer.error()));
    was_refused = true;
  }
  size_t written = 0;
  for (const Transaction& one : train) {
    if (!one.answer || !one.answer->succeeded) break;
    on_written(one);
    ++written;
  }
  longest_train_ = was_refused ? written : std::min(2 * written, kMaxTrain);
  committed_at_ = clusters_.loop().now();
  if (was_refused) {
    proceed_after(kRefusalPause);
  } else {
    busy_ = false;
  }
  const auto alive = guard_.watch();
  // A mirror that ends at its milestone must not leave a part of a revision.
  if (!checkpoint_.partial && !on_finished_) note_progress(checkpoint_.revision);
  if (!alive.expired()) proceed();
}

void Copier::on_written(const Transaction& transaction) {
  checkpoint_ = transaction.checkpoint;
  has_unrecorded_audit_ = false;
  if (checkpoint_.lease == lease_) progress_.unrecorded_lease = 0;
  progress_.destination_revision = stored_at_ = transaction.answer->header.revision;
  authorship_.on_transaction(stored_at_);
  for (size_t position = 0; position < transaction.portion.changes; ++position) {
    authorship_.on_key(changes_[position].key, stored_at_);
    if (changes_[position].source_lease != 0) ++progress_.leased_changes;
  }
  changes_.remove(transaction.portion);
  progress_.changes += transaction.portion.changes;
}

// The response does not tell which condition has failed. The audit fails if it was the leadership or the checkpoint.
void Copier::on_failed_condition(const Portion& portion) {
  if (portion.changes == 0) return fail_with(lost_right_to_write());
  ++failed_conditions_;
  if (failed_conditions_ > kMostFailedConditions) {
    return fail_with({Code::Refused,
                      "the destination: another client keeps writing keys that the source changes, too; stop that "
                      "client, or use --promote for a failover"});
  }
  must_audit_ = true;
  busy_ = false;
  proceed();
}

// The renewals of the mirror's lease wait behind a train, and the session drops a connection that delays them. So a
// train that is too large for a narrow link would fail in every attempt.
void Copier::fit_trains_to_link(const std::vector<Transaction>& train) {
  constexpr size_t kSmallest = 16 << 10;
  constexpr Duration kQuick = milliseconds(500);  // twice this time is still well below the timeout of a renewal
  size_t bytes = 0;
  for (const Transaction& one : train) bytes += one.portion.bytes;
  const bool is_lost = std::ranges::any_of(
      train, [](const Transaction& one) { return !one.answer && one.answer.error().code == Code::Unknown; });
  const bool is_quick = clusters_.loop().now() - train_sent_ < kQuick;
  if (is_lost && !is_quick && bytes > kSmallest) {
    progress_.train_bytes = std::max(bytes / 4, kSmallest);
    log_.warn(
        "the destination has not taken {} KiB in time, so the mirror sends less at once; over a narrow link, run the "
        "mirror near the destination, or raise --ttl",
        bytes >> 10);
  } else if (is_quick && train.front().answer) {
    progress_.train_bytes = std::min(std::max(progress_.train_bytes, 2 * bytes), Changes::kMaxBytes);
  }
}

void Copier::on_commit_error(const Portion& portion, const Error& error) {
  const std::optional<Limit> limit = exceeded_limit(error);
  if (!limit) return retry_or_fail(described("destination", error));
  if (portion.changes > 1) {
    changes_.on_refused(portion, *limit);
    busy_ = false;
    return proceed();
  }
  if (*limit == Limit::Bytes && portion.changes == 1 && changes_.front().value) return check_large_key(error);
  const std::string key = portion.changes == 1 ? quoted_key(changes_.front().key) : "the checkpoint";
  fail_with({Code::Invalid, fmt::format("the destination refuses the smallest transaction for {} ({}); raise its "
                                        "--max-txn-ops or --max-request-bytes",
                                        key, error.message)});
}

// ---- Keys that do not fit

void Copier::check_large_key(const Error& refusal) {
  auto done = [this, refusal, known = progress_.source_revision](const Result<client::RangeResponse>& original) {
    if (!original) return fail_with(described("source", original.error()));
    note_source(original->header, known);
    if (source_is_lost_) return give_up_source();
    on_large_key(*original, refusal);
  };
  const std::string key = clusters_.prefixes.original_of(changes_.front().key);
  clusters_.source.range({.key = key}, kRequestTimeout, guard_.wrap(std::move(done)));
}

void Copier::on_large_key(const client::RangeResponse& original, const Error& refusal) {
  const std::string key = quoted_key(clusters_.prefixes.original_of(changes_.front().key));
  const size_t bytes = changes_.front().value->size();
  if (original.kvs.empty() || original.kvs.front().value.size() < bytes) {
    // The large value is gone from the source, so a comparison skips the revisions that had the value.
    comparison_reason_ = fmt::format("an earlier value of {} did not fit into the destination", key);
    watch_.reset();
    comparison_.reset();
    changes_.clear();
    return start_comparison();
  }
  // The write is repeated, because the limit may be raised meanwhile.
  proceed_after(kLargeKeyPause);
  handlers_.on_blocked(
      {Code::Exhausted,
       fmt::format("the key {} with its value of {} bytes does not fit into the destination ({}); "
                   "delete or shorten it in the source, or raise --max-request-bytes of the destination",
                   key, bytes, refusal.message)});
}

}  // namespace witan::mirror
