#include "core/node/state/upkeep.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "core/store/feature_level.h"

namespace witan::node {
namespace {

// Reduces the history before the data reaches the quota, but keeps enough for clients that read page by page.
int64_t history_limit(const store::Store& store) {
  const store::Settings& settings = store.settings();
  const int64_t quota = settings.memory_quota_bytes;
  const store::Usage usage = store.usage();
  const int64_t held = used_bytes(usage);
  if (quota <= 0 || held <= quota - quota / 10) return settings.history_bytes;
  return std::min(settings.history_bytes, std::max(quota / 20, quota - quota / 5 - (held - usage.history_bytes)));
}

bool changes_settings(const store::SettingsChange& wanted, const store::Settings& now) {
  const auto differs = [](int64_t want, int64_t have) { return want != 0 && want != have; };
  return differs(wanted.memory_quota_bytes, now.memory_quota_bytes) ||
         differs(wanted.enforce_znode_quotas, now.enforce_znode_quotas ? 1 : -1) ||
         differs(wanted.history_bytes, now.history_bytes) || differs(wanted.min_lease_ttl_ms, now.min_lease_ttl_ms) ||
         differs(wanted.lease_keys_at_once, now.lease_keys_at_once);
}

}  // namespace

int64_t used_bytes(const store::Usage& usage) {
  constexpr int64_t kRowBytes = 120;  // of a lease or a directory, about
  return usage.data_bytes + usage.history_bytes + kRowBytes * static_cast<int64_t>(usage.leases + usage.directories);
}

// A compaction to history_limit() ends this state.
bool awaits_compaction(const store::Store& store) {
  const int64_t quota = store.settings().memory_quota_bytes;
  if (quota <= 0) return false;
  const store::Usage usage = store.usage();
  const bool is_close = used_bytes(usage) + usage.compacted_bytes > quota - quota / 10;
  return is_close && usage.history_bytes + usage.compacted_bytes > quota / 8;
}

Upkeep::Upkeep(UpkeepOptions options, env::Loop& loop, Actions actions, Logger logger)
    : options_(std::move(options)), loop_(loop), actions_(std::move(actions)), logger_(std::move(logger)) {}

void Upkeep::lead(const store::Store& store) {
  compaction_proposed_ = false;
  next_alarm_ = Instant();
  // It is unknown who raised these alarms. An alarm of check_quota() may also be on its way already.
  if (!store.alarms().empty()) was_full_ = true;
  propose_settings(store);
}

void Upkeep::propose_settings(const store::Store& store) {
  store::SettingsChange wanted = options_.settings;
  if (store.level() < store::kFeatureOfEnding) wanted.lease_keys_at_once = 0;
  // A default quota below the stored data would stop all writes without any action of the operator.
  if (wanted.memory_quota_bytes > 0 && used_bytes(store.usage()) > wanted.memory_quota_bytes) {
    const int64_t present = store.settings().memory_quota_bytes;
    const int64_t kept = present > 0 ? std::min(present, options_.max_kept_quota) : options_.max_kept_quota;
    wanted.memory_quota_bytes = std::max(wanted.memory_quota_bytes, kept);
  }
  if (changes_settings(wanted, store.settings())) propose(wanted);
}

void Upkeep::stop_leading() {
  leading_ = false;
  was_full_ = false;
  time_ = {};
}

void Upkeep::propose(const store::Body& body) {
  actions_.propose(body, [this](bool appended) {
    if (appended) return;
    compaction_proposed_ = false;
    next_alarm_ = Instant();
  });
}

void Upkeep::run(const store::Store& store) {
  leading_ = true;
  ask_time();
  delete_idle_znodes(store);
  compact_history(store);
}

void Upkeep::ask_time() {
  if (loop_.now() < next_time_) return;
  next_time_ = loop_.now() + seconds(1);
  actions_.ask_time([this](WallTime time) {
    if (!leading_) return;
    note_step(time);
    time_ = time;
    time_at_ = loop_.now();
  });
}

WallTime Upkeep::time() const {
  if (time_ == WallTime{}) return time_;
  return WallTime{time_.ms + std::chrono::duration_cast<milliseconds>(loop_.now() - time_at_).count()};
}

// A step of the clocks would make all history look old at once, and nothing could be undone. After one span of
// auto_compaction, the history from before the step is really old.
void Upkeep::note_step(WallTime reading) {
  constexpr int64_t kLeastStepMs = 60'000;  // far more than the delay of a reading
  if (loop_.now() >= step_counts_at_) stepped_ms_ = 0;
  const int64_t step_ms = reading.ms - time().ms;
  if (time_ == WallTime{} || step_ms < kLeastStepMs) return;
  stepped_ms_ += step_ms;
  step_counts_at_ = loop_.now() + options_.auto_compaction;
}

// Deletes containers whose children were all deleted, and expired TTL znodes. The condition is checked again when the
// command is applied, by the stamp of its entry.
void Upkeep::delete_idle_znodes(const store::Store& store) {
  constexpr size_t kAtOnce = 100;
  constexpr size_t kMaxVisited = 2'000;
  if (idle_after_.empty() && loop_.now() < next_idle_scan_) return;
  if (idle_after_.empty()) next_idle_scan_ = loop_.now() + options_.idle_scan;
  for (const std::string& path : store.idle_znodes(time(), idle_after_, kAtOnce, kMaxVisited)) {
    store::ZnodeTxn txn;
    txn.operations.push_back({store::DeleteZnode{.path = path, .only_if_idle = true}});
    actions_.propose(txn, [](bool) {});  // a znode that is not deleted now is found again
  }
}

// Core S3: history is limited by time and by bytes, whichever comes first. The entries' stamps determine its age.
void Upkeep::compact_history(const store::Store& store) {
  if (compaction_proposed_ || (loop_.now() < next_history_check_ && !awaits_compaction(store))) return;
  next_history_check_ = loop_.now() + seconds(1);
  store::Revision target = store.revision_to_fit(history_limit(store));
  if (options_.auto_compaction > Duration::zero()) {
    const WallTime now{time().ms - stepped_ms_};
    const auto span_ms = std::chrono::duration_cast<milliseconds>(options_.auto_compaction).count();
    // Compacts in steps of a twentieth of the span, because compacting every second would write more than it frees.
    const store::Revision aged = store.revision_as_of(WallTime{now.ms - span_ms});
    const store::Revision aged_step = store.revision_as_of(WallTime{now.ms - span_ms - span_ms / 20});
    // Imported revisions have no stamp. They age with the first revision that has one.
    if (aged_step > store.revision_as_of(WallTime{})) target = std::max(target, aged);
  }
  if (target <= store.compacted() || target <= store::Revision(1)) return;
  compaction_proposed_ = true;
  propose(store::Compact{target});
}

// Core S3: raises NOSPACE when the state exceeds the quota, and clears the alarm when a tenth of the quota is free
// again. An alarm that a client raised while there was room is only cleared by a client.
void Upkeep::check_quota(const store::Store& store) {
  const int64_t quota = store.settings().memory_quota_bytes;
  if (quota <= 0) return;
  std::vector<store::AlarmChange> alarms = store.alarms();
  std::erase_if(alarms, [](const store::AlarmChange& alarm) { return alarm.kind != store::AlarmKind::NoSpace; });
  const bool active = !alarms.empty();
  const int64_t bytes = used_bytes(store.usage());
  if (bytes > quota) was_full_ = true;
  const bool wanted = active ? bytes > quota - quota / 10 || !was_full_ : bytes > quota;
  if (wanted == active) {
    next_alarm_ = Instant();
    return;
  }
  // The checks can miss the effect of the last proposal, because the entries that are applied with the proposal can
  // delete data, add data or clear the alarm. So the wait has a limit. A repeated change has no effect.
  if (loop_.now() < next_alarm_) return;
  next_alarm_ = loop_.now() + seconds(1);
  if (wanted) {
    logger_.warn(
        "the data uses {} bytes of the quota of {}: only writes that free memory are accepted (delete data that is not "
        "needed, or raise --memory-quota on every member)",
        bytes, quota);
    return propose(store::AlarmChange{.member = options_.self, .kind = store::AlarmKind::NoSpace, .active = true});
  }
  logger_.info("the data uses {} bytes of the quota of {}: writes are accepted again", bytes, quota);
  for (store::AlarmChange& alarm : alarms) {
    alarm.active = false;
    propose(alarm);
  }
}

// Without a majority it is unknown which state is correct, so writes are refused until an operator has decided (etcd's
// CORRUPT alarm).
void Upkeep::raise_corrupt(const store::Store& store, const std::vector<MemberId>& members) {
  const std::vector<store::AlarmChange> alarms = store.alarms();
  for (const MemberId member : members) {
    const bool known = std::ranges::any_of(alarms, [&](const store::AlarmChange& alarm) {
      return alarm.kind == store::AlarmKind::Corrupt && alarm.member == member;
    });
    if (known) continue;
    logger_.error("raising the CORRUPT alarm for member {:x}", member.value);
    propose(store::AlarmChange{.member = member, .kind = store::AlarmKind::Corrupt, .active = true});
  }
}

}  // namespace witan::node
