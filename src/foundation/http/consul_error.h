// ConsulErrorKind: identifies the errors of Consul's HTTP API.
//
// Consul uses few statuses, so many errors differ only in the text of the body. An Error carries the status and the
// body in its message, because Error has no room for further fields. Only this file writes and reads that form.
#pragma once

#include <cstdint>
#include <string_view>

#include "foundation/base/result.h"

namespace witan::http {

enum class ConsulErrorKind : uint8_t {
  Other,
  NoLeader,
  AclsDisabled,
  AclNotFound,  // the caller's token, or the requested token, policy or role
  MeshDisabled,
  UnknownEntryKind,  // of a config entry
  KeyNotFound,       // in a transaction
  QuotaExceeded,     // of the cluster or a prefix; only Witan has these texts
};

// Converts an answer with another status than 200. The code is NotFound for 404, and otherwise Refused.
Error consul_error(unsigned status, std::string_view body);

// Both accept a result of consul_error(), also with a context in front. For other errors they return 0 and Other.
unsigned consul_status(const Error& error);
ConsulErrorKind consul_error_kind(const Error& error);

}  // namespace witan::http
