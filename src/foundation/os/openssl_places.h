// Finds the files that OpenSSL reads. The release archive and the wheel bring their OpenSSL to systems where its
// built-in paths lead nowhere.
#pragma once

#include <string>

namespace witan::os {

// The file with the authorities that this system trusts: SSL_CERT_FILE, or else the first of OpenSSL's own place and
// the places of the common distributions that exists. Empty if there is none.
std::string system_authorities_file();

}  // namespace witan::os
