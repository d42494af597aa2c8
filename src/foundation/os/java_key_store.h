// Reads JKS, the format of the key stores and trust stores of Java's keytool.
#pragma once

#include <string>
#include <string_view>
#include <vector>
#include "foundation/base/result.h"

namespace witan::os {

// All certificates and keys are in DER.
struct JavaKeyStore {
  // The certificates that Java trusts: those without a key, and the first one of each key.
  std::vector<std::string> trusted;
  // The first key that the password opens, in PKCS#8, and its certificates. Both are empty without such a key.
  std::string key;
  std::vector<std::string> chain;
};

bool is_java_key_store(std::string_view bytes);
// `password` is UTF-8. Without a password, the checksum of the file is not verified. Error: Invalid, with the cause.
Result<JavaKeyStore> parse_java_key_store(std::string_view bytes, const std::string& password);

}  // namespace witan::os
