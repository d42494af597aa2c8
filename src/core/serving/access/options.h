// AccessOptions: the settings of one member for logins, limits and the audit log. All its API loops share them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "core/auth/password.h"
#include "core/auth/signing.h"
#include "core/serving/access/audit_record.h"
#include "core/serving/access/user_limits.h"
#include "foundation/base/time.h"
#include "foundation/env/cluster_time.h"
#include "foundation/env/loop.h"

namespace witan::api {

class MatchedPasswords;
class TokenUses;

// A thread that hashes passwords.
struct HashingThread {
  env::Loop* loop = nullptr;  // must stop before the API loops are destroyed
  // Used only on `loop`. Null: each front end hashes a password once itself.
  std::shared_ptr<MatchedPasswords> matched{};
};

// The functions are called on any thread.
struct AccessOptions {
  // Returns bytes for secrets. Null: they follow from `seed`, which is fit only for tests and the simulator.
  std::function<std::string(size_t bytes)> random;
  uint64_t seed = 0;
  std::vector<HashingThread> hashing;  // empty: the API's own loop hashes passwords
  unsigned hash_cost = auth::kDefaultCost;
  Duration token_ttl = seconds(300);
  std::shared_ptr<const auth::Signer> jwt;  // null: logins get simple tokens
  std::shared_ptr<TokenUses> token_uses;    // null: a use extends a token only for its own front end
  env::ClusterTime time{};                  // shared with the node
  std::shared_ptr<UserLimits> limits;       // null: none
  // Takes one line of the audit log, without its end. Must not block. Null: there is no such log.
  std::function<void(std::string line)> audit;
  // Takes each denied request and failed login. May be null.
  std::function<void(Instant now, const AuditRecord& record)> on_denial{};
  bool copies_global_tokens = false;  // from a primary datacenter, which alone may change them
};

}  // namespace witan::api
