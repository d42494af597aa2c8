#include "core/auth/sasl_secret.h"

#include <optional>

#include "foundation/base/digest.h"

namespace witan::auth {
namespace {

// RFC 2831 2.1.2.1: a text is digested in ISO 8859-1 if all its characters exist there, otherwise in UTF-8. `text` is
// UTF-8.
std::string for_digest(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    const auto c = static_cast<unsigned char>(text[i]);
    if (c < 0x80) {
      out.push_back(text[i]);
      continue;
    }
    if ((c != 0xc2 && c != 0xc3) || i + 1 == text.size()) return std::string(text);
    out.push_back(static_cast<char>((c & 3) << 6 | (static_cast<unsigned char>(text[++i]) & 0x3f)));
  }
  return out;
}

}  // namespace

std::string sasl_secret_of(const SaslLogin& login) {
  const std::optional<Md5> secret =
      md5(for_digest(login.user) + ':' + for_digest(login.realm) + ':' + for_digest(login.password));
  return secret ? std::string(secret->begin(), secret->end()) : std::string();
}

}  // namespace witan::auth
