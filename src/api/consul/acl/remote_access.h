// RemoteAccess: access control as a client agent knows it. The agent has no tables, and asks a member for the rights of
// each token.
#pragma once

#include <cstdint>
#include <string>

#include "foundation/base/function.h"
#include "services/discovery/clearance.h"

namespace witan::api::consul {

// Access control is off, or has one of Consul's default policies.
enum class AccessMode : uint8_t { Off, Allow, Deny };

// The empty token is the anonymous one.
class RemoteAccess {
 public:
  virtual ~RemoteAccess() = default;
  virtual AccessMode mode() const = 0;
  virtual bool on_trial() const = 0;
  // Asks a member to try the needs of a request (encode_needs()) with the rights of the token.
  virtual void try_out(const std::string& token, std::string needs) = 0;
  // The tokens of the agent, which /v1/agent/token changes.
  virtual discovery::AclOptions& settings() = 0;

  // The last known rights. Old rights are fetched again for later calls. Errors: Refused, for an invalid token;
  // Unavailable.
  virtual Result<discovery::Clearance> last_known(const std::string& token) = 0;
  virtual bool is_fresh(const std::string& token) const = 0;
  // False if the token may have rights by now that last_known() lacks.
  virtual bool is_confirmed(const std::string& token) const = 0;
  // Calls `done` when a member has answered, or when that takes too long. `done` may run within this call.
  virtual void refresh(const std::string& token, Task done) = 0;
  // Keeps a token that registers a service, because a member demands a right before it publishes the service.
  virtual void keep_registrar(const std::string& token) = 0;
};

}  // namespace witan::api::consul
