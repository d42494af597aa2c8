// Directory: the members of a group as a caller sees them, and the choice of a member for a call.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/rng.h"
#include "foundation/base/time.h"
#include "recipes/messaging/event.h"

namespace witan::messaging {

// A join or leave takes logarithmic time. Pointers to entries are valid until their members leave.
class Directory {
 public:
  struct Entry {
    Member member;
    uint64_t hash = 0;  // of the id
    size_t slot = 0;    // the index in slots_
    uint64_t link = 0;  // the caller's present link to the member; 0: none
    size_t calls = 0;   // unanswered
    Instant busy_until = {};
    Instant down_until = {};  // down_until <= busy_until
  };
  // The ids that a choice leaves out.
  using Tried = std::span<const std::string>;

  explicit Directory(Rng rng) : rng_(rng) {}

  // Returns the links of the members that have left.
  std::vector<uint64_t> apply(const Event& event);

  size_t size() const { return entries_.size(); }
  std::vector<Member> members() const;  // by id

  // The choices return null if there is no such member.
  Entry* find(const std::string& id);
  // The member with fewer calls among two random ones; a busy member only if all are busy. Takes constant time while
  // most members are not busy.
  Entry* any(Instant now, Tried tried);
  // The member with the highest rank; one that is down only if all are down. Takes linear time.
  Entry* for_key(std::string_view key, Instant now, Tried tried);

 private:
  void add(const Member& member);
  void remove(const std::string& id, std::vector<uint64_t>& links);

  Rng rng_;
  std::map<std::string, Entry> entries_;  // by id
  std::vector<Entry*> slots_;             // all entries
};

}  // namespace witan::messaging
