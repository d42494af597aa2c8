#include "program/cli/setup/grant_files.h"

#include <algorithm>
#include <filesystem>
#include <vector>

#include <fmt/format.h>

#include "foundation/base/credential_uri.h"
#include "foundation/os/files/replace_file.h"
#include "foundation/os/input_file.h"
#include "foundation/os/machine.h"
#include "program/settings/cluster_file.h"

namespace witan::cli {
namespace {

// The authorities with which a context checks the members.
Result<std::vector<std::string>> authorities_in_use(const os::Context& context) {
  if (!context.text.get("cacert").empty()) return os::authorities_in_pem(context.files().authorities);
  return std::vector(context.authorities().begin(), context.authorities().end());
}

// Fails if the file cannot be written. The draft finds a full disk before a renewal has ended the old credentials.
Result<bool> would_replace_file(const std::string& path) {
  constexpr size_t kDraftBytes = 16 << 10;  // more than a context and a certificate together
  os::ReplacedFile file(path, 0600);
  TRY(file.check());
  TRY(file.draft(std::string(kDraftBytes, ' ')));
  std::error_code ignored;
  return std::filesystem::exists(path, ignored);
}

}  // namespace

std::string GrantFiles::certificate_path() const {
  return std::filesystem::path(names_.context).replace_filename(names_.user + ".pem");
}

Result<> GrantFiles::prepare_context() {
  context_.fields["user"] = names_.user;
  for (const char* const field : {"endpoints", "zookeeper", "consul"}) context_.fields[field] = own_.text.get(field);
  context_.certificates = TRY(authorities_in_use(own_));
  if (prints_context()) return {};
  const bool replaces = TRY(would_replace_file(names_.context));
  if (!replaces) return {};
  const Result<os::Context> old = os::Contexts::of_process().read(os::absolute_path(names_.context));
  if (!old && old.error().code == Code::Refused) return old.error();
  if (old && old->text.get("user") == names_.user) {
    // The authority identifies a cluster whose addresses have changed. A file `cacert` may serve several clusters.
    const bool shares_authority =
        std::ranges::find_first_of(old->authorities(), own_.authorities()) != old->authorities().end();
    if (shares_authority || old->text.get("endpoints") == own_.text.get("endpoints")) return {};
  }
  return fail(Code::Exists, names_.context + " exists, and is no context of this user: name another --file");
}

Result<> GrantFiles::prepare_certificate(const std::string& cluster_file) {
  const config::ClusterFile file = TRY(config::read_cluster_file(cluster_file));
  signer_ = file.signer();
  std::vector<std::string> trusted = TRY(authorities_in_use(own_));
  trusted.insert(trusted.end(), own_.authorities().begin(), own_.authorities().end());
  if (std::ranges::count(trusted, signer_.certificate) == 0) {
    return fail(Code::Refused, fmt::format("the context {} does not trust the authority of {}: the file is for another "
                                           "cluster, or one of them has missed a rotation",
                                           own_.name, cluster_file));
  }
  certificate_title_ =
      fmt::format("# The certificate and key of the user {} in the Witan cluster {}\n", names_.user, file.id);
  const std::string path = certificate_path();
  if (path == names_.context) return fail(Code::Invalid, path + " is the certificate's file: name another --file");
  const bool replaces = TRY(would_replace_file(path));
  if (!replaces || os::read_text_file(path).value_or("").starts_with(certificate_title_)) return {};
  return fail(Code::Exists, path + " exists, and is no certificate of this grant: move the file away");
}

Result<std::string> GrantFiles::write_context(const Secrets& secrets) const {
  os::CredentialText context = context_;
  context.fields["password"] = secrets.password;
  if (!secrets.token.empty()) context.fields["token"] = secrets.token;
  std::string text = TRY(os::format_context(context));
  if (!prints_context()) TRY(os::replace_file(names_.context, text, 0600));
  return text;
}

Result<> GrantFiles::write_certificate(const std::string& credential_id) const {
  const os::Validity valid = TRY(os::validity_of_authority(signer_));
  const os::CertificateRequest request{
      .name = names_.user, .begin = valid.begin, .end = valid.end, .uri = std::string(kCredentialUri) + credential_id};
  const os::CertifiedKey made = TRY(os::make_certificate(request, &signer_));
  return os::replace_file(certificate_path(), certificate_title_ + made.certificate + made.key, 0600);
}

}  // namespace witan::cli
