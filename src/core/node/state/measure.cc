// The state's metrics. Metrics with the same meaning as in etcd have etcd's names, so that its public dashboards and
// alerts work; the names of the others begin with witan_.
#include <variant>

#include <fmt/format.h>

#include "core/node/state/reporters.h"
#include "core/node/state/state_machine.h"
#include "foundation/base/printable.h"
#include "foundation/env/metrics.h"

namespace witan::node {
namespace {

using enum env::MetricKind;
using env::Metric;

constexpr Metric kHasLeader{"etcd_server_has_leader", Gauge, "Whether a leader is known: 1 if so, 0 if not."};
constexpr Metric kIsLeader{"etcd_server_is_leader", Gauge, "Whether this member is the leader: 1 if so, 0 if not."};
constexpr Metric kIsLearner{"etcd_server_is_learner", Gauge, "Whether this member is a learner: 1 if so, 0 if not."};
constexpr Metric kLeaderChanges{"etcd_server_leader_changes_seen_total", Counter,
                                "Leaders that this member has seen since its start."};
constexpr Metric kCommitted{"etcd_server_proposals_committed_total", Counter,
                            "The index of the last log entry that this member knows to be committed."};
constexpr Metric kApplied{"etcd_server_proposals_applied_total", Counter,
                          "The index of the last log entry that this member has applied."};
constexpr Metric kPending{"etcd_server_proposals_pending", Gauge,
                          "Proposals of this member's clients without an outcome yet."};
constexpr Metric kFailed{"etcd_server_proposals_failed_total", Counter,
                         "Proposals of this member's clients that were refused, lost, or not answered in time."};
constexpr Metric kSlowApply{"etcd_server_slow_apply_total", Counter,
                            "Batches of log entries that took more than 100 ms to apply."};
constexpr Metric kApplying{"etcd_disk_backend_commit_duration_seconds", Histogram,
                           "Time to apply a batch of committed log entries. (The state is in memory: there is no "
                           "database file to commit to.)"};
constexpr Metric kQuota{"etcd_server_quota_backend_bytes", Gauge,
                        "The memory quota of the data in bytes; 0: there is none."};
constexpr Metric kTotalSize{"etcd_mvcc_db_total_size_in_bytes", Gauge,
                            "Memory of the data in bytes, including memory that compaction has not freed yet."};
constexpr Metric kSizeInUse{"etcd_mvcc_db_total_size_in_use_in_bytes", Gauge,
                            "Memory of the data and its history in bytes. The quota limits it."};
constexpr Metric kHistorySize{"witan_history_bytes", Gauge, "Memory of the keys' history in bytes."};
constexpr Metric kChildCacheSize{"witan_child_cache_bytes", Gauge,
                                 "Memory of the cached lists of children of large znodes in bytes; at most 16 MiB."};
constexpr Metric kPuts{"etcd_mvcc_put_total", Counter, "Keys written by all clients of the cluster."};
constexpr Metric kDeletes{"etcd_mvcc_delete_total", Counter, "Keys deleted by all clients of the cluster."};
constexpr Metric kTxns{"etcd_mvcc_txn_total", Counter, "Applied transactions of all clients of the cluster."};
constexpr Metric kRanges{"etcd_mvcc_range_total", Counter, "Reads requested by this member's clients."};
constexpr Metric kKeys{"etcd_debugging_mvcc_keys_total", Gauge, "Keys that exist."};
constexpr Metric kRevision{"etcd_debugging_mvcc_current_revision", Gauge, "The revision of the data."};
constexpr Metric kCompacted{"etcd_debugging_mvcc_compact_revision", Gauge,
                            "The revision that the history was compacted to; -1 before the first compaction."};
constexpr Metric kGranted{"etcd_debugging_lease_granted_total", Counter, "Leases and sessions that were granted."};
constexpr Metric kRevoked{"etcd_debugging_lease_revoked_total", Counter,
                          "Leases and sessions that were ended by their clients."};
constexpr Metric kExpired{"etcd_debugging_server_lease_expired_total", Counter, "Leases and sessions that expired."};
constexpr Metric kLeases{"witan_leases", Gauge, "Leases and sessions that exist."};
constexpr Metric kSessions{"witan_sessions", Gauge, "Sessions of ZooKeeper clients that exist."};
constexpr Metric kTerm{"witan_raft_term", Gauge, "The current raft term."};
constexpr Metric kLevel{"witan_feature_level", Gauge, "The feature level of the cluster."};
constexpr Metric kAccessTrial{"witan_access_trial", Gauge, "1 during a trial of access control, which denies nothing."};
constexpr Metric kHoldLeft{"witan_restore_hold_seconds", Gauge,
                           "The time for which writes are still held after a restore."};
constexpr Metric kMaxLevel{"witan_max_feature_level", Gauge, "The highest feature level that this member accepts."};
constexpr Metric kVoters{"witan_members", Gauge, "Members of the cluster by their role."};
constexpr Metric kAlarms{"witan_alarms", Gauge, "Active alarms of all members."};
constexpr Metric kAccessEnabled{"witan_access_enabled", Gauge, "1 while access control is on."};
constexpr Metric kBackupKnown{"witan_backup_known", Gauge,
                              "1 if the cluster has had a backup since its founding, restore or recovery; 0 if not."};
constexpr Metric kBackupAge{"witan_backup_age_seconds", Gauge,
                            "Age of the newest backup or archived state. Absent before the first backup."};
constexpr Metric kClock{"witan_clock_seconds", Gauge,
                        "This member's clock at the time of this request, in seconds since the Unix epoch."};

constexpr Duration kSlow = milliseconds(100);

constexpr Metric kBackupUnconfirmed{"witan_backup_unconfirmed", env::MetricKind::Gauge,
                                    "1 if the newest backup is a download by etcdctl or a similar client."};

// The reasons for which the cluster refuses writes.
void measure_refusals(env::MetricPage& page, const Status& status) {
  constexpr Metric kHeld{"witan_writes_held", env::MetricKind::Gauge, "1 while writes are held after a restore."};
  constexpr Metric kAlarm{"witan_alarm", env::MetricKind::Gauge, "1 for each active alarm, by `kind` and `member`."};
  page.add(kHeld, status.holds_writes ? 1 : 0);
  for (const store::AlarmChange& alarm : status.alarms) {
    const char* const kind = alarm.kind == store::AlarmKind::NoSpace ? "NOSPACE" : "CORRUPT";
    page.add(kAlarm, 1, fmt::format(R"(kind="{}",member="{:x}")", kind, alarm.member.value));
  }
}

void measure_quota(env::MetricPage& page, const store::PrefixQuota& quota) {
  constexpr Metric kUsed{"witan_prefix_quota_used", Gauge, "Bytes, keys, memory or history of a prefix with a quota."};
  constexpr Metric kLimit{"witan_prefix_quota_limit", Gauge,
                          "Bytes, keys or memory that the quota of a prefix allows."};
  const auto add = [&](std::string_view resource, int64_t used, int64_t limit) {
    const std::string labels =
        fmt::format(R"(prefix="{}",resource="{}")", env::label_value(printable(quota.prefix)), resource);
    page.add(kUsed, static_cast<double>(used), labels);
    if (limit >= 0) page.add(kLimit, static_cast<double>(limit), labels);
  };
  add("bytes", quota.bytes, quota.max_bytes);
  add("keys", quota.keys, quota.max_keys);
  if (quota.max_memory < 0) return;
  add("memory", quota.memory, quota.max_memory);
  add("history", quota.history, -1);
}

}  // namespace

void StateCounters::add_apply(Duration took) {
  apply_times.add(took);
  if (took > kSlow) ++slow_applies;
}

void StateCounters::add_changes(const store::ChangeBatch& batch, Instant now) {
  for (const store::Change& change : batch.changes) {
    ++(change.after ? puts : deletes);
    written.add(now, env::prefix_of(change.key), change.key.size() + (change.after ? change.after->value.size() : 0));
  }
}

BackupAge::Readings StateMachine::backup_readings() const {
  return {
      .covered = store_->backups().covered, .stamp = store_->largest_stamp(), .wall = loop_.wall(), .now = loop_.now()};
}

void StateMachine::measure(env::MetricPage& page, uint64_t cluster_id) const {
  const auto add = [&](const Metric& metric, auto value) { page.add(metric, static_cast<double>(value)); };
  const Status status = this->status();
  const store::Usage usage = store_->usage();
  add(kHasLeader, status.leader != kNoMember);
  add(kIsLeader, raft_status_.role == raft::Role::Leader);
  add(kIsLearner, status.is_learner);
  add(kLeaderChanges, counters_.leader_changes);
  add(kCommitted, status.commit_index);
  add(kApplied, status.applied_index);
  add(kPending, proposer_.pending());
  add(kFailed, proposer_.failed());
  add(kSlowApply, counters_.slow_applies);
  page.add(kApplying, counters_.apply_times);
  add(kQuota, status.quota_bytes);
  add(kTotalSize, status.bytes_allocated);
  add(kSizeInUse, status.bytes_in_use);
  add(kHistorySize, usage.history_bytes);
  add(kChildCacheSize, usage.child_cache_bytes);
  add(kPuts, counters_.puts);
  add(kDeletes, counters_.deletes);
  add(kTxns, counters_.txns);
  add(kRanges, counters_.reads);
  add(kKeys, usage.keys);
  add(kRevision, status.revision.value);
  add(kCompacted, status.compacted.value);
  add(kGranted, counters_.leases_granted);
  add(kRevoked, counters_.leases_revoked);
  add(kExpired, counters_.leases_expired);
  add(kLeases, usage.leases);
  add(kSessions, usage.sessions);
  add(kTerm, status.term);
  add(kLevel, store_->level());
  add(kAccessTrial, trial_.is_running() ? 1 : 0);
  add(kHoldLeft, std::chrono::ceil<seconds>(restore_steps_.hold_left(*store_).value_or(Duration())).count());
  add(kMaxLevel, options_.max_feature_level);
  add(kAlarms, status.alarms.size());
  measure_refusals(page, status);
  measure_reporters(page, *store_, cluster_id);
  add(kAccessEnabled, store_->access()->settings.enabled ? 1 : 0);
  page.add(kClock, static_cast<double>(loop_.wall().ms) / 1000);
  for (const store::PrefixQuota& quota : store_->quotas()) measure_quota(page, quota);
  const bool has_backup = store_->backups().covered.ms != 0;
  add(kBackupKnown, has_backup);
  add(kBackupUnconfirmed, store_->backups().is_download);
  if (has_backup) page.add(kBackupAge, static_cast<double>(backup_age_.age_ms(backup_readings())) / 1000);
  times_.measure(page);
  proposer_.turns().measure(loop_.now(), page);
  long_work_.reservations().measure(page);
  env::measure_budget(page, options_.memory);
  users_.report(loop_.now(), "", page.activity.users);
  read_executor_.prefixes().report(loop_.now(), "", page.activity.reads);
  counters_.written.report(loop_.now(), "", page.activity.writes);
  const raft::Configuration& configuration = members_.newest();
  size_t learners = 0;
  for (const raft::Member& member : configuration.members) learners += configuration.is_learner(member.id) ? 1 : 0;
  page.add(kVoters, static_cast<double>(configuration.members.size() - learners), "role=\"voter\"");
  page.add(kVoters, static_cast<double>(learners), "role=\"learner\"");
}

}  // namespace witan::node
