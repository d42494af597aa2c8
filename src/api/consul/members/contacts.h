// Contacts: for how long the leader has not heard each member. No I/O.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "core/node/client.h"

namespace witan::api::consul {

// A member that was heard within this time is healthy.
inline constexpr Duration kContactLimit = seconds(3);
// After this silence a member has failed, and an empty server may replace the member.
inline constexpr Duration kFailureSilence = seconds(10);

struct Contact {
  node::MemberInfo member;
  std::optional<Duration> heard_ago;  // none: not since the start of this process
  Duration silence{};                 // the part of `heard_ago` during which the leader was listening
  WallTime stable_since;              // the last change of healthy()
  bool is_stalled = false;            // see node::kStallLimit

  bool healthy() const { return heard_ago && *heard_ago < kContactLimit && !is_stalled; }
};

class Contacts {
 public:
  explicit Contacts(MemberId self) : self_(self) {}

  // Must be called about once a second. A new term or a longer pause restarts all silences, because followers do not
  // hear each other, and a stalled leader hears no member.
  void update(Instant now, const node::View& view, std::vector<node::MemberInfo> members,
              const node::ClockReport& clocks);
  // In the order of `members`. Empty if this member is not the leader.
  const std::vector<Contact>& list() const { return list_; }

 private:
  const MemberId self_;
  uint64_t term_ = 0;
  Instant updated_;
  std::map<MemberId, Instant> listening_since_;
  std::vector<Contact> list_;
};

}  // namespace witan::api::consul
