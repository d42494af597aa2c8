// Login: the token that etcd demands with each request if its authentication is enabled.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/function.h"
#include "base/guard.h"
#include "base/result.h"
#include "base/time.h"
#include "client/channel.h"
#include "env/loop.h"

namespace witan::client {

struct User {
  std::string name;
  std::string password;
};

// Exchanges the password for a token, and adds the token to all later calls of the channel. A token expires after some
// minutes or when a member restarts. The server then rejects the next request, and a new token is needed.
class Login {
 public:
  // `loop` and `channel` must outlive the object.
  Login(env::Loop& loop, Channel& channel, User user);
  Login(const Login&) = delete;
  Login& operator=(const Login&) = delete;

  // Whether requests can be sent: the channel has a token, or authentication is disabled.
  bool ready() const { return ready_; }
  // Calls `done` when requests can be sent or the login has failed. Errors: Unavailable; Invalid if the password is
  // wrong.
  void wait(Duration timeout, Function<void(Result<>)> done);

  // The sequence number of the current token.
  uint64_t token() const { return token_; }
  // Whether a request was refused, and certainly not executed, because it had no valid token.
  static bool is_refusal(const Error& error);
  // Reports that a server rejected this token, so that the next request gets a new token.
  void on_refused(uint64_t token);

 private:
  void ask();
  void on_answer(const RpcResult& result);
  void end_wait(uint64_t wait, Result<> result);

  env::Loop& loop_;
  Channel& channel_;
  const User user_;
  bool ready_ = false;
  bool asking_ = false;
  uint64_t token_ = 0;
  std::map<uint64_t, Function<void(Result<>)>> waits_;
  uint64_t last_wait_ = 0;
  Guard guard_;
};

}  // namespace witan::client
