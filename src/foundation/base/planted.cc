#include "foundation/base/planted.h"

#ifdef WITAN_PLANTED_BUGS

#include <algorithm>
#include <array>

namespace witan {
namespace {

Bug planted_bug = Bug::None;

constexpr std::array kBugs = {
    BugInfo{Bug::AcknowledgeBeforeSync, "acknowledge-before-sync",
            "A write counts as durable as soon as it was submitted, before the disk has synced it (etcd #14370)."},
    BugInfo{Bug::VoteNotPersisted, "vote-not-persisted",
            "A write that contains only term and vote is skipped but reported as done."},
    BugInfo{Bug::CommitOldTermByCounting, "commit-old-term-by-counting",
            "A leader commits an entry of an earlier term because enough members have it (thesis 3.6.2, figure 3.7)."},
    BugInfo{Bug::ReadWithoutQuorum, "read-without-quorum",
            "A leader answers ReadIndex without confirming with a quorum that it still leads (thesis 6.4)."},
    BugInfo{Bug::ReusedReadIndexId, "reused-read-index-id",
            "A read joins a ReadIndex round whose answers may have been sent before the read arrived (etcd #20418)."},
    BugInfo{Bug::ReadJoinsSentRequest, "read-joins-sent-request",
            "A read uses the index of a ReadIndex request that was sent to the leader before the read arrived."},
    BugInfo{Bug::TicketWithoutTerm, "ticket-without-term",
            "A completed write marks the entries that are now at its indices as durable, even if they have "
            "replaced the written ones (the ABA race)."},
    BugInfo{Bug::LogCutBeforeSnapshotDurable, "log-cut-before-snapshot-durable",
            "The log is cut when the snapshot that replaces it begins, not when the snapshot is durable."},
    BugInfo{Bug::UnsyncedDirectoryRename, "unsynced-directory-rename",
            "The log is cut after a snapshot was renamed, although the directory was not synced."},
    BugInfo{Bug::LeaseRevokedByDeposedLeader, "lease-revoked-by-deposed-leader",
            "A deposed leader's lease timers keep running, and it forwards their expiries (etcd #15247)."},
    BugInfo{Bug::ProgressAheadOfEvents, "progress-ahead-of-events",
            "A watcher that still reads history is told a revision whose events it has not received (etcd #15220)."},
    BugInfo{Bug::WatchEventDroppedAtCompaction, "watch-event-dropped-at-compaction",
            "A watch that starts exactly at the compacted revision misses the events of that revision (etcd #18089)."},
    BugInfo{Bug::AppliedIndexApartFromEffects, "applied-index-apart-from-effects",
            "After a restart the log's commit index counts as applied, but the state is the snapshot's (etcd #13766)."},
    BugInfo{Bug::NonIdempotentReplay, "non-idempotent-replay",
            "A snapshot contains entries above its index, and a restart applies them a second time."},
    BugInfo{Bug::LockWithoutRecheck, "lock-without-recheck",
            "A client that waited for a lock gets it without a check that its own key still exists (etcd #11456)."},
    BugInfo{Bug::DuplicateForward, "duplicate-forward",
            "A proposal whose connection broke is forwarded again although it may already be in the log."},
    BugInfo{Bug::SessionMoveIgnored, "session-move-ignored",
            "Requests that a session sent on a connection it has since left are applied (core L5)."},
    BugInfo{Bug::ReadOvertakesOwnWrite, "read-overtakes-own-write",
            "A session's read is served from the applied state without waiting for the session's earlier writes."},
    BugInfo{Bug::RestoredWatchMissesChanges, "restored-watch-misses-changes",
            "A one-shot watch that a client sets again ignores changes made since its last event."},
    BugInfo{Bug::StepDownForClock, "step-down-for-clock",
            "A leader steps down if its clock is behind the stamp of the newest entry, and so does each of its "
            "successors."},
    BugInfo{Bug::StampWithOwnClock, "stamp-with-own-clock",
            "A leader stamps entries with its own clock, however far the clock is from those of the other members."},
    BugInfo{Bug::LostEntriesIgnored, "lost-entries-ignored",
            "A member whose log contradicts its leader's drops the leader's messages and keeps running."},
    BugInfo{Bug::AnyTermAccepted, "any-term-accepted",
            "A member adopts any term that a message claims, up to the highest possible one."},
    BugInfo{Bug::JoinerAcceptsAnyList, "joiner-accepts-any-list",
            "A joining member takes its identity from the first answer, even if that member's list is old."},
    BugInfo{Bug::RemovalCountsRecentMembers, "removal-counts-recent-members",
            "A removal counts every member as alive that was heard within the last election timeout."},
    BugInfo{Bug::LaggingSparePromoted, "lagging-spare-promoted", "A spare replaces a voter without having caught up."},
    BugInfo{Bug::RemovedMemberKeepsRunning, "removed-member-keeps-running",
            "A removed member keeps running and serves its old data."},
    BugInfo{Bug::ChangeForgottenWithItsLeader, "change-forgotten-with-its-leader",
            "A membership change is reported as timed out when the leader that accepted it is lost."},
    BugInfo{Bug::AnswersWithoutBudget, "answers-without-budget",
            "A member starts reads for a client that does not read its answers."},
    BugInfo{Bug::FencingLeftOut, "fencing-left-out",
            "The transactions of a lock do not compare the key that its holder owns."},
    BugInfo{Bug::DeadlineFromAnswer, "deadline-from-answer",
            "The client computes the end of its lease from the time of the answer, not of the request."},
    BugInfo{Bug::LostLeaseHeld, "lost-lease-held",
            "A client that was paused counts on its lease until a timer runs, although the lease has ended."},
    BugInfo{Bug::UnknownWriteRepeated, "unknown-write-repeated",
            "The client sends a write again whose outcome it does not know."},
    BugInfo{Bug::WatchResumesLate, "watch-resumes-late",
            "After a lost connection the client's watch continues one revision too late."},
    BugInfo{Bug::WaiterSkipsQueue, "waiter-skips-queue",
            "A client takes a lock when the key before its own is deleted, although there may be earlier keys."},
    BugInfo{Bug::WaiterLostWithLease, "waiter-lost-with-lease",
            "A client that loses its lease while it waits for a lock never enters the queue again."},
    BugInfo{Bug::IncrementRepeated, "increment-repeated",
            "A counter repeats an increment whose answer was lost, without a check whether the first try succeeded."},
    BugInfo{Bug::CacheHidesDeletions, "cache-hides-deletions",
            "A cache that reads its keys again after a compaction does not report those that were deleted meanwhile."},
    BugInfo{Bug::UpdatedMemberMovesBack, "updated-member-moves-back",
            "A member of a group that publishes new data moves to the end of the views that its group receives."},
    BugInfo{Bug::QueryAheadOfView, "query-ahead-of-view",
            "A member answers a stale blocking query before its view has reached the index of the query."},
    BugInfo{Bug::WakeUpLostAtRebuild, "wake-up-lost-at-rebuild",
            "A new view of the registry assumes that nothing changed before it was built."},
    BugInfo{Bug::LockDelayIgnored, "lock-delay-ignored", "A session of Consul gets a lock during the lock-delay."},
    BugInfo{Bug::SessionLastsOneTtl, "session-lasts-one-ttl", "A session of Consul ends after one TTL instead of two."},
    BugInfo{Bug::UnknownCallRepeated, "unknown-call-repeated",
            "A call that is not idempotent is sent again although its outcome is unknown."},
    BugInfo{Bug::BroadcastGapHidden, "broadcast-gap-hidden",
            "A member that fell behind the retention of broadcasts is not notified of the gap."},
    BugInfo{Bug::CompletionNotFenced, "completion-not-fenced",
            "A worker completes a task without a check that the worker still has the task."},
    BugInfo{Bug::CrashSpendsNoAttempt, "crash-spends-no-attempt",
            "The attempt of a dead worker does not count towards the limit of its task."},
    BugInfo{Bug::ActivationIgnoresNewcomer, "activation-ignores-newcomer",
            "A push activates its version without a check that no program has joined or answered meanwhile."},
    BugInfo{Bug::SlotNotCompared, "slot-not-compared",
            "A replica enters a state with a bound without a check that its slot is free."},
    BugInfo{Bug::ControllerNotFenced, "controller-not-fenced",
            "The controller of a placement writes without a check that it still leads."},
    BugInfo{Bug::DropBeforeAdd, "drop-before-add", "A planned move drops the old replica before the new one serves."},
    BugInfo{Bug::HoldersIgnored, "holders-ignored",
            "A replica becomes the primary although it does not have the data."},
    BugInfo{Bug::HoldersNotAwaited, "holders-not-awaited",
            "after an outage, a partition compares only the versions of the present holders"},
    BugInfo{Bug::NewerHolderOverwritten, "newer-holder-overwritten",
            "a skipped holder with newer data copies from the primary"},
    BugInfo{Bug::CheckpointAheadOfCopy, "checkpoint-ahead-of-copy",
            "A mirror stores a revision of its source without a proof that all earlier changes were copied."},
    BugInfo{Bug::AgentTakesRefusalForOutage, "agent-takes-refusal-for-outage",
            "An agent keeps the answers of a token that a member has refused."},
    BugInfo{Bug::ProxyTakesRefusalForOutage, "proxy-takes-refusal-for-outage",
            "A proxy keeps its intentions after a member has refused its token."},
    BugInfo{Bug::RoleLinkedByName, "role-linked-by-name",
            "A local token of a secondary keeps the name of a deleted role, and gains the next role of that name."},
    BugInfo{Bug::RestoreHoldsNoWrites, "restore-holds-no-writes",
            "A restored cluster grants locks before the holders in the old cluster must have noticed the restore."},
    BugInfo{Bug::RestoreWithoutJump, "restore-without-jump",
            "A second restore of the same backup begins at the same revision as the first restore."},
    BugInfo{Bug::SessionOutlivesRestore, "session-outlives-restore",
            "A ZooKeeper client keeps its session although a restore has taken back a state that the client saw."},
    BugInfo{Bug::QuerySleepsThroughRestore, "query-sleeps-through-restore",
            "A blocking query waits although a restore has taken back the state of its index."},
    BugInfo{Bug::WatchSleepsThroughRestore, "watch-sleeps-through-restore",
            "A watch of the library resumes at its old revision in a cluster whose revision went back."},
    BugInfo{Bug::FoundingIgnoresSurvivor, "founding-ignores-survivor",
            "Empty founders found a cluster although a member of their former cluster answers."},
    BugInfo{Bug::LiveMemberReplaced, "live-member-replaced",
            "An empty server replaces the member of its name although that member answers."},
};

}  // namespace

bool planted(Bug bug) { return planted_bug == bug; }
void plant(Bug bug) { planted_bug = bug; }
std::span<const BugInfo> planted_bugs() { return kBugs; }

std::optional<Bug> parse_bug(std::string_view name) {
  const auto found = std::ranges::find(kBugs, name, &BugInfo::name);
  return found == kBugs.end() ? std::nullopt : std::optional(found->bug);
}

}  // namespace witan

#endif
