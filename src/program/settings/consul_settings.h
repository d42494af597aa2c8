// AgentSettings: the merged contents of Consul's configuration files, in Consul's terms.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"
#include "program/settings/consul_tls.h"
#include "program/settings/definitions_file.h"
#include "program/settings/document.h"
#include "services/discovery/options.h"

namespace witan::config {

struct JoinAddress {
  std::string text;
  std::string where;  // as AgentSettings::where()
};

struct AgentSettings {
  // Names the source of a setting for an error: "a.hcl, line 3: ports.http", "-http-port: ports.http", or only the key.
  std::string where(std::string_view key) const;

  Refusals refusals;
  std::string node_name;
  std::string data_dir;
  std::string pid_file;
  std::string log_level = "info";
  bool log_json = false;

  std::string bind_addr = "0.0.0.0";
  std::string serf_addr;  // empty: bind_addr
  std::string advertise_addr;
  std::string client_addr = "127.0.0.1";
  std::string http_addr;      // empty: client_addr
  std::string dns_addr;       // empty: client_addr
  uint16_t http_port = 8500;  // 0: off
  uint16_t dns_port = 8600;   // 0: off
  uint16_t serf_port = 8301;
  uint16_t server_port = 8300;
  std::string wan_addr;            // empty: bind_addr
  std::string wan_advertise_addr;  // empty: the advertised address
  uint16_t wan_port = 8302;        // 0: off
  std::vector<JoinAddress> wan_join;

  bool server = false;
  bool bootstrap = false;
  uint8_t bootstrap_expect = 0;
  std::vector<JoinAddress> join;
  std::string encrypt;
  ConsulTls tls;
  std::optional<bool> leave_on_terminate;  // this and the next default depend on `server`
  std::optional<bool> skip_leave_on_interrupt;

  bool ui = true;
  std::string acl_datacenter;
  std::string intention_policy;  // default_intention_policy
  bool script_checks = false;
  bool local_script_checks = false;
  discovery::Options options;
  FileDefinitions definitions;
  std::map<std::string, std::string> places;  // of the last value of a setting, by the plain_key() of its path
  std::set<std::string> without_effect;       // names of keys and flags
  std::vector<std::string> ignored_entries;   // a warning for each unusable value that is no error
};

// Merges a file or a flag into `settings`: lists are appended, other values replaced. Error: Invalid, with the place,
// for an unknown key, a value of the wrong type, an invalid definition, or a security setting that is not supported.
Result<> merge_agent_document(AgentSettings& settings, const Document& document);

}  // namespace witan::config
