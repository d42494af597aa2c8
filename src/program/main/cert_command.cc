#include "program/main/cert_command.h"

#include <algorithm>
#include <filesystem>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "foundation/os/authority.h"
#include "foundation/os/files/new_file.h"
#include "foundation/os/files/replace_file.h"
#include "foundation/os/input_file.h"
#include "foundation/os/machine.h"
#include "foundation/wire/json_object.h"

namespace witan::server {
namespace {

using CertificateKind = os::CertificateRequest::Kind;

constexpr int64_t kDay_ms = int64_t{86'400} * 1000;
constexpr int64_t kBackdating_ms = int64_t{3600} * 1000;  // for machines whose clocks are behind

// Deletes its files in the destructor, unless keep() was called.
class NewFiles {
 public:
  NewFiles() = default;
  ~NewFiles() {
    std::error_code ignored;
    for (const std::string& path : paths_) std::filesystem::remove(path, ignored);
  }
  NewFiles(const NewFiles&) = delete;
  NewFiles& operator=(const NewFiles&) = delete;

  Result<> write(const std::string& path, std::string_view contents, os::FileReaders readers) {
    TRY(os::write_new_file(path, contents, readers));
    paths_.push_back(path);
    return {};
  }
  void keep() { paths_.clear(); }

 private:
  std::vector<std::string> paths_;
};

std::string cert_path(const CertCommand& command, std::string_view file) {
  return std::filesystem::path(command.directory) / file;
}

Result<std::string> read_cert_file(const std::string& path, std::string_view advice = {}) {
  Result<std::string> text = os::read_text_file(path);
  if (!text) return fail(Code::Io, fmt::format("{} cannot be read: {}{}", path, text.error().message, advice));
  return text;
}

Result<os::CertifiedKey> read_authority(const CertCommand& command) {
  constexpr std::string_view kAdvice = "; `witan cert authority` creates it, and --dir names its directory";
  os::CertifiedKey authority;
  authority.certificate = TRY(read_cert_file(cert_path(command, "ca.pem"), kAdvice));
  authority.key = TRY(read_cert_file(cert_path(command, "ca.key"), kAdvice));
  return authority;
}

Result<> check_cert_name(const std::string& name) {
  const auto is_control = [](char c) { return static_cast<unsigned char>(c) < ' '; };
  if (!name.empty() && !name.contains('/') && std::ranges::none_of(name, is_control)) return {};
  return fail(Code::Invalid, fmt::format("'{}' cannot be the name of a file", name));
}

os::CertificateRequest request_of(const CertCommand& command, CertificateKind kind, std::string name) {
  const int64_t days = command.days > 0 ? command.days : kind == CertificateKind::Authority ? 3650 : 365;
  const WallTime now = command.now;
  return {.kind = kind, .name = std::move(name), .begin = {now.ms - kBackdating_ms}, .end = {now.ms + days * kDay_ms}};
}

os::CertificateRequest member_request_of(const CertCommand& command, const std::string& word) {
  const size_t equals = word.find('=');
  os::CertificateRequest request = request_of(command, CertificateKind::Member, word.substr(0, equals));
  const std::string hosts = word.substr(equals + 1) + ",localhost,127.0.0.1,::1,";
  for (size_t begin = 0; begin < hosts.size(); begin = hosts.find(',', begin) + 1) {
    std::string host = hosts.substr(begin, hosts.find(',', begin) - begin);
    if (std::ranges::count(request.hosts, host) == 0) request.hosts.push_back(std::move(host));
  }
  return request;
}

// Writes `stem`.pem and `stem`.key, and returns a line of the report.
Result<std::string> write_certified_key(const CertCommand& command, const std::string& stem,
                                        const os::CertificateRequest& request, const os::CertifiedKey& made,
                                        NewFiles& files) {
  const std::string certificate = cert_path(command, stem + ".pem");
  const std::string key = cert_path(command, stem + ".key");
  TRY(files.write(certificate, made.certificate, os::FileReaders::All));
  TRY(files.write(key, made.key, os::FileReaders::Owner));
  const std::string end = wire::time_text(request.end);
  if (!command.json) return fmt::format("created {} and {}, valid until {}\n", certificate, key, end);
  wire::JsonObject out;
  out.field("name", request.name).field("certificate", certificate).field("key", key);
  return out.field("hosts", request.hosts).field("expires", end).line();
}

// The name is random, so that a file can trust two authorities while one replaces the other.
Result<std::string> create_authority(const CertCommand& command, NewFiles& files) {
  std::error_code error;
  std::filesystem::create_directories(command.directory, error);
  if (error) return fail(Code::Io, fmt::format("{} cannot be created: {}", command.directory, error.message()));
  const os::CertificateRequest request =
      request_of(command, CertificateKind::Authority, fmt::format("Witan authority {:016x}", os::random_seed()));
  const os::CertifiedKey made = TRY(os::make_certificate(request, nullptr));
  std::string report = TRY(write_certified_key(command, "ca", request, made, files));
  const std::string list = TRY(os::make_revocation_list(made, "", {}, request.begin));
  TRY(files.write(cert_path(command, "ca.crl"), list, os::FileReaders::All));
  return report;
}

Result<std::string> create_certificates(const CertCommand& command, NewFiles& files) {
  const os::CertifiedKey authority = TRY(read_authority(command));
  std::string report;
  for (const std::string& word : command.names) {
    const os::CertificateRequest request = command.action == CertCommand::Action::Member
                                               ? member_request_of(command, word)
                                               : request_of(command, CertificateKind::Client, word);
    TRY(check_cert_name(request.name));
    const os::CertifiedKey made = TRY(os::make_certificate(request, &authority));
    report += TRY(write_certified_key(command, request.name, request, made, files));
  }
  return report;
}

// A lock file ensures that two commands do not lose each other's entries.
Result<std::string> revoke_certificates(const CertCommand& command) {
  const os::CertifiedKey authority = TRY(read_authority(command));
  const std::string path = cert_path(command, "ca.crl");
  std::vector<std::string> certificates;
  certificates.reserve(command.names.size());
  std::string report;
  for (const std::string& name : command.names) {
    const bool is_path = name.ends_with(".pem");
    if (!is_path) TRY(check_cert_name(name));
    certificates.push_back(TRY(read_cert_file(is_path ? name : cert_path(command, name + ".pem"))));
    if (certificates.back() == authority.certificate) return fail(Code::Invalid, "the authority cannot revoke itself");
    report += command.json
                  ? wire::JsonObject().field("revoked", name).field("list", path).line()
                  : fmt::format("revoked {}: copy {} to the --client-crl-file and --peer-crl-file of all members\n",
                                name, path);
  }
  NewFiles lock;
  TRY(lock.write(path + ".lock", "", os::FileReaders::All));
  const std::string old_list = TRY(read_cert_file(path));
  const std::string list = TRY(os::make_revocation_list(authority, old_list, certificates, command.now));
  TRY(os::replace_file(path, list, 0644));
  return report;
}

}  // namespace

Result<std::string> run_cert(const CertCommand& command) {
  if (command.action == CertCommand::Action::Revoke) return revoke_certificates(command);
  NewFiles files;
  const bool is_authority = command.action == CertCommand::Action::Authority;
  Result<std::string> report = is_authority ? create_authority(command, files) : create_certificates(command, files);
  if (report) files.keep();
  return report;
}

}  // namespace witan::server
