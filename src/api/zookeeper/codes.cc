#include "api/zookeeper/codes.h"

#include "core/node/member_change.h"
#include "core/store/command.h"

namespace witan::api::zookeeper {

std::optional<WatcherType> watcher_type(int32_t number) {
  if (number < 1 || number > 5) return std::nullopt;
  return static_cast<WatcherType>(number);
}

std::optional<AddWatchMode> add_watch_mode(int32_t number) {
  if (number < 0 || number > 1) return std::nullopt;
  return static_cast<AddWatchMode>(number);
}

std::optional<CreateMode> create_mode(int32_t flags) {
  if (flags < 0 || flags > 6) return std::nullopt;
  return static_cast<CreateMode>(flags);
}

std::optional<CreateKind> create_kind(OpCode op, int32_t flags, int64_t ttl_ms) {
  const std::optional<CreateMode> mode = create_mode(flags);
  if (!mode.has_value()) return std::nullopt;
  // A ZooKeeper server exits on createTTL with the TTL -1 and a mode without TTL. This server rejects the request.
  if (is_ttl(*mode) != (op == OpCode::CreateTtl)) return std::nullopt;
  if (is_ttl(*mode) && (ttl_ms < 1 || ttl_ms > kMaxTtlMs)) return std::nullopt;
  const bool container = op == OpCode::CreateContainer;
  return CreateKind{.ephemeral = is_ephemeral(*mode) && !container,
                    .sequential = is_sequential(*mode),
                    .container = container,
                    .ttl_ms = is_ttl(*mode) ? ttl_ms : 0};
}

ErrorCode error_of(store::Reason reason) {
  using store::Reason;
  switch (reason) {
    case Reason::None: return ErrorCode::Ok;
    case Reason::ZnodeNotFound: return ErrorCode::NoNode;
    case Reason::ZnodeExists: return ErrorCode::NodeExists;
    case Reason::ZnodeHasChildren: return ErrorCode::NotEmpty;
    case Reason::ZnodeIsEphemeral: return ErrorCode::NoChildrenForEphemerals;
    case Reason::VersionMismatch: return ErrorCode::BadVersion;
    case Reason::BadArguments: return ErrorCode::BadArguments;
    case Reason::InvalidAcl: return ErrorCode::InvalidAcl;
    case Reason::PermissionDenied: return ErrorCode::NoAuth;
    // ZooKeeper has no code for a cluster out of memory. QUOTAEXCEEDED is the closest: the client must store less.
    case Reason::NoSpace:
    case Reason::PrefixIsFull:
    case Reason::QuotaExceeded: return ErrorCode::QuotaExceeded;
    case Reason::LeaseNotFound:
    case Reason::SessionExpired: return ErrorCode::SessionExpired;
    case Reason::SessionMoved: return ErrorCode::SessionMoved;
    case Reason::LeaseExists:
    case Reason::LeaseTtlTooLarge:
    case Reason::KeyNotFound:
    case Reason::RevisionCompacted:
    case Reason::RevisionInFuture:
    case Reason::WritesAreHeld:  // no session is attached during the hold
    case Reason::CorruptCluster: return ErrorCode::SystemError;
  }
  return ErrorCode::SystemError;
}

std::optional<ErrorCode> error_of(node::MemberFailure failure) {
  using node::MemberFailure;
  switch (failure) {
    case MemberFailure::VersionMismatch: return ErrorCode::BadVersion;
    case MemberFailure::Denied: return ErrorCode::NoAuth;
    case MemberFailure::ChangeInProgress: return ErrorCode::ReconfigInProgress;
    case MemberFailure::NotEnoughStarted:
    case MemberFailure::Unhealthy:
    case MemberFailure::LearnerNotReady: return ErrorCode::NewConfigNoQuorum;
    case MemberFailure::NotFound:
    case MemberFailure::IdExists:
    case MemberFailure::PeerUrlExists:
    case MemberFailure::BadUrls:
    case MemberFailure::NotLearner:
    case MemberFailure::TooManyLearners:
    case MemberFailure::NumbersUsedUp: return ErrorCode::BadArguments;
    case MemberFailure::NoLeader:
    case MemberFailure::Timeout:
    case MemberFailure::Stopping: return std::nullopt;
  }
  return std::nullopt;
}

}  // namespace witan::api::zookeeper
