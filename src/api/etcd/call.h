// CallKey names a call across asynchronous edges; Transport answers it; StreamHandler handles calls of several
// messages.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "api/etcd/errors.h"
#include "core/node/requester.h"
#include "core/serving/access/access_control.h"
#include "core/serving/memory_account.h"
#include "foundation/base/chain.h"
#include "foundation/env/memory_budget.h"
#include "foundation/wire/grpc.h"

namespace witan::wire {
struct PlainAnswer;
}

namespace witan::api::etcd {

// The bytes of a response: the limit of gRPC-Go, and so of etcd.
inline constexpr size_t kMaxAnswer = INT32_MAX;

// Identifies a call of one client. Neither number is reused while a callback can still hold the key, so an answer to a
// call that has ended is ignored. The key has eight bytes so that a callback with a key and one pointer needs no
// allocation.
struct CallKey {
  uint32_t connection = 0;
  wire::StreamId stream;

  friend bool operator==(const CallKey&, const CallKey&) = default;
  template <class H>
  friend H AbslHashValue(H h, CallKey key) {
    return H::combine(std::move(h), key.connection, key.stream.value);
  }
};

class StreamHandler;

// Sends answers to clients. Every method ignores a call that has ended.
class Transport {
 public:
  virtual ~Transport() = default;
  virtual void send(CallKey call, Chain&& message) = 0;
  // Ends the call after all messages sent so far. The call's stream handler is destroyed later in the same turn.
  virtual void finish(CallKey call, const Status& status) = 0;
  // Sends the response of a unary call and ends the call with status Ok.
  virtual void reply(CallKey call, Chain&& message) = 0;
  virtual void reply(CallKey call, std::string_view message) = 0;
  // Answers a plain HTTP request.
  virtual void answer(CallKey call, const wire::PlainAnswer& answer) = 0;
  // Sent bytes that the client has not read yet.
  virtual size_t pending(CallKey call) const = 0;
  // For a unary call whose answer may be large: expires when nobody waits for the answer. nullopt for other calls.
  virtual std::optional<std::weak_ptr<const void>> wanted(CallKey /*call*/) const { return std::nullopt; }
  // Takes the bytes of `share` until the connection has sent its output. The answer must follow in the same turn.
  virtual void hold(CallKey /*call*/, env::MemoryShare& /*share*/) {}
  // The account of the call's connection; null if the connection has ended.
  virtual MemoryAccount* account(CallKey /*call*/) { return nullptr; }
  // Pauses or resumes on_message() of this call.
  virtual void pause_reading(CallKey call, bool paused) = 0;
  // The caller (core/auth/judge.h) and its address. Valid until the next call of a function that is not const.
  virtual std::string_view subject(CallKey /*call*/) const { return {}; }
  virtual std::string_view remote(CallKey /*call*/) const { return {}; }
  virtual bool has_tls(CallKey /*call*/) const { return false; }
  // The caller as a trial of access control judges it.
  virtual auth::TriedCaller tried_caller(CallKey /*call*/) { return {}; }
  // Keeps a login that got no token with the connection of the call; see EarlyLogin.
  virtual void keep_login(CallKey /*call*/, const AccessControl::Login& /*login*/) {}
  // Sets the target of the call in the audit log, if the request does not name the target.
  virtual void set_audit_target(CallKey /*call*/, std::string_view /*target*/) {}
  // True for a Watch call that was opened with an invalid token. Such a call has no rights.
  virtual bool has_invalid_token(CallKey /*call*/) const { return false; }
  // For the writes of the call. The requester leaves when the call ends.
  virtual node::Requester requester(CallKey /*call*/) { return {}; }
  // The stream handler of an open call, null otherwise. Its type is the one that the method's `open` function creates.
  virtual StreamHandler* handler(CallKey call) = 0;
};

// Handles a streaming call, or a unary call that waits and must clean up. Destroyed after on_cancel(), or after the
// call was finished.
class StreamHandler {
 public:
  virtual ~StreamHandler() = default;
  virtual void on_message(std::string_view message) = 0;
  virtual void on_half_close() {}
  // Called before the first message, unless the call has no header user-agent. The clients of this project send none.
  virtual void on_user_agent() {}
  // The client has disconnected or cancelled the call, or its deadline has passed. Later messages to the client are
  // ignored.
  virtual void on_cancel() {}
  // pending() has fallen below the low-water mark.
  virtual void on_writable() {}
  // Users or rights have changed. A handler that receives changes must stop that if its caller has lost the right.
  virtual void on_access() {}
  // During a trial of access control, notes the rights that the caller would lack to continue the call.
  virtual void try_out() {}
};

}  // namespace witan::api::etcd
