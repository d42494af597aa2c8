// The server's side of the SASL mechanism GSSAPI (RFC 4752), with MIT's library. As in ZooKeeper, it authenticates the
// client and does not protect later messages.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include "api/zookeeper/kerberos/short_names.h"
#include "foundation/base/result.h"

namespace witan::api::zookeeper {

struct KerberosSettings {
  std::string principal;     // of the server; empty or "*": any in the keytab
  std::string keytab;        // a path; empty: the keytab of the system
  std::string replay_cache;  // a path
  NameSettings names;        // an empty default realm is that of krb5.conf
};

// The answer to one token of a client.
struct SaslStep {
  std::optional<std::string> token;
  std::string user;  // not empty after the last step
};

// One login.
class KerberosExchange {
 public:
  // Active Directory's tickets have up to 64 KiB.
  static constexpr size_t kMaxToken = 64 << 10;

  virtual ~KerberosExchange() = default;
  // Blocks, because it reads the keytab and writes the replay cache; asks no KDC. Error: Refused, with the cause; all
  // later tokens are then refused, too.
  virtual Result<SaslStep> answer(std::string token) = 0;
};

// Makes exchanges, on any thread and without blocking.
using KerberosAcceptor = std::function<std::unique_ptr<KerberosExchange>()>;

// Reads krb5.conf and the keytab, and writes nothing. Error: Invalid, with the remedy.
Result<KerberosAcceptor> open_kerberos(KerberosSettings settings);

}  // namespace witan::api::zookeeper
