// Error table of the etcd API: gRPC code and text of every error that a client can get. The texts equal etcd's, because
// clients compare them.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "core/node/client.h"
#include "core/store/command.h"
#include "foundation/wire/grpc.h"

namespace witan::api::etcd {

// Final status of a call. `Ok` has no text.
struct Status {
  wire::GrpcStatus code = wire::GrpcStatus::Ok;
  std::string text;
  friend bool operator==(const Status&, const Status&) = default;
};

enum class Error : uint8_t {
  EmptyKey,
  KeyNotFound,
  ValueProvided,
  LeaseProvided,
  TooManyOperations,
  DuplicateKey,
  InvalidClientVersion,
  InvalidSortOption,
  BadMemberUrls,
  RequestTooLarge,
  WrongDowngradeFormat,
  InvalidDowngradeTarget,
  Compacted,
  FutureRevision,
  LeaseTtlTooLarge,
  NoSpace,
  LeaseNotFound,
  MemberNotFound,
  UnknownHealthService,
  LeaseExists,
  MemberExists,
  PeerUrlExists,
  MemberNotLearner,
  LearnerNotReady,
  TooManyLearners,
  MemberNumbersUsedUp,
  AuthNotEnabled,
  NotLeader,
  NotSupportedForLearner,
  BadLeaderTransferee,
  NoInflightDowngrade,
  PermissionDenied,
  Corrupt,
  WatchCanceled,
  NoLeader,
  LeaderChanged,
  Stopped,
  Timeout,
  TimeoutLeaderFailed,
  TimeoutConnectionLost,
  Unhealthy,
  TooManyRequests,
  NotEnoughStarted,
  LeaderTransferTimeout,
  SessionExpired,
  NotElected,
  NoElectedLeader,
  MissingLeaderKey,
  ObservationEnded,
  StreamSortOrder,
  StreamRevisionFilter,
  UnknownMethod,
  RootUserMissing,
  RootRoleMissing,
  UserExists,
  UserNotFound,
  RoleExists,
  RoleNotFound,
  RoleNotGranted,
  PermissionNotGranted,
  UserEmpty,
  RoleEmpty,
  AuthFailed,
  PermissionNotGiven,
  InvalidAuthManagement,
  InvalidAuthToken,
  NoPasswordUser,
  VerifyOnly,
  Unmarshal,
  UnmarshalStream,
  NoAnswerMemory,
  AppliedWithoutAnswer,
  MemberKey,
  UserRate,
  UserLeases,
  UserWatchers,
  WritesAreHeld,
  AccessEnabled,
  PrefixIsFull,
};

struct ErrorRow {
  Error error;
  wire::GrpcStatus code;
  std::string_view text;
};
// All rows, in the order of the enumeration.
std::span<const ErrorRow> error_table();

Status status_of(Error error);
Status status_of(const store::Failure& failure);
Status status_of(const node::NotApplied& refused);
Status status_of(const node::Unknown& unknown);
Status status_of(node::MemberFailure failure);
// Status for an error of node::Client::move_leader().
Status move_leader_status(const witan::Error& error);

// The text without the code, as in the cancel_reason of a watch.
std::string_view text_of(Error error);

}  // namespace witan::api::etcd
