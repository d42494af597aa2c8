// Context: one file with the addresses of a cluster and the credentials of a client (docs/operate/contexts.md).
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/time.h"
#include "foundation/os/certificate_files.h"
#include "foundation/os/files/credential_text.h"

namespace witan::os {

// With a private key, the first certificate is the client's. The other certificates are authorities.
struct Context {
  // Names the context itself where it has the certificates, so that a running client follows a change of the file.
  CertificateFiles files() const;
  std::span<const std::string> authorities() const { return std::span(text.certificates).subspan(text.keys.size()); }
  // "NAME:PASSWORD"; empty without a user.
  std::string login() const;
  // Reads the file again, and returns the present value of the field "password" or "token". Blocks. A pipe keeps its
  // value. The authorities may have changed, too, so callers send a new value only over a new connection.
  // Errors: Io; Invalid, if the file is damaged, lacks the field, or is for another cluster or user now.
  Result<std::string> renewed(std::string_view field) const;

  std::string name;
  std::string path;  // from the root
  CredentialText text;
};

// Errors of both: Invalid. format_context() refuses all that parse_context() would refuse.
Result<CredentialText> parse_context(std::string_view bytes);
Result<std::string> format_context(const CredentialText& text);

// The contexts of the user, in witan/ below XDG_CONFIG_HOME or ~/.config. All functions block.
class Contexts {
 public:
  using Variables = std::function<std::optional<std::string>(const std::string& name)>;

  explicit Contexts(const Variables& variables);
  static Contexts of_process();

  // `reference` is a path if it has a slash or ends in ".context", and else a name. Errors: NotFound; Io; Invalid.
  Result<Context> read(const std::string& reference) const;
  // Returns WITAN_CONTEXT, or else the name of select(); empty if there is neither. A folder that this user may not
  // enter has no selection, because services often run with the HOME of another user.
  Result<std::string> selected() const;
  std::vector<std::string> names() const;

  // Error: Invalid, for a bad name or without a HOME.
  Result<std::string> path_of(const std::string& name) const;
  // Creates or replaces a context that only its owner can read.
  Result<> write(const std::string& name, const CredentialText& text) const;
  // The empty name selects none.
  Result<> select(const std::string& name) const;

 private:
  Result<> make_folder() const;

  std::string folder_;  // empty: the process has no HOME
  std::string variable_;
};

}  // namespace witan::os
