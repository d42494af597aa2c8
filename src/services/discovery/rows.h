// Session and Attributes: the values of the keys that only members write (docs/internals/formats/registry.md).
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "core/serving/member_keys.h"
#include "foundation/base/time.h"
#include "services/registry/records.h"

namespace witan::discovery {

using api::kAttributes;
using api::kCaRoot;
using api::kHeartbeats;
using api::kLockDelays;
using api::kMesh;
using api::kPreparedQueries;
using api::kSessions;

static_assert(!api::client_may_write(registry::kCheckers));

inline constexpr std::string_view kEvents = "/witan/events/";  // the user events of Consul's API

inline constexpr Duration kMaxLockDelay = seconds(60);
inline constexpr size_t kMaxSessionChecks = 64;

inline std::string below(std::string_view prefix, std::string_view rest) { return std::string(prefix).append(rest); }
std::string session_key(std::string_view id);
std::string heartbeat_key(const registry::Check& check);

// The effect of the end of a session on the entries that the session has locked.
struct Release {
  bool deletes = false;
  Duration lock_delay{};

  friend bool operator==(const Release&, const Release&) = default;
};

struct Session {
  std::string id;
  std::string name;
  std::string node;
  std::string ttl;  // as the client wrote it; empty: none
  Release release;
  registry::Texts node_checks;
  registry::Texts service_checks;
  registry::Source source;
  // The client that has created the session, as in store::LeaseHolder. A session without a TTL has no lease for them.
  std::string subject{};
  std::string address{};
  std::string owner{};  // see session_owner.h; empty: none

  // The ids of both lists.
  registry::Texts checks() const;
  // The view keeps a key with the node and the id for each check, so all three are limited.
  bool within_limits() const {
    return node_checks.size() + service_checks.size() <= kMaxSessionChecks &&
           node.size() + id.size() <= registry::kMaxKey;
  }
};
using SessionPtr = std::shared_ptr<const Session>;

// The fields of a KV entry that a key of the tree does not have.
struct Attributes {
  uint64_t flags = 0;
  uint64_t lock_index = 0;
  std::string session;  // empty: not locked
  Release release;      // copied from the session, because the key of the session is gone when it is needed

  friend bool operator==(const Attributes&, const Attributes&) = default;
};

std::string encode(const Session& session);
std::string encode(const Attributes& attributes);
// Stored values can be invalid. An unreadable session is null, and unreadable attributes have their defaults.
SessionPtr decode_session(registry::Source source, std::string_view value);
Attributes decode_attributes(std::string_view value);

std::string uuid_text(uint64_t high, uint64_t low);
bool is_uuid(std::string_view text);

}  // namespace witan::discovery
