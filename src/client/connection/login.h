// Login: the token that etcd demands with each request if its authentication is enabled.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "client/connection/channel.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"

namespace witan::client {

struct User {
  std::string name;
  std::string password;
};

// Returns the present password or token, after a server has rejected the last one. The error says why there is none.
using SecretSource = Function<Result<std::string>()>;

// Exchanges the password for a token, and adds the token to all later calls of the channel. A token expires after some
// minutes or when a member restarts. The server then rejects the next request, and a new token is needed.
class Login {
 public:
  // `loop` and `channel` must outlive the object.
  Login(env::Loop& loop, Channel& channel, User user);
  Login(const Login&) = delete;
  Login& operator=(const Login&) = delete;

  // Later rejections of the password are final only if `source` has no other password.
  void renew_from(SecretSource source) { source_ = std::move(source); }

  // Whether requests can be sent: the channel has a token, or authentication is disabled.
  bool ready() const { return ready_; }
  // Calls `done` when requests can be sent or the login has failed. Errors: Unavailable; Invalid if the password is
  // wrong, or if TLS cannot succeed.
  void wait(Duration timeout, Function<void(Result<>)> done);

  // The sequence number of the current login. A login that found authentication disabled has a number, too.
  uint64_t token() const { return token_; }
  // Whether requests carry a token now.
  bool has_token() const { return has_token_; }
  // Whether a request or a watch was refused, and certainly not executed, because it had no valid token.
  static bool is_refusal(const Error& error);
  // Whether a request or a watch was refused because its caller lacks a right.
  static bool is_denial(const Error& error);
  // Whether a call has failed for its rights, its token or its password, after the logins that the Api tries itself.
  static bool is_loss_of_access(const Error& error);
  // Reports that a server rejected this token, so that the next request gets a new token.
  void on_refused(uint64_t token);

 private:
  // Sends the password, unless an answer is due.
  void ask();
  void on_answer(const RpcResult& result);
  // Converts a failed login to the error of the requests that wait for the login.
  Error failure_of(const RpcResult& result) const;
  // Has no effect if the wait has ended.
  void end_wait(uint64_t wait, Result<> result);

  env::Loop& loop_;
  Channel& channel_;
  User user_;
  SecretSource source_;  // may be null
  bool ready_ = false;
  bool has_token_ = false;  // implies ready_
  bool asking_ = false;
  bool needs_leader_ = false;  // a member has rejected the password since the last login
  uint64_t token_ = 0;
  std::map<uint64_t, Function<void(Result<>)>> waits_;
  uint64_t last_wait_ = 0;
  Guard guard_;
};

}  // namespace witan::client
