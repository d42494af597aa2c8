// Contender: the KV requests of one session for a lock or a semaphore. Keys and flags are those of Lock and Semaphore
// in Consul's Go client, so that both kinds of client exclude each other.
//
// A lock is the entry PREFIX/.lock, which the session acquires. For a semaphore, each session acquires PREFIX/SESSION,
// and PREFIX/.lock has the value {"Limit":2,"Holders":{"SESSION":true}}, which is changed with a compare.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <utility>

#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "program/cli/consul_flags.h"

namespace witan::cli {

class Contender {
 public:
  // `prefix` is empty or ends with a slash. A `limit` of 1 selects the lock.
  Contender(std::string prefix, uint64_t limit, std::string session)
      : prefix_(std::move(prefix)), limit_(limit), session_(std::move(session)) {}

  // Reads the entries, after a change since the last call or after `wait`. The other functions use the result.
  // Error: Invalid, if other clients use the prefix in another way.
  Result<> refresh(const ConsulClient& client, Duration wait = {});
  bool holds() const { return holders_.contains(session_); }
  bool has_room() const { return holders_.size() < limit_; }
  // Returns false without room, after a concurrent change, and during a lock-delay.
  Result<bool> try_acquire(const ConsulClient& client) const;
  // Also deletes PREFIX/.lock if no holder remains.
  Result<> release(const ConsulClient& client);

 private:
  bool is_semaphore() const { return limit_ > 1; }
  uint64_t flags() const { return is_semaphore() ? 0xe0f69a2baa414de0 : 0x2ddccbc058a50c18; }
  ConsulUrl url_of(const std::string& name) const { return ConsulUrl("kv/" + prefix_ + name); }
  Result<bool> write_holders(const ConsulClient& client, const std::set<std::string>& holders) const;

  const std::string prefix_;
  const uint64_t limit_;
  const std::string session_;
  uint64_t read_index_ = 0;
  uint64_t modify_index_ = 0;      // of PREFIX/.lock; 0 if the entry does not exist
  std::set<std::string> holders_;  // without sessions that have ended
};

}  // namespace witan::cli
