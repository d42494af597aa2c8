#include "program/cli/access/tls_commands.h"

#include <absl/strings/escaping.h>
#include <fmt/format.h>
#include <cstdint>
#include <ctime>
#include <filesystem>
#include <string>
#include <utility>
#include <vector>
#include "core/auth/signing.h"
#include "foundation/os/authority.h"
#include "foundation/os/files/new_file.h"
#include "foundation/os/input_file.h"

namespace witan::cli {

namespace {

using CertifiedKind = os::CertificateRequest::Kind;

Result<os::CertificateRequest> request_for_days(CertifiedKind kind, std::string name, uint64_t days) {
  constexpr int64_t kBackdating_s = 3600;  // for machines whose clocks are behind
  if (days < 1 || days > 36'500) return fail(Code::Invalid, "-days must be from 1 to 36500");
  const int64_t now_s = std::time(nullptr);
  return os::CertificateRequest{.kind = kind,
                                .name = std::move(name),
                                .begin = {(now_s - kBackdating_s) * 1000},
                                .end = {(now_s + static_cast<int64_t>(days) * 86'400) * 1000}};
}

bool has_pem_files(const std::string& stem) {
  std::error_code ignored;
  return std::filesystem::exists(stem + ".pem", ignored) || std::filesystem::exists(stem + "-key.pem", ignored);
}

Result<int> save_pem_files(const std::string& stem, const os::CertifiedKey& made) {
  if (has_pem_files(stem)) return fail(Code::Exists, stem + ".pem or its key already exists");
  TRY(os::write_new_file(stem + "-key.pem", made.key, os::FileReaders::Owner));
  if (const Result<> saved = os::write_new_file(stem + ".pem", made.certificate, os::FileReaders::All); !saved) {
    std::error_code ignored;
    std::filesystem::remove(stem + "-key.pem", ignored);  // which would block the next attempt
    return saved.error();
  }
  print_line(fmt::format("==> Saved {}.pem", stem));
  return print_line(fmt::format("==> Saved {}-key.pem", stem));
}

}  // namespace

Result<int> consul_keygen(const ConsulClient& /*client*/, const GoFlags& /*flags*/) {
  return print_line(absl::Base64Escape(auth::random_secret(32)));
}

Result<int> consul_create_authority(const ConsulClient& /*client*/, const GoFlags& flags) {
  const std::string domain = flags.text("domain", "consul");
  const std::string name =
      flags.text("common-name", "Consul Agent CA " + absl::BytesToHexString(auth::random_secret(8)));
  os::CertificateRequest request = TRY(request_for_days(CertifiedKind::Authority, name, flags.number("days", 1825)));
  if (flags.is_on("name-constraint")) {
    request.permitted_domains = flags.all("additional-name-constraint");
    request.permitted_domains.insert(request.permitted_domains.end(), {domain, "localhost"});
  }
  return save_pem_files(domain + "-agent-ca", TRY(os::make_certificate(request, nullptr)));
}

Result<int> consul_create_certificate(const ConsulClient& /*client*/, const GoFlags& flags) {
  std::vector<std::string> roles = {"server", "client", "cli"};
  std::erase_if(roles, [&](const std::string& role) { return !flags.is_on(role); });
  if (roles.size() != 1) return fail(Code::Invalid, "Please provide either -server, -client, or -cli");
  if (!flags.text("node").empty() && roles[0] != "server") return fail(Code::Invalid, "-node requires -server");
  const std::string domain = flags.text("domain", "consul");
  const std::string datacenter = flags.text("dc", "dc1");
  const std::string name = fmt::format("{}.{}.{}", roles[0], datacenter, domain);
  const CertifiedKind kind = roles[0] == "cli" ? CertifiedKind::Client : CertifiedKind::Member;
  os::CertificateRequest request = TRY(request_for_days(kind, name, flags.number("days", 365)));
  request.hosts = {name, "localhost"};
  if (kind == CertifiedKind::Member) request.hosts.emplace_back("127.0.0.1");
  for (const auto& [flag, value] : flags.given) {
    if (flag.starts_with("additional-") && !value.empty()) request.hosts.push_back(value);
    if (flag == "node" && !value.empty()) request.hosts.push_back(fmt::format("{}.{}", value, name));
  }

  const std::string certificate = flags.text("ca", domain + "-agent-ca.pem");
  const std::string key = flags.text("key", domain + "-agent-ca-key.pem");
  os::CertifiedKey authority;
  authority.certificate = TRY(in_context("Error reading CA " + certificate, os::read_text_file(certificate)));
  authority.key = TRY(in_context("Error reading CA key " + key, os::read_text_file(key)));
  print_line(fmt::format("==> Using {} and {}", certificate, key));
  const auto stem = [&](int number) { return fmt::format("{}-{}-{}-{}", datacenter, roles[0], domain, number); };
  int number = 0;
  while (has_pem_files(stem(number))) ++number;
  return save_pem_files(stem(number), TRY(os::make_certificate(request, &authority)));
}

}  // namespace witan::cli
