// Callers: the callers behind the open calls of one connection. Identifies them, applies the gate of each method and
// the rate limit, and writes the audit log. Keeps nothing for a call while access control and that log are off.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <absl/container/flat_hash_map.h>

#include "api/etcd/service.h"
#include "env/network.h"
#include "wire/grpc.h"

namespace witan::api::etcd {

// The token of a call; empty if it has none.
std::string_view token_of_call(const wire::Metadata& metadata);

class Callers {
 public:
  // Both must outlive this object.
  Callers(AccessControl& access, const env::PeerInfo& peer)
      : access_(access), peer_(peer), certified_(subject_of_certificate(peer)) {}

  // Returns the reason for a refusal. Afterwards end() must be called, also after a refusal.
  std::optional<Error> admit(wire::StreamId stream, const Method& method, const wire::Metadata& metadata);
  // Notes the target of a request for the audit log.
  void on_request(wire::StreamId stream, std::string_view message);
  // Returns the status that the client gets.
  Status end(wire::StreamId stream, const Status& status);
  void end(wire::StreamId stream) {
    if (!open_.empty()) end(stream, {});
  }

  std::string_view subject(wire::StreamId stream) const;
  // See Transport::has_invalid_token().
  bool has_invalid_token(wire::StreamId stream) const;

 private:
  struct Open {
    const Method* method = nullptr;
    std::string subject;
    bool audited = false;
    bool invalid_token = false;
    std::optional<std::string> target;  // none: no request has arrived
  };

  // Returns the subject of a call; nullopt if its token is invalid.
  std::optional<std::string> identify(const Method& method, const wire::Metadata& metadata);

  AccessControl& access_;
  const env::PeerInfo& peer_;
  const std::string certified_;  // the subject of calls without a token
  absl::flat_hash_map<int32_t, Open> open_;
};

// The error that etcd has for a caller without a right.
inline Error denial_of(std::string_view subject) {
  return subject.empty() ? Error::UserEmpty : Error::PermissionDenied;
}

}  // namespace witan::api::etcd
