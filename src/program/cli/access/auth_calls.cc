#include "program/cli/access/auth_calls.h"

#include <utility>

#include "client/connection/api.h"
#include "client/library/access.h"
#include "client/library/engine.h"
#include "foundation/base/message_codec.h"
#include "program/cli/cluster/calls.h"

namespace witan::cli {
namespace {

struct AuthTexts {
  std::vector<std::string> texts;
};
struct NewUser {
  struct Options {
    bool no_password = false;
  };
  std::string name;
  std::string password;
  Options options;
};
struct NewGrant {
  std::string role;
  KeyGrant right;
};
struct RoleGrants {
  std::vector<KeyGrant> rights;
};
struct AccessQuestion {
  std::string user;
  std::string key;
  bool write = false;
};

struct AuthFormat : MessageFormat {
  static void fields(auto& v, Is<AuthFields> auto& m) {
    v.field(1, m.first);
    v.field(2, m.second);
    v.field(3, m.third);
  }
  static void fields(auto& v, Is<AuthTexts> auto& m) { v.field(2, m.texts); }
  static void fields(auto& v, Is<NewUser::Options> auto& m) { v.field(1, m.no_password); }
  static void fields(auto& v, Is<NewUser> auto& m) {
    v.field(1, m.name);
    v.field(2, m.password);
    v.field(3, m.options);
  }
  static void fields(auto& v, Is<KeyGrant> auto& m) {
    v.field(1, m.kind, KeyGrant::Kind::ReadWrite);
    v.field(2, m.key);
    v.field(3, m.end);
  }
  static void fields(auto& v, Is<NewGrant> auto& m) {
    v.field(1, m.role);
    v.field(2, m.right);
  }
  static void fields(auto& v, Is<RoleGrants> auto& m) { v.field(2, m.rights); }
  static void fields(auto& v, Is<AccessState> auto& m) {
    v.field(2, m.enabled);
    v.field(3, m.revision);
    v.field(1000, m.trial);
  }
  static void fields(auto& v, Is<AccessQuestion> auto& m) {
    v.field(1, m.user);
    v.field(2, m.key);
    v.field(3, m.write);
  }
  static void fields(auto& v, Is<AccessVerdict> auto& m) {
    v.field(1, m.allowed);
    v.field(2, m.explanation);
  }
};

template <class Response, class Request>
Result<Response> exchange_with(const Client& client, const std::string& path, const Request& request) {
  const Blob bytes = MessageCodec<AuthFormat>::encode(request);
  const std::string answer = TRY(call_member(client, path, bytes, client::Api::Effect::Changes));
  Response response;
  if (MessageCodec<AuthFormat>::decode(answer, response)) return response;
  return fail(Code::Unknown, "the server sent an invalid response");
}

std::string auth_path(std::string_view method) { return "/etcdserverpb.Auth/" + std::string(method); }

}  // namespace

Result<std::vector<std::string>> AuthCalls::call(std::string_view method, const AuthFields& fields) const {
  return TRY(exchange_with<AuthTexts>(client_, auth_path(method), fields)).texts;
}

Result<> AuthCalls::add_user(const std::string& name, const std::string& password) const {
  const NewUser user{.name = name, .password = password, .options = {.no_password = password.empty()}};
  TRY(exchange_with<AuthTexts>(client_, auth_path("UserAdd"), user));
  return {};
}

Result<> AuthCalls::grant(const std::string& role, const KeyGrant& right) const {
  const NewGrant request{.role = role, .right = right};
  TRY(exchange_with<AuthTexts>(client_, auth_path("RoleGrantPermission"), request));
  return {};
}

Result<std::vector<KeyGrant>> AuthCalls::rights_of(const std::string& role) const {
  return TRY(exchange_with<RoleGrants>(client_, auth_path("RoleGet"), AuthFields{.first = role})).rights;
}

Result<AccessState> AuthCalls::state() const {
  return exchange_with<AccessState>(client_, auth_path("AuthStatus"), AuthFields{});
}

Result<AccessVerdict> AuthCalls::check(const std::string& user, const KeyGrant& right) const {
  const AccessQuestion question{.user = user, .key = right.key, .write = right.kind != KeyGrant::Kind::Read};
  return exchange_with<AccessVerdict>(client_, "/witan.Access/Check", question);
}

Result<> AuthCalls::start_trial() const {
  TRY(exchange_with<AuthTexts>(client_, "/witan.Access/StartTrial", AuthFields{}));
  return {};
}

Result<> AuthCalls::stop_trial() const {
  TRY(exchange_with<AuthTexts>(client_, "/witan.Access/StopTrial", AuthFields{}));
  return {};
}

Result<auth::TrialReport> AuthCalls::trial_report(bool clear) const {
  std::string request;
  FieldWriter(request).uint(1, clear ? 1 : 0);
  const std::string answer =
      TRY(call_member(client_, "/witan.Access/TrialReport", request, client::Api::Effect::Changes));
  std::optional<auth::TrialReport> report = auth::decode_trial_report(answer);
  if (!report) return fail(Code::Unknown, "the server sent an invalid response");
  return std::move(*report);
}

void use_token(const Client& client, std::string token) {
  library::Access::engine(client)->post(
      [token = std::move(token)](client::Api& api) { api.channel().set_common_headers({{"token", token}}); });
}

}  // namespace witan::cli
