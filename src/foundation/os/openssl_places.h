// Finds the files of OpenSSL. The release archive and the wheel bring Debian's OpenSSL to other systems, where its
// built-in paths lead nowhere, or to the files of another version.
#pragma once

#include <string>

namespace witan::os {

// The file with the authorities that this system trusts: SSL_CERT_FILE, or else the first of OpenSSL's own place and
// the places of the common distributions that exists. Empty if there is none.
std::string system_authorities_file();

// The folder with the providers that belong to the loaded OpenSSL. Empty if OpenSSL's own choice should hold.
std::string openssl_providers_folder();

}  // namespace witan::os
