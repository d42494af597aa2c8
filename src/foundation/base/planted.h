// Deliberate bugs, each of which the simulator must find. A bug sits where a careless change would introduce it. The
// bugs exist only in builds with WITAN_PLANTED_BUGS (preset `planted`). In all other builds planted() is false at
// compile time, so that no object file contains them.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "foundation/base/check.h"

namespace witan {

// planted.cc describes each bug. Each one is used somewhere in the product (checked by ./dev tidy).
enum class Bug : uint8_t {
  None,
  AcknowledgeBeforeSync,
  VoteNotPersisted,
  CommitOldTermByCounting,
  ReadWithoutQuorum,
  ReusedReadIndexId,
  ReadJoinsSentRequest,
  TicketWithoutTerm,
  LogCutBeforeSnapshotDurable,
  UnsyncedDirectoryRename,
  LeaseRevokedByDeposedLeader,
  ProgressAheadOfEvents,
  WatchEventDroppedAtCompaction,
  AppliedIndexApartFromEffects,
  NonIdempotentReplay,
  LockWithoutRecheck,
  DuplicateForward,
  SessionMoveIgnored,
  ReadOvertakesOwnWrite,
  RestoredWatchMissesChanges,
  StepDownForClock,
  StampWithOwnClock,
  LostEntriesIgnored,
  AnyTermAccepted,
  JoinerAcceptsAnyList,
  RemovalCountsRecentMembers,
  LaggingSparePromoted,
  RemovedMemberKeepsRunning,
  ChangeForgottenWithItsLeader,
  AnswersWithoutBudget,
  FencingLeftOut,
  DeadlineFromAnswer,
  LostLeaseHeld,
  UnknownWriteRepeated,
  WatchResumesLate,
  WaiterSkipsQueue,
  WaiterLostWithLease,
  IncrementRepeated,
  CacheHidesDeletions,
  UpdatedMemberMovesBack,
  QueryAheadOfView,
  WakeUpLostAtRebuild,
  LockDelayIgnored,
  SessionLastsOneTtl,
  UnknownCallRepeated,
  BroadcastGapHidden,
  CompletionNotFenced,
  CrashSpendsNoAttempt,
  ActivationIgnoresNewcomer,
  SlotNotCompared,
  ControllerNotFenced,
  DropBeforeAdd,
  HoldersIgnored,
  DeclaredDataReplaced,
  HoldersNotAwaited,
  NewerHolderOverwritten,
  LeaversFreeze,
  CheckpointAheadOfCopy,
  PromotionOfExactPrefix,
  MirrorReplacesForeignWrites,
  AgentTakesRefusalForOutage,
  ProxyTakesRefusalForOutage,
  RoleLinkedByName,
  RestoreHoldsNoWrites,
  RestoreWithoutJump,
  PlainRestoreKeepsSessions,
  BootstrapRepeatsTokens,
  LateBootstrapAllowed,
  SessionOutlivesRestore,
  QuerySleepsThroughRestore,
  WatchSleepsThroughRestore,
  FoundingIgnoresSurvivor,
  LiveMemberReplaced,
  CopyTakenForMove,
  PredecessorServes,
  DrillJoins,
  LeaderJudgedByHeartbeats,
  CutOffMemberKeepsClients,
  HangingDiskKeepsClients,
  LostDirectoryUnnoticed,
  OnlyOldSiteSeesBoth,
  DatacenterNotCompared,
};

struct BugInfo {
  Bug bug;
  std::string_view name;  // kebab-case
  std::string_view what;  // one sentence
};

#ifdef WITAN_PLANTED_BUGS

inline constexpr bool kBugsCanBePlanted = true;

bool planted(Bug bug);

// Enables `bug` in the whole process and disables every other one; None disables all. Call it while no member runs,
// because a member that changes its behaviour halfway fails in ways that the bug does not explain.
void plant(Bug bug);

// All bugs except None, in the order of the enum.
std::span<const BugInfo> planted_bugs();
std::optional<Bug> parse_bug(std::string_view name);

#else

inline constexpr bool kBugsCanBePlanted = false;

consteval bool planted(Bug) { return false; }

// The same functions, so that callers compile in both kinds of build.
inline void plant(Bug bug) { CHECK(bug == Bug::None, "this build has no bugs to plant"); }
constexpr std::span<const BugInfo> planted_bugs() { return {}; }
constexpr std::optional<Bug> parse_bug(std::string_view) { return std::nullopt; }

#endif

}  // namespace witan
