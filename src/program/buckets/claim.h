// Claim: the lock of an archive in a bucket, which is one object that its holder rewrites regularly.
//
// A second process watches the object. A change proves a living holder, and an object that stays the same is abandoned.
// So no clocks are compared. Conditional writes decide between two takers. With a store that lacks them, the loser
// notices its loss at its next check. A holder that stalls may also finish one change after its loss. Such an overlap
// damages no file, because the name of a file determines its content, and a deletion still obeys the holder's --keep.
//
// A store with versioning may limit the versions of one object, and may forbid their deletion. At that limit, the claim
// moves to the next *generation*: from the object KEY to KEY.1, KEY.2 and so on. Only the highest generation counts.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "program/buckets/bucket.h"

namespace witan::buckets {

// All functions block, and may run on several threads. Their error Exists means that another process has the claim.
class Claim {
 public:
  static constexpr Duration kRenewEvery = seconds(10);
  static constexpr Duration kAbandonedAfter = 3 * kRenewEvery;

  // `holder` is one line that no other process has. `bucket` must outlive the claim.
  Claim(Bucket& bucket, std::string key, std::string holder)
      : bucket_(bucket), key_(std::move(key)), holder_(std::move(holder)) {}

  // Calls `on_wait` with the present holder, if there is one, before the wait for its next renewal.
  Result<> take(const std::function<void(const std::string&)>& on_wait);
  Result<> renew();
  // Checks the claim before a change of the archive. Only reads, so that a full store can still delete files.
  Result<> confirm();
  void release();
  // The object that has the claim now.
  std::string key() const { return key_of(generation_); }

 private:
  struct State {
    std::string holder;  // empty: free
    std::string etag;    // empty: there is no object
    uint64_t generation = 0;
  };

  std::string key_of(uint64_t generation) const;
  // Sets generation_ from a listing.
  Result<> find_generation();
  // Reads the highest generation, and sets generation_.
  Result<State> read();
  Result<State> read_generation(uint64_t generation);
  // Like read(), but fails if another process has taken the claim, also if that process has released it since.
  Result<State> read_own();
  // Replaces the object, unless it has changed since `seen`.
  Result<> write(const State& seen, const std::string& holder);
  // Like write(), but stays in the generation of `seen`. Further error: Exhausted, at the limit of versions.
  Result<> replace(const State& seen, const std::string& holder);
  Error taken_by(const std::string& holder) const;

  Bucket& bucket_;
  const std::string key_;
  const std::string holder_;
  std::atomic<uint64_t> writes_ = 0;
  std::atomic<uint64_t> generation_ = 0;       // the highest generation that was seen
  std::atomic<bool> wants_bare_etag_ = false;  // the store has accepted an ETag only without its quotes
  std::atomic<Instant> certain_until_{};       // no other process takes the claim before
};

}  // namespace witan::buckets
