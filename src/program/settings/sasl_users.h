// Parsers for files with SASL users and their passwords. Errors never contain a password.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "foundation/base/result.h"

namespace witan::config {

using Passwords = std::map<std::string, std::string, std::less<>>;  // by user name

// Parses one "user:password" per line. The user name ends at the first colon; empty lines and lines that begin with '#'
// are ignored. Errors: Invalid, with file and line.
Result<Passwords> parse_sasl_users(std::string_view path, std::string_view contents);

struct JaasSection {
  Passwords users;
  std::optional<std::map<std::string, std::string>> kerberos;  // the options of Krb5LoginModule; none without it
};

// Parses the users in `section` of a JAAS file, as ZooKeeper uses it:
//   Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_NAME="PASSWORD" ... ; };
// Returns nullopt if the file does not have the section. Errors: Invalid, with file and line, for a malformed file.
// As in ZooKeeper, the users of any login module count.
Result<std::optional<JaasSection>> parse_jaas(std::string_view path, std::string_view contents,
                                              std::string_view section);

}  // namespace witan::config
