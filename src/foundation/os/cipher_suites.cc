#include "foundation/os/cipher_suites.h"

#include <string_view>

#include <fmt/format.h>
#include <openssl/ssl.h>

namespace witan::os {

Result<std::string> cipher_list_of(const std::vector<std::string>& names) {
  std::string list;
  OPENSSL_init_ssl(0, nullptr);  // sorts the table of names
  for (std::string name : names) {
    if (name.ends_with("_POLY1305")) name += "_SHA256";  // an old name in Go
    const std::string_view own = OPENSSL_cipher_name(name.c_str());
    if (own == "(NONE)") return fail(Code::Invalid, fmt::format("OpenSSL has no cipher suite {}: remove it", name));
    if (name.contains("_WITH_")) list.append(list.empty() ? "" : ":").append(own);
  }
  return list;
}

}  // namespace witan::os
