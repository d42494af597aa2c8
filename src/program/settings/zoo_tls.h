// ZooTls: the settings for TLS in ZooKeeper's configuration.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "foundation/base/function.h"
#include "foundation/os/tls_client.h"
#include "program/settings/config.h"

namespace witan::config {

class ZooTls {
 public:
  using ReadFile = Function<Result<std::string>(const std::string& path)>;

  // Stores the value and returns true if `name` is a setting for TLS that has an effect. The error has no value,
  // because a value may be a password.
  Parsed<bool> read(std::string_view name, std::string_view value);

  // secureClientPort, if it is set.
  std::optional<env::Address> secure_address() const;

  // Called after the ports of `config` are set. If secureClientPort is the only port for clients, it is
  // config.zookeeper.listen. Errors: Invalid, with `path`, for a missing store.
  Result<> apply(Config& config, const std::string& path, ReadFile& read_file) const;
  // The same settings as those of a client. Error: Invalid, with the file.
  Result<os::TlsClient> client(ReadFile& read_file) const;

 private:
  std::string text(const std::string& name, std::string_view fallback = {}) const;
  bool is_on(const std::string& name) const { return text(name) == "true"; }
  Result<std::string> password(const std::string& store, ReadFile& read_file) const;
  Result<os::CertificateFiles> stores(const std::string& prefix, bool needs_trust, ReadFile& read_file,
                                      os::TlsUse use = os::TlsUse::Server) const;
  // `prefix` is "ssl." or "ssl.quorum." in all of these.
  bool has_only_tls13(const std::string& prefix) const;
  // The name of a setting that switches the check of revocations on; empty if there is none.
  std::string revocation_setting(const std::string& prefix) const;
  // Refuses a setting whose value may reject certificates that Witan would accept. `usual` is the harmless value.
  Result<> refuse_check(const std::string& name, std::string_view usual) const;
  Result<> apply_client_ports(Config& config, ReadFile& read_file) const;
  Result<> apply_admin_port(Config& config, ReadFile& read_file) const;
  Result<> apply_quorum(Config& config, ReadFile& read_file) const;

  std::map<std::string, std::string> values_;  // Booleans are in lower case
  std::optional<uint16_t> secure_port_;
};

}  // namespace witan::config
