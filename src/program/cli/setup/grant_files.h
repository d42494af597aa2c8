// GrantFiles: the context and the client certificate that `witan grant` writes. Each file has a step that prepares it,
// which runs before the cluster changes, so that a wrong path or a foreign cluster file ends no credential.
#pragma once

#include <string>
#include <utility>

#include "foundation/os/authority.h"
#include "foundation/os/files/contexts.h"

namespace witan::cli {

class GrantFiles {
 public:
  struct Names {
    std::string user;
    std::string context;  // the path; "-": the caller prints the context
  };
  struct Secrets {
    std::string password;
    std::string token;
  };

  // `own` is the administrator's context, and must outlive this object.
  GrantFiles(const os::Context& own, Names names) : own_(own), names_(std::move(names)) {}

  bool prints_context() const { return names_.context == "-"; }
  const std::string& context_path() const { return names_.context; }
  // USER.pem, in the folder of the context.
  std::string certificate_path() const;

  // Error of both: Exists, unless the file is missing or comes from an earlier grant to this user in this cluster.
  Result<> prepare_context();
  // Further errors: Invalid or Refused, for a damaged or foreign cluster file.
  Result<> prepare_certificate(const std::string& cluster_file);

  // Returns the text of the context.
  Result<std::string> write_context(const Secrets& secrets) const;
  // The file also has the private key. The certificate ends with its authority.
  Result<> write_certificate(const std::string& credential_id) const;

 private:
  const os::Context& own_;
  const Names names_;
  os::CredentialText context_;  // without the secrets
  os::CertifiedKey signer_;
  std::string certificate_title_;  // the first line of the file
};

}  // namespace witan::cli
