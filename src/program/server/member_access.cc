#include "program/server/member_access.h"

#include <algorithm>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include <cstdlib>
#include "core/serving/access/token_uses.h"
#include "foundation/os/input_file.h"
#include "foundation/os/machine.h"
#include "foundation/wire/json_object.h"

namespace witan::server {
namespace {

Result<std::string> read_signing_key(const std::string& path) {
  Result<std::string> key = path.empty() ? std::string() : os::read_whole_file(path, 1);
  if (!key) key.error().message.insert(0, path + ": ");
  return key;
}

Result<std::shared_ptr<const auth::Signer>> read_signer(const config::JwtConfig& jwt) {
  auth::Signer::Keys keys;
  keys.private_key = TRY(read_signing_key(jwt.private_key_file));
  keys.public_key = TRY(read_signing_key(jwt.public_key_file));
  return auth::Signer::make(jwt.algorithm, keys);
}

// The password is the first line.
Result<std::string> read_root_password(const std::string& path) {
  std::string password = TRY(os::read_text_file(path));
  password.erase(std::min(password.size(), password.find('\n')));
  if (password.empty()) return fail(Code::Invalid, fmt::format("the first line of {} is empty", path));
  TRY(auth::check_password(password));
  return password;
}

// Half of the cores, because anybody can keep these threads busy with wrong passwords.
size_t hashing_threads(size_t cores) { return cores == 1 ? 1 : std::clamp<size_t>(cores / 2, 2, 8); }

template <class T>
Result<T> of_flag(std::string_view flag, Result<T> result) {
  if (!result) result.error().message.insert(0, fmt::format("{}: ", flag));
  return result;
}

}  // namespace

Result<> MemberAccess::open(const config::Config& config, const Logger& log) {
  const config::AccessConfig& access = config.access;
  options_ = {.random = auth::random_secret,
              .hash_cost = access.hash_cost,
              .token_ttl = access.jwt ? access.jwt->ttl : access.token_ttl,
              .time = options_.time};
  for (size_t left = hashing_threads(os::usable_cores()); left > 0; --left) {
    options_.hashing.push_back({&hashing_.emplace_back("passwords").loop(), std::make_shared<api::MatchedPasswords>()});
  }
  options_.token_uses = std::make_shared<api::TokenUses>(options_.token_ttl);
  options_.copies_global_tokens = config.consul.options.is_secondary();
  if (access.jwt) options_.jwt = TRY(of_flag("--auth-token", read_signer(*access.jwt)));
  if (access.limits.requests_per_second != 0 || access.limits.watchers != 0 || access.limits.leases != 0 ||
      access.limits.sessions != 0) {
    options_.limits = std::make_shared<api::UserLimits>(access.limits);
  }
  options_.on_denial = std::bind_front(&DenialLog::add, &denials_.emplace(log));
  if (!access.audit_file.empty()) {
    const auto gap = [](uint64_t lost) { return wire::JsonObject().field("lost", lost).text(); };
    audit_ = TRY(of_flag("--audit-log", os::LineFile::open(access.audit_file, gap, log)));
    options_.audit = [file = audit_.get()](const std::string& line) { file->append(line); };
  }
  if (std::optional<api::zookeeper::KerberosSettings> settings = config.zookeeper.kerberos) {
    settings->replay_cache = config.data_dir + "/kerberos-replays";
    kerberos_ = TRY(open_kerberos(*settings));
    tickets_.emplace("kerberos");
  }
  const auto& acl = config.consul.options.acl;
  wishes_ = {.enable = acl.enabled,
             .default_allow = acl.default_allow,
             .management_secret = acl.enabled ? acl.initial_management : ""};
  if (!access.root_password_file.empty()) {
    wishes_.root_password = TRY(of_flag("--reset-root-password-file", read_root_password(access.root_password_file)));
  }
  return {};
}

void MemberAccess::add_kerberos(api::zookeeper::Options& options) {
  options.kerberos = kerberos_;
  if (tickets_) options.kerberos_loop = &tickets_->loop();
}

void choose_krb5_file(const config::Config& config) {
  const std::string& file = config.zookeeper.krb5_file;
  if (!file.empty()) ::setenv("KRB5_CONFIG", file.c_str(), 1);  // NOLINT(concurrency-mt-unsafe): see the header
}

std::function<std::optional<uint64_t>()> bootstrap_reset_of(const config::Config& config) {
  // Under `consul agent`, the member's own directory is below Consul's data_dir.
  const std::string& directory = config.replaced_dirs.empty() ? config.data_dir : config.replaced_dirs.front();
  return [path = directory + "/acl-bootstrap-reset"]() -> std::optional<uint64_t> {
    const Result<std::string> text = os::read_text_file(path);
    if (!text) return std::nullopt;
    const auto number = config::parse_number(trimmed(text->substr(0, text->find('\n'))), 0, UINT32_MAX);
    return number ? std::optional(*number) : std::nullopt;
  };
}

}  // namespace witan::server
