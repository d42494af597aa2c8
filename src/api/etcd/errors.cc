#include "api/etcd/errors.h"

#include "foundation/base/check.h"

namespace witan::api::etcd {
namespace {

using enum wire::GrpcStatus;

// Texts of etcd 3.7.1 (api/v3rpc/rpctypes/error.go). Errors of other packages come last.
constexpr ErrorRow kTable[] = {
    {Error::EmptyKey, InvalidArgument, "etcdserver: key is not provided"},
    {Error::KeyNotFound, InvalidArgument, "etcdserver: key not found"},
    {Error::ValueProvided, InvalidArgument, "etcdserver: value is provided"},
    {Error::LeaseProvided, InvalidArgument, "etcdserver: lease is provided"},
    {Error::TooManyOperations, InvalidArgument, "etcdserver: too many operations in txn request"},
    {Error::DuplicateKey, InvalidArgument, "etcdserver: duplicate key given in txn request"},
    {Error::InvalidClientVersion, InvalidArgument, "etcdserver: invalid client api version"},
    {Error::InvalidSortOption, InvalidArgument, "etcdserver: invalid sort option"},
    {Error::BadMemberUrls, InvalidArgument, "etcdserver: given member URLs are invalid"},
    {Error::RequestTooLarge, InvalidArgument, "etcdserver: request is too large"},
    {Error::WrongDowngradeFormat, InvalidArgument, "etcdserver: wrong downgrade target version format"},
    {Error::InvalidDowngradeTarget, InvalidArgument, "etcdserver: invalid downgrade target version"},
    {Error::Compacted, OutOfRange, "etcdserver: mvcc: required revision has been compacted"},
    {Error::FutureRevision, OutOfRange, "etcdserver: mvcc: required revision is a future revision"},
    {Error::LeaseTtlTooLarge, OutOfRange, "etcdserver: too large lease TTL"},
    {Error::NoSpace, ResourceExhausted, "etcdserver: mvcc: database space exceeded"},
    {Error::LeaseNotFound, NotFound, "etcdserver: requested lease not found"},
    {Error::MemberNotFound, NotFound, "etcdserver: member not found"},
    {Error::UnknownHealthService, NotFound, "unknown service"},
    {Error::LeaseExists, FailedPrecondition, "etcdserver: lease already exists"},
    {Error::MemberExists, FailedPrecondition, "etcdserver: member ID already exist"},
    {Error::PeerUrlExists, FailedPrecondition, "etcdserver: Peer URLs already exists"},
    {Error::MemberNotLearner, FailedPrecondition, "etcdserver: can only promote a learner member"},
    {Error::LearnerNotReady, FailedPrecondition,
     "etcdserver: can only promote a learner member which is in sync with leader"},
    {Error::TooManyLearners, FailedPrecondition, "etcdserver: too many learner members in cluster"},
    {Error::MemberNumbersUsedUp, FailedPrecondition,
     "witan: this cluster has 254 members, and there can be no more: remove one first"},
    {Error::AuthNotEnabled, FailedPrecondition, "etcdserver: authentication is not enabled"},
    {Error::NotLeader, FailedPrecondition, "etcdserver: not leader"},
    {Error::NotSupportedForLearner, FailedPrecondition, "etcdserver: rpc not supported for learner"},
    {Error::BadLeaderTransferee, FailedPrecondition, "etcdserver: bad leader transferee"},
    {Error::NoInflightDowngrade, FailedPrecondition, "etcdserver: no inflight downgrade job"},
    {Error::PermissionDenied, PermissionDenied, "etcdserver: permission denied"},
    {Error::Corrupt, DataLoss, "etcdserver: corrupt cluster"},
    {Error::WatchCanceled, Cancelled, "etcdserver: watch canceled"},
    {Error::NoLeader, Unavailable, "etcdserver: no leader"},
    {Error::LeaderChanged, Unavailable, "etcdserver: leader changed"},
    {Error::Stopped, Unavailable, "etcdserver: server stopped"},
    {Error::Timeout, Unavailable, "etcdserver: request timed out"},
    {Error::TimeoutLeaderFailed, Unavailable, "etcdserver: request timed out, possibly due to previous leader failure"},
    {Error::TimeoutConnectionLost, Unavailable, "etcdserver: request timed out, possibly due to connection lost"},
    {Error::Unhealthy, Unavailable, "etcdserver: unhealthy cluster"},
    // etcd returns these with the code Unknown, although rpctypes defines other codes for them.
    {Error::TooManyRequests, Unknown, "etcdserver: too many requests"},
    {Error::NotEnoughStarted, Unknown, "etcdserver: re-configuration failed due to not enough started members"},
    {Error::LeaderTransferTimeout, Unknown, "etcdserver: request timed out, leader transfer took too long"},
    // Texts of client/v3/concurrency, which etcd runs inside the server for Lock and Election.
    {Error::SessionExpired, Unknown, "mutex: session is expired"},
    {Error::NotElected, Unknown, "election: not leader"},
    {Error::NoElectedLeader, Unknown, "election: no leader"},
    {Error::MissingLeaderKey, Unknown, "\"leader\" field must be provided"},
    {Error::ObservationEnded, Unknown, "election: observe closed early"},
    {Error::StreamSortOrder, Unimplemented, "RangeStream does not support custom sort orders"},
    {Error::StreamRevisionFilter, Unimplemented, "RangeStream does not support revision filters"},
    {Error::UnknownMethod, Unknown, "etcdserver: unknown method"},
    // Users and roles.
    {Error::RootUserMissing, FailedPrecondition, "etcdserver: root user does not exist"},
    {Error::RootRoleMissing, FailedPrecondition, "etcdserver: root user does not have root role"},
    {Error::UserExists, FailedPrecondition, "etcdserver: user name already exists"},
    {Error::UserNotFound, FailedPrecondition, "etcdserver: user name not found"},
    {Error::RoleExists, FailedPrecondition, "etcdserver: role name already exists"},
    {Error::RoleNotFound, FailedPrecondition, "etcdserver: role name not found"},
    {Error::RoleNotGranted, FailedPrecondition, "etcdserver: role is not granted to the user"},
    {Error::PermissionNotGranted, FailedPrecondition, "etcdserver: permission is not granted to the role"},
    {Error::UserEmpty, InvalidArgument, "etcdserver: user name is empty"},
    {Error::RoleEmpty, InvalidArgument, "etcdserver: role name is empty"},
    {Error::AuthFailed, InvalidArgument, "etcdserver: authentication failed, invalid user ID or password"},
    {Error::PermissionNotGiven, InvalidArgument, "etcdserver: permission not given"},
    {Error::InvalidAuthManagement, InvalidArgument, "etcdserver: invalid auth management"},
    {Error::InvalidAuthToken, Unauthenticated, "etcdserver: invalid auth token"},
    {Error::NoPasswordUser, Unknown, "auth: authentication failed, password was given for no password user"},
    {Error::VerifyOnly, Unknown, "auth: token signing attempted with verify-only key"},
    // Texts of gRPC-Go, followed by that of Go's protobuf library.
    {Error::Unmarshal, Internal, "grpc: error unmarshalling request: proto: cannot parse invalid wire-format data"},
    {Error::UnmarshalStream, Internal,
     "grpc: failed to unmarshal the received message: proto: cannot parse invalid wire-format data"},
    // Errors that etcd does not have.
    {Error::NoAnswerMemory, ResourceExhausted,
     "witan: large answers use too much memory; ask for fewer keys, or try again later"},
    {Error::AppliedWithoutAnswer, Unknown, "witan: the transaction was applied, but its answer needs too much memory"},
    {Error::MemberKey, PermissionDenied,
     "witan: the request changes a key below /witan/ that only members write; use Consul's API"},
    {Error::UserRate, ResourceExhausted,
     "witan: this user sends too many requests (--user-request-rate); try again later"},
    {Error::UserLeases, ResourceExhausted, "witan: this user has too many leases (--user-leases); revoke some first"},
    {Error::UserWatchers, ResourceExhausted,
     "witan: this user has too many watchers (--user-watchers); cancel some first"},
    {Error::WritesAreHeld, Unavailable,
     "witan: writes are held after a restore, until its leases and sessions have ended; try again later"},
    {Error::AccessEnabled, Unavailable,
     "witan: access control was switched on; open the stream again with credentials"},
    // The task queues of released libraries recognize a full quota by the first three words.
    {Error::PrefixIsFull, ResourceExhausted,
     "witan: database space exceeded for a prefix with a quota; delete keys, or see `witan quota list`"},
};

const ErrorRow& row_of(Error error) {
  const ErrorRow& row = kTable[static_cast<size_t>(error)];
  CHECK(row.error == error, "the error table is out of order at {}", static_cast<int>(error));
  return row;
}

}  // namespace

std::span<const ErrorRow> error_table() { return kTable; }

std::string_view text_of(Error error) { return row_of(error).text; }

Status status_of(Error error) {
  const ErrorRow& row = row_of(error);
  return {row.code, std::string(row.text)};
}

Status status_of(const store::Failure& failure) {
  using enum store::Reason;
  switch (failure.reason) {
    case None: return {};
    case LeaseNotFound: return status_of(Error::LeaseNotFound);
    case LeaseExists: return status_of(Error::LeaseExists);
    case LeaseTtlTooLarge: return status_of(Error::LeaseTtlTooLarge);
    case WritesAreHeld: return status_of(Error::WritesAreHeld);
    case KeyNotFound: return status_of(Error::KeyNotFound);
    case RevisionCompacted: return status_of(Error::Compacted);
    case RevisionInFuture: return status_of(Error::FutureRevision);
    case NoSpace: return status_of(Error::NoSpace);
    case PrefixIsFull: return {ResourceExhausted, failure.explain(text_of(Error::PrefixIsFull))};
    case CorruptCluster: return status_of(Error::Corrupt);
    case PermissionDenied: return status_of(Error::PermissionDenied);
    case QuotaExceeded: return status_of(Error::UserLeases);
    // These reasons occur only for commands of ZooKeeper clients.
    case ZnodeNotFound:
    case ZnodeExists:
    case ZnodeHasChildren:
    case ZnodeIsEphemeral:
    case VersionMismatch:
    case BadArguments:
    case InvalidAcl:
    case SessionExpired:
    case SessionMoved: break;
  }
  return {Unknown, "etcdserver: unknown reason"};
}

Status status_of(const node::NotApplied& refused) {
  using enum node::Refusal;
  switch (refused.refusal) {
    case NoLeader: return status_of(Error::NoLeader);
    case TooManyRequests: return status_of(Error::TooManyRequests);
    case NoMemory: return status_of(Error::NoAnswerMemory);
    case TooLarge: return status_of(Error::RequestTooLarge);
    case Stopping: return status_of(Error::Stopped);
    case LeaderChanged: return status_of(Error::LeaderChanged);
    case Timeout: return status_of(Error::Timeout);
    case Denied: return status_of(Error::PermissionDenied);
    case Other: break;
  }
  return {Unknown, "etcdserver: " + (refused.message.empty() ? std::string("refused") : refused.message)};
}

Status status_of(const node::Unknown& unknown) {
  using enum node::Unknown::Why;
  switch (unknown.why) {
    case Timeout: return status_of(Error::Timeout);
    case LeaderLost: return status_of(Error::TimeoutLeaderFailed);
    case ConnectionLost: return status_of(Error::TimeoutConnectionLost);
    case Stopping: return status_of(Error::Stopped);
  }
  return status_of(Error::Timeout);
}

Status status_of(node::MemberFailure failure) {
  using enum node::MemberFailure;
  switch (failure) {
    case NotFound: return status_of(Error::MemberNotFound);
    case IdExists: return status_of(Error::MemberExists);
    case PeerUrlExists: return status_of(Error::PeerUrlExists);
    case BadUrls: return status_of(Error::BadMemberUrls);
    case NotLearner: return status_of(Error::MemberNotLearner);
    case LearnerNotReady: return status_of(Error::LearnerNotReady);
    case TooManyLearners: return status_of(Error::TooManyLearners);
    case Denied: return status_of(Error::PermissionDenied);
    case NumbersUsedUp: return status_of(Error::MemberNumbersUsedUp);
    case NotEnoughStarted: return status_of(Error::NotEnoughStarted);
    case Unhealthy: return status_of(Error::Unhealthy);
    // etcd also allows one membership change at a time; the second one waits until it times out.
    case ChangeInProgress: return status_of(Error::Timeout);
    case VersionMismatch: return status_of(Error::Unhealthy);  // cannot occur, because etcd's requests have no version
    case NoLeader: return status_of(Error::NoLeader);
    case Timeout: return status_of(Error::Timeout);
    case Stopping: return status_of(Error::Stopped);
  }
  return status_of(Error::Timeout);
}

Status move_leader_status(const witan::Error& error) {
  switch (error.code) {
    case Code::NotLeader: return status_of(Error::NotLeader);
    case Code::Refused: return status_of(Error::PermissionDenied);
    case Code::Invalid:
    case Code::NotFound: return status_of(Error::BadLeaderTransferee);
    default: return status_of(Error::LeaderTransferTimeout);
  }
}

}  // namespace witan::api::etcd
