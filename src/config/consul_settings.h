// AgentSettings: the merged contents of Consul's configuration files, in Consul's terms.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "discovery/options.h"

namespace witan::config {

struct AgentSettings {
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

  bool server = false;
  bool bootstrap = false;
  uint8_t bootstrap_expect = 0;
  std::vector<std::string> join;
  std::string encrypt;
  std::optional<bool> leave_on_terminate;  // this and the next default depend on `server`
  std::optional<bool> skip_leave_on_interrupt;

  bool script_checks = false;
  bool local_script_checks = false;
  discovery::Options options;
  std::set<std::string> without_effect;  // names of keys and flags
};

// Merges one JSON text into `settings`: lists are appended, other values replaced. Error: Invalid, for an unknown key,
// a value of the wrong type, or a security setting that is not supported.
Result<> merge_agent_json(AgentSettings& settings, std::string_view json);

}  // namespace witan::config
