// ErrorKind: identifies the errors of the etcd API that Error::code does not tell apart.
//
// On the wire, many errors share one gRPC status and differ only in their text. So one table maps the texts to
// kinds, and callers compare kinds.
#pragma once

#include <cstdint>
#include <string_view>

#include "foundation/base/result.h"

namespace witan::client {

enum class ErrorKind : uint8_t {
  Other,

  // Limits
  TooManyOperations,
  TooManyRequests,
  TooManyWatchers,   // of one user
  RequestTooLarge,   // above --max-request-bytes
  MessageTooLarge,   // a request or response is above the fixed limit of gRPC
  NoSpace,           // the quota of the cluster
  PrefixFull,        // the quota of a prefix for keys or bytes
  PrefixMemoryFull,  // the quota of a prefix for memory, which includes the history
  Compacted,
  WritesHeld,  // after a restore

  // The caller
  PermissionDenied,
  AuthenticationFailed,
  NoCredentials,
  InvalidToken,
  OutdatedLogin,  // users or rights have changed since the login
  NeedsTls,

  // Users and roles
  AuthNotEnabled,
  RootUserMissing,
  RootRoleMissing,
  InvalidAuthManagement,
  UserNotFound,
  UserExists,
  RoleNotFound,
  RoleExists,
  RoleNotGranted,
  PermissionNotGranted,

  // Members
  BadMemberUrls,
  PeerUrlExists,
  LearnerNotReady,
  MemberNotLearner,
  TooManyLearners,
  NotEnoughStarted,
  Unhealthy,

  // The server is etcd or an earlier release
  UnknownService,
  UnknownAccessMethod,  // of the service witan.Access
};

// Clients and proxies put a context before the server's text, and advice after the text. So the text counts at the
// start of the message and after a separator such as ": ", and the first known text decides. A user's key or name is
// mistaken only if it comes first and has a whole text of a server at such a place.
ErrorKind error_kind(std::string_view message);
inline ErrorKind error_kind(const Error& error) { return error_kind(error.message); }

constexpr bool is_prefix_quota(ErrorKind kind) {
  return kind == ErrorKind::PrefixFull || kind == ErrorKind::PrefixMemoryFull;
}
constexpr bool is_quota(ErrorKind kind) { return kind == ErrorKind::NoSpace || is_prefix_quota(kind); }

}  // namespace witan::client
