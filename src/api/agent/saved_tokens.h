// SavedTokens: keeps the tokens of /v1/agent/token across the restarts of an agent or a member.
#pragma once

#include <string>

#include "api/agent/record_file.h"
#include "services/discovery/options.h"

namespace witan::agent {

class SavedTokens {
 public:
  SavedTokens(const Directory& directory, const Logger& log);

  // Blocks. Errors: Io; Corrupt, with the next step.
  Result<> load();
  // Replaces the configured tokens by the saved ones, as Consul does.
  void apply_to(discovery::AclOptions& options) const;
  // Calls `done` when the token is durable. After an empty token, the configured one counts from the next start on.
  void save(const std::string& kind, const std::string& token, Function<void(Result<>)> done);

 private:
  const Logger log_;
  Records tokens_;  // by the names of kProcessTokens
  RecordFile file_;
};

}  // namespace witan::agent
