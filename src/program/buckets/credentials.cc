#include "program/buckets/credentials.h"

#include <algorithm>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "foundation/base/text.h"
#include "foundation/os/input_file.h"
#include "foundation/wire/url.h"
#include "program/buckets/answers.h"

namespace witan::buckets {
namespace {

// Temporary credentials last at least 15 minutes. Their stated end is not used, because the clock may be wrong.
constexpr Duration kRenewEvery = seconds(300);

// A Secret of Kubernetes that was made from a file often ends with a line break.
Result<Credentials> credentials_of(std::string_view id, std::string_view secret, std::string_view token) {
  Credentials found{std::string(trimmed(id)), std::string(trimmed(secret)), std::string(trimmed(token))};
  if (found.id.empty() || found.secret.empty()) {
    return fail(Code::Refused,
                "no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, a profile with these keys, or a web "
                "identity. Instance roles, container roles, SSO and credential_process are not supported");
  }
  if (std::ranges::all_of(found.id + found.session_token, [](char c) { return c > ' ' && c <= '~'; })) return found;
  return fail(Code::Refused, "the access key or the session token has a space or a control character");
}

}  // namespace

Result<Credentials> CredentialSource::current() {
  Credentials last;
  {
    const std::scoped_lock lock(mutex_);
    last = last_;
    if (!last.id.empty() && transport_.now() < next_renewal_) return last;
  }
  if (last.id.empty()) return renew();
  return renew().value_or(last);
}

Result<Credentials> CredentialSource::renew() {
  Result<Credentials> fresh = find();
  const std::scoped_lock lock(mutex_);
  next_renewal_ = transport_.now() + kRenewEvery;
  if (fresh) last_ = *fresh;
  return fresh;
}

Result<Credentials> CredentialSource::find() const {
  if (!variables_("AWS_ACCESS_KEY_ID").empty()) {
    return credentials_of(variables_("AWS_ACCESS_KEY_ID"), variables_("AWS_SECRET_ACCESS_KEY"),
                          variables_("AWS_SESSION_TOKEN"));
  }
  const Settings settings = TRY(Settings::read(variables_));
  if (!settings.get("web_identity_token_file").empty()) {
    Result<Credentials> assumed = assume_role(settings);
    if (assumed) return assumed;
    const Code code = assumed.error().code == Code::Unavailable ? Code::Unavailable : Code::Refused;
    return fail(code, "the web identity gives no credentials: " + assumed.error().message);
  }
  if (!settings.of_profile("role_arn").empty()) {
    return fail(Code::Refused, "a profile with role_arn needs web_identity_token_file: use one with keys");
  }
  return credentials_of(settings.of_profile("aws_access_key_id"), settings.of_profile("aws_secret_access_key"),
                        settings.of_profile("aws_session_token"));
}

Result<Credentials> CredentialSource::assume_role(const Settings& settings) const {
  const std::string path = settings.get("web_identity_token_file");
  const Result<std::string> token = os::read_text_file(path);
  if (!token) return fail(Code::Refused, fmt::format("cannot read {}: {}", path, token.error().message));
  const std::string session = settings.get("role_session_name");
  const std::string form = fmt::format(
      "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn={}&RoleSessionName={}&WebIdentityToken={}",
      wire::url_encode(settings.get("role_arn")), wire::url_encode(session.empty() ? "witan" : session),
      wire::url_encode(trimmed(*token)));
  const Response answer =
      TRY(transport_.send({.method = "POST", .url = settings.url_of_token_service(), .body = form}));
  TRY(check_response(answer));
  return credentials_of(text_in(answer.body, "/*/*/Credentials/AccessKeyId"),
                        text_in(answer.body, "/*/*/Credentials/SecretAccessKey"),
                        text_in(answer.body, "/*/*/Credentials/SessionToken"));
}

}  // namespace witan::buckets
