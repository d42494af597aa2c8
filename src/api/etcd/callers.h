// Callers: the callers behind the open calls of one connection. Identifies them, applies the gate of each method and
// the rate limit, and writes the audit log. Keeps nothing for a call while access control and that log are off.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <absl/container/flat_hash_map.h>

#include "api/etcd/service.h"
#include "core/serving/access/early_login.h"
#include "foundation/env/network.h"
#include "foundation/env/timer.h"
#include "foundation/wire/grpc.h"

namespace witan::api::etcd {

// True if the gate lets the caller through. Gate::Judged lets every caller through.
bool passes(Gate gate, const auth::Standing& who);
// The last part of the path: "Put".
std::string_view name_of(const Method& method);
// The token of a call; empty if it has none.
std::string_view token_of_call(const wire::Metadata& metadata);

class Callers {
 public:
  // Both must outlive this object.
  Callers(AccessControl& access, const env::PeerInfo& peer)
      : access_(access), peer_(peer), certified_(subject_of_certificate(peer)) {}

  // Returns the reason for a refusal. Afterwards end() must be called, also after a refusal.
  std::optional<Error> admit(wire::StreamId stream, const Method& method, const wire::Metadata& metadata);
  // Notes the target of a request for the audit log. Returns a refusal that has waited for the target.
  std::optional<Error> on_request(wire::StreamId stream, std::string_view message);
  // Returns the status that the client gets.
  Status end(wire::StreamId stream, const Status& status);
  void end(wire::StreamId stream) {
    if (!open_.empty()) end(stream, {});
  }

  std::string_view subject(wire::StreamId stream) const;
  // The subject of an HTTP/1 request whose call has not begun; empty without valid credentials.
  std::string subject_of_headers(const wire::Metadata& headers);
  // See Transport for these four.
  auth::TriedCaller tried_caller(wire::StreamId stream);
  void keep_login(const AccessControl::Login& login);
  void set_audit_target(wire::StreamId stream, std::string_view target);
  bool has_invalid_token(wire::StreamId stream) const;

 private:
  struct Open {
    const Method* method = nullptr;
    std::string subject;
    bool audited = false;
    bool invalid_token = false;
    std::optional<std::string> target;     // none: no request has arrived
    std::optional<Error> refusal;          // is sent when the request arrives
    std::unique_ptr<env::Timer> next_use;  // of the token of a watch stream
  };

  // Identifies the caller, counts the call and applies the gate. Returns the reason for a refusal.
  std::optional<Error> judge(Open& call, const wire::Metadata& metadata);
  // Counts the open stream as a use of its login token, again and again.
  void keep_using(env::Timer& timer, std::string token);
  // The same as judge() during a trial, which notes the reason.
  void try_out(wire::StreamId stream, Open& call, const wire::Metadata& metadata);
  // Returns the subject of a call; nullopt if its token is invalid.
  std::optional<std::string> identify(const Method& method, const wire::Metadata& metadata);

  AccessControl& access_;
  const env::PeerInfo& peer_;
  const std::string certified_;  // the subject of calls without a token
  absl::flat_hash_map<int32_t, Open> open_;
  std::unique_ptr<EarlyLogin> early_login_;  // the last one of this connection
};

// The error that etcd has for a caller without a right.
inline Error denial_of(std::string_view subject) {
  return subject.empty() ? Error::UserEmpty : Error::PermissionDenied;
}

}  // namespace witan::api::etcd
