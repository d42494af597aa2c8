// MemberProgress: the judgement of a member on its own progress (core G2), as its state and its API loops know it.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "foundation/base/time.h"

namespace witan::node {

// The cause for which waiting work gets nowhere.
enum class Stall : uint8_t {
  None,
  NoCommit,  // this leader commits nothing, and no other member would do better
  // From here on, the member sends its clients away.
  NoLeader,      // the member cannot know whether the others have one
  NoForwarding,  // the leader's heartbeats arrive, but the leader does not answer forwarded requests
  // From here on, other members are known to be ahead.
  NoEntries,
  Disk,
  Apply,
  Lagging,  // the member advances, but too slowly
};

struct StallText {
  std::string_view label;   // in metrics
  std::string_view reason;  // follows "this member makes no progress: "
};
// In the order of Stall.
inline constexpr std::array<StallText, 8> kStallTexts = {{
    {"none", ""},
    {"no_commit", "it leads, but no quorum stores its entries"},
    {"no_leader", "it has no leader"},
    {"no_forwarding", "its requests do not reach the leader; check the network between the two, also its MTU"},
    {"no_entries", "the leader's entries do not reach it; check the network between the two, also its MTU"},
    {"disk", "its disk finishes no write"},
    {"apply", "it does not apply the committed entries; restart it"},
    {"lagging", "it is far behind the other members; check its network, disk and CPU unless it is catching up"},
}};
inline const StallText& text_of(Stall stall) { return kStallTexts.at(static_cast<size_t>(stall)); }

struct MemberProgress {
  Stall stall = Stall::None;
  bool disk_hangs = false;          // also while the member still serves
  bool has_lost_directory = false;  // for good (core G5); implies disk_hangs
  // An *episode* is a time without interruption in which serves() is false.
  Instant episode_began{};
  Duration patience{};  // for which work may wait during an episode

  bool serves() const { return stall < Stall::NoLeader; }
  // True if the state of this member is known to be outdated, so that even a watch is better off elsewhere.
  bool is_behind() const { return stall >= Stall::NoEntries; }

  // The member gives up the work that needs a quorum and has arrived before this instant (core G4).
  //
  // Without a leader, the other members may be no better. Work that arrives during such an episode keeps its usual
  // timeout, so that it succeeds if the quorum returns in time.
  Instant gives_up_before(Instant now) const {
    if (serves()) return Instant();
    const Instant patient_from = now - patience;
    return stall == Stall::NoLeader && episode_began < patient_from ? episode_began : patient_from;
  }

  friend bool operator==(const MemberProgress&, const MemberProgress&) = default;
};

}  // namespace witan::node
