#include "core/serving/access/early_login.h"

#include <cstddef>
#include <utility>

namespace witan::api {
namespace {

// Longer than every valid name and password, so a text that is cut here stays invalid.
constexpr size_t kMaxKeptBytes = 300;

}  // namespace

EarlyLogin::EarlyLogin(AccessControl& access, const AccessControl::Login& login, Function<void(std::string)> on_proven)
    : access_(access), login_{.remote = login.remote,
                              .user = login.user.substr(0, kMaxKeptBytes),
                              .password = login.password.substr(0, kMaxKeptBytes),
                              .may_be_stale = true},
      on_proven_(std::move(on_proven)) {}

EarlyLogin::State EarlyLogin::state() const {
  const auth::User* const user = access_.judge().tables().user(login_.user);
  if (user == nullptr) return State::NoSuchUser;
  return user->credentials == checked_credentials_ ? checked_state_ : State::Unchecked;
}

void EarlyLogin::check() {
  if (is_checking_ || state() != State::Unchecked) return;
  is_checking_ = true;
  checked_credentials_ = access_.judge().tables().user(login_.user)->credentials;
  checked_state_ = State::Unchecked;
  access_.log_in(login_, guard_.wrap([this](Result<std::string> subject) {
    is_checking_ = false;
    if (!subject && subject.error().code != Code::Refused) return;  // the next call of check() tries again
    checked_state_ = subject ? State::Proven : State::WrongPassword;
    if (subject && on_proven_) on_proven_(std::move(*subject));
  }));
}

}  // namespace witan::api
