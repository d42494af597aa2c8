// CredentialText: the syntax of cluster files and contexts (docs/internals/formats/cluster-file.md): lines of the form
// name = "value", and blocks of PEM. Readers of PEM skip the other lines, so a context is also a file of certificates.
#pragma once

#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"

namespace witan::os {

struct CredentialFormat {
  std::string_view name;                     // the value of the first field, `format`: "witan-context 1"
  std::span<const std::string_view> fields;  // the other fields, in the order in which they are written
};

struct CredentialText {
  // Empty if the field is absent.
  std::string get(std::string_view name) const;

  std::map<std::string, std::string, std::less<>> fields;
  std::vector<std::string> certificates;  // each is one block of PEM
  std::vector<std::string> keys;
  std::vector<std::string> comments{};  // lines with their `#`; they are written after the fields

  friend bool operator==(const CredentialText&, const CredentialText&) = default;
};

// Error: Invalid, with the line but never with its text, which may be a secret. A file without its last line is
// refused, so that an interrupted copy is noticed.
Result<CredentialText> parse_credential_text(std::string_view bytes, const CredentialFormat& format);
// Error: Invalid, for a value with a control character.
Result<std::string> format_credential_text(const CredentialText& text, const CredentialFormat& format);

}  // namespace witan::os
