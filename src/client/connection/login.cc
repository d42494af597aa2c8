#include "client/connection/login.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/connection/api.h"
#include "client/connection/error_kind.h"
#include "client/connection/messages.h"

namespace witan::client {
namespace {

constexpr Duration kLoginTimeout = seconds(5);  // a server needs a tenth of a second to check a password

// Texts of etcd 3.7.1 (api/v3rpc/rpctypes/error.go).
constexpr std::string_view kNotEnabled = "etcdserver: authentication is not enabled";
constexpr std::string_view kNoPassword = "auth: authentication failed, password was given for no password user";
constexpr std::string_view kWrongPassword = "etcdserver: authentication failed, invalid user ID or password";

}  // namespace

Login::Login(env::Loop& loop, Channel& channel, User user) : loop_(loop), channel_(channel), user_(std::move(user)) {}

void Login::wait(Duration timeout, Function<void(Result<>)> done) {
  const uint64_t wait = ++last_wait_;
  waits_.emplace(wait, std::move(done));
  loop_.call_at(loop_.now() + timeout, guard_.wrap([this, wait] {
    end_wait(wait, Error{Code::Unavailable, channel_.with_problem("no server has checked the password in time")});
  }));
  ask();
}

void Login::ask() {
  if (asking_) return;
  asking_ = true;
  Channel::Headers headers;
  if (needs_leader_) headers.emplace_back("hasleader", "true");
  channel_.call("/etcdserverpb.Auth/Authenticate",
                encode(AuthenticateRequest{.name = user_.name, .password = user_.password}), kLoginTimeout,
                guard_.wrap([this](const RpcResult& result) { on_answer(result); }), std::move(headers));
}

void Login::on_answer(const RpcResult& result) {
  asking_ = false;
  // A member without a leader checks passwords, too, but may lack the user or the latest password. The rejection is
  // final only if a member with a leader repeats the rejection.
  if (result.error == kWrongPassword && !needs_leader_) {
    needs_leader_ = true;
    return ask();
  }
  Result<std::string> present = user_.password;
  if (result.error == kWrongPassword && source_) present = source_();
  if (present && *present != user_.password) {
    user_.password = *present;
    channel_.leave();  // so that the authorities which came with the password check the server
    return ask();
  }
  AuthenticateResponse response;
  has_token_ = result.ok() && decode(result.message, response) && !response.token.empty();
  if (has_token_) channel_.set_common_headers({{"token", response.token}});
  ready_ = has_token_ || result.error == kNotEnabled;
  Result<> outcome;
  if (ready_) {
    ++token_;
    needs_leader_ = false;
  } else {
    outcome = failure_of(result);
    if (!present) outcome.error().message += "; " + present.error().message;
  }
  std::vector<uint64_t> waits;
  for (const auto& [wait, done] : waits_) waits.push_back(wait);
  for (const uint64_t wait : waits) end_wait(wait, outcome);
}

Error Login::failure_of(const RpcResult& result) const {
  if (result.ok()) return {Code::Unavailable, "the server sent an invalid response"};
  if (result.error == kWrongPassword || result.error == kNoPassword) {
    return {Code::Invalid, fmt::format("{}: check that the user {} exists, and connect with its present password",
                                       result.error, user_.name)};
  }
  Error error = error_of(result);
  // The waiting requests were certainly not executed. Exhausted: too many clients log in at once.
  if (error.code == Code::Unknown || error.code == Code::Exhausted) error.code = Code::Unavailable;
  return error;
}

void Login::end_wait(uint64_t wait, Result<> result) {
  auto node = waits_.extract(wait);
  if (!node.empty()) node.mapped()(std::move(result));
}

bool Login::is_refusal(const Error& error) {
  const ErrorKind kind = error_kind(error);
  return kind == ErrorKind::InvalidToken || kind == ErrorKind::OutdatedLogin || kind == ErrorKind::NoCredentials;
}

bool Login::is_denial(const Error& error) { return error_kind(error) == ErrorKind::PermissionDenied; }

bool Login::is_loss_of_access(const Error& error) {
  return is_refusal(error) || is_denial(error) || error_kind(error) == ErrorKind::AuthenticationFailed;
}

void Login::on_refused(uint64_t token) {
  if (token != token_ || asking_) return;
  ready_ = false;
  has_token_ = false;
  // A server rejects every request with an expired token, including Authenticate.
  channel_.set_common_headers({});
}

}  // namespace witan::client
