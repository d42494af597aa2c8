// The rules for Queue::enter() that make a shared mutex, a semaphore, a barrier and a double barrier.
// docs/internals/formats/synchronization.md describes the keys. Place::granted is the fencing token.
#pragma once

#include <cstddef>
#include <string>

#include "client/connection/synchronization/queue_rule.h"

namespace witan::client {

// An attempt reads a key for each permit, and the loop that renews leases decodes these keys in one step.
constexpr size_t kMostPermits = 1000;
// One transaction begins a round, and servers allow 128 operations in a transaction.
constexpr size_t kMostParticipants = 128;
// The waiters and participants of all rounds of one double barrier. An arrival reads all of their keys.
constexpr size_t kMostArrivals = 1024;

// A shared mutex. An exclusive attempt waits for all earlier attempts, a shared attempt for the earlier exclusive ones.
QueueRule exclusive_rule(const std::string& name);
QueueRule shared_rule(const std::string& name);

// An attempt waits until fewer than `permits` earlier attempts exist. Errors: Invalid unless 1 to kMostPermits.
Result<QueueRule> semaphore_rule(const std::string& name, size_t permits);

// An attempt gets its place at once. The barrier is closed while a place exists (BarrierWait).
QueueRule barrier_rule(const std::string& name);
KeyFamily barrier_family(const std::string& name);

// The `count` oldest waiters get their places in one revision, which is the token of all of them and names their round.
// An attempt fails with Exhausted if kMostArrivals earlier keys exist. Errors: Invalid unless 1 to kMostParticipants.
Result<QueueRule> double_barrier_rule(const std::string& name, size_t count);
KeyFamily double_barrier_family(const std::string& name, size_t count);

}  // namespace witan::client
