// ZooSettings: the settings of ZooKeeper's configuration, from zoo.cfg and from the -D properties of the JVM.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"
#include "program/settings/config.h"
#include "program/settings/zoo_server.h"
#include "program/settings/zoo_tls.h"

namespace witan::config {

// A setting whose meaning does not depend on other settings is stored in `config` at once. The other settings have
// fields here, with ZooKeeper's defaults.
struct ZooSettings {
  Config& config;

  std::string data_dir;
  std::string client_host = "0.0.0.0";
  std::optional<uint16_t> client_port;

  std::string dynamic_file;               // dynamicConfigFile
  std::map<uint32_t, ZooServer> servers;  // by number
  int64_t init_limit = 0;
  int64_t sync_limit = 0;
  bool standalone = true;      // standaloneEnabled: a single server has no peer port
  bool listen_on_all = false;  // quorumListenOnAllIPs
  std::string peer_type;

  std::optional<bool> admin;
  std::string admin_host = "0.0.0.0";
  std::optional<uint16_t> admin_port;

  ZooTls tls;

  std::string digest_algorithm = "SHA1";
  std::string jaas_file;
  std::string jaas_section = "Server";
  std::optional<std::string> sasl_super_password;
  std::string name_rules = "DEFAULT";  // these four as in api::zookeeper::NameSettings
  std::string default_realm;
  bool removes_host = false;
  bool removes_realm = false;
  bool requires_sasl = false;
  bool enforces_schemes = false;
  std::string enforced_schemes;

  std::string metrics_class;
  std::string metrics_host = "0.0.0.0";
  std::string metrics_port = "7000";

  std::vector<std::string> without_effect;  // names of tuning parameters that Witan does not need
};

// A setting as the user wrote it.
struct WrittenSetting {
  std::string_view name;  // without the prefix "zookeeper." of properties
  std::string_view value;
  std::string_view where;    // for messages: "zoo.cfg, line 3"
  bool is_property = false;  // a -D property; some settings exist only in the file
};

// Stores the value of a setting. Adds a warning to config.warnings if the setting is unknown or has no effect. Messages
// never contain passwords. Errors: Invalid, for malformed values.
Result<> apply_zoo_setting(ZooSettings& settings, const WrittenSetting& written);

// The password of a SASL user, which must not be shown.
inline constexpr std::string_view kSuperPassword = "SASLAuthenticationProvider.superPassword";

}  // namespace witan::config
