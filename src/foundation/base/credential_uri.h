// The mark of a certificate of `witan grant`: an alternative name that ends with the user's credential id (core C6a).
// Only the members know whether that id is still valid, so nothing but their client APIs may accept such a certificate.
#pragma once

#include <string_view>

namespace witan {

inline constexpr std::string_view kCredentialUri = "urn:witan:credential:";

inline bool is_credential_uri(std::string_view name) { return name.starts_with(kCredentialUri); }

}  // namespace witan
