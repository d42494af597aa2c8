// `witan import consul`: copies a running Consul into a running Witan, through the API of both.
#pragma once

#include <map>
#include <string>

namespace witan::cli {

struct ImportConsul {
  std::string source;                               // addresses of the HTTP API
  std::string target;                               // empty: the address in the context
  std::string target_context;                       // empty: none if `target` is set, and else the selected one
  std::map<std::string, std::string> client_flags;  // of kConsulClientFlags, for both sides; an empty one is not set
  std::string target_token_file;
  bool prunes = false;
  bool keeps_surplus = false;  // --no-prune
  bool dry_run = false;
  bool json = false;

  bool uses_context() const { return target.empty() || !target_context.empty(); }
};

// Prints the report, and returns the exit code.
int import_consul(const ImportConsul& command);

}  // namespace witan::cli
