#include "client/login.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "client/api.h"
#include "client/messages.h"

namespace witan::client {
namespace {

constexpr Duration kLoginTimeout = seconds(5);  // a server needs a tenth of a second to check a password

// Texts of etcd 3.7.1 (api/v3rpc/rpctypes/error.go).
constexpr std::string_view kNotEnabled = "etcdserver: authentication is not enabled";
constexpr std::string_view kNoPassword = "auth: authentication failed, password was given for no password user";
constexpr std::string_view kRefusals[] = {
    "etcdserver: invalid auth token",
    "etcdserver: revision of auth store is old",
    "etcdserver: user name is empty",
};

}  // namespace

Login::Login(env::Loop& loop, Channel& channel, User user) : loop_(loop), channel_(channel), user_(std::move(user)) {}

void Login::wait(Duration timeout, Function<void(Result<>)> done) {
  const uint64_t wait = ++last_wait_;
  waits_.emplace(wait, std::move(done));
  loop_.call_at(loop_.now() + timeout, guard_.wrap([this, wait] {
    end_wait(wait, Error{Code::Unavailable, "no server has checked the password in time"});
  }));
  ask();
}

void Login::ask() {
  if (std::exchange(asking_, true)) return;
  channel_.call("/etcdserverpb.Auth/Authenticate",
                encode(AuthenticateRequest{.name = user_.name, .password = user_.password}), kLoginTimeout,
                guard_.wrap([this](const RpcResult& result) { on_answer(result); }));
}

void Login::on_answer(const RpcResult& result) {
  asking_ = false;
  AuthenticateResponse response;
  const bool granted = result.ok() && decode(result.message, response) && !response.token.empty();
  if (granted) {
    ++token_;
    channel_.set_common_headers({{"token", response.token}});
  }
  ready_ = granted || result.error == kNotEnabled;
  Result<> outcome;
  if (!ready_) {
    Error error = result.ok() ? Error{Code::Unavailable, "the server sent an invalid response"} : error_of(result);
    // The requests that wait for the token were certainly not executed.
    if (error.code == Code::Unknown) error.code = result.error == kNoPassword ? Code::Invalid : Code::Unavailable;
    outcome = std::move(error);
  }
  std::vector<uint64_t> waits;
  for (const auto& [wait, done] : waits_) waits.push_back(wait);
  for (const uint64_t wait : waits) end_wait(wait, outcome);
}

void Login::end_wait(uint64_t wait, Result<> result) {
  auto node = waits_.extract(wait);
  if (!node.empty()) node.mapped()(std::move(result));
}

bool Login::is_refusal(const Error& error) {
  return std::ranges::find(kRefusals, error.message) != std::end(kRefusals);
}

void Login::on_refused(uint64_t token) {
  if (token != token_ || asking_) return;
  ready_ = false;
  // A server rejects every request with an expired token, including Authenticate.
  channel_.set_common_headers({});
}

}  // namespace witan::client
