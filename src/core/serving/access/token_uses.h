// TokenUses: the second in which each simple login token was last used. All API loops of a member share one table, and
// the members exchange their tables, so that a token in use stays valid on every connection.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/time.h"

namespace witan::api {

// Thread-safe. The size is fixed: a token in a full bucket replaces the token with the oldest use, whose client may
// then have to log in again. That is rare below 10,000 tokens in use.
class TokenUses {
 public:
  explicit TokenUses(Duration ttl) : ttl_(ttl), slots_(kBuckets * kBucketSlots) {}

  // `id` is a hash of a token with a valid signature. `at` is rounded up to a second.
  void note(uint64_t id, WallTime at);
  // True if the last use is less than the TTL ago.
  bool is_in_use(uint64_t id, WallTime now) const;

  // Returns the tokens in use, as in docs/internals/formats/access.md; kNone if there are none.
  std::string encode(WallTime now) const;
  static constexpr std::string_view kNone{"\0", 1};
  // Adds the uses of another member. Returns false, and adds nothing, if the bytes have another format.
  bool merge(std::string_view bytes, WallTime now);

 private:
  static constexpr size_t kBuckets = 2048;
  static constexpr size_t kBucketSlots = 16;

  // False also for a use far in the future, which only a wrong clock can cause.
  bool is_recent(uint64_t slot, WallTime now) const;
  // Writes a slot unless the bucket has a later use of its token.
  void store(size_t bucket, uint64_t slot, WallTime now);

  const Duration ttl_;
  // A slot has the upper half of an id, and below it the seconds since 1970. The id also selects the bucket. 0: free.
  std::vector<std::atomic<uint64_t>> slots_;
};

}  // namespace witan::api
