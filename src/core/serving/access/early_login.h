// EarlyLogin: a password that a connection has sent while access control was off. Clients do not send it again, so the
// connection keeps it for a later trial.
#pragma once

#include <cstdint>
#include <string>

#include "core/serving/access/access_control.h"
#include "foundation/base/guard.h"

namespace witan::api {

class EarlyLogin {
 public:
  enum class State : uint8_t { Unchecked, Proven, WrongPassword, NoSuchUser };

  // `access` must outlive this object. `on_proven` gets the subject, and may be null.
  EarlyLogin(AccessControl& access, const AccessControl::Login& login, Function<void(std::string)> on_proven = nullptr);

  // Returns the state for the present tables, so a new password of the user makes the login unchecked again.
  State state() const;
  // Starts to verify the password if the login is unchecked. Costs one look-up otherwise.
  void check();
  // The subject that the login has if its password is right.
  std::string claimed_subject() const { return auth::user_subject(login_.user, 0); }

 private:
  AccessControl& access_;
  AccessControl::Login login_;
  Function<void(std::string)> on_proven_;
  bool is_checking_ = false;
  uint32_t checked_credentials_ = 0;  // auth::User::credentials at the start of the last check
  State checked_state_ = State::Unchecked;
  Guard guard_;
};

}  // namespace witan::api
