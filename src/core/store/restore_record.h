// The state and the command by which a new history protects the clients of the old one (core B5 to B7). A history
// begins with a bootstrap, a restore, a recovery, an import or the promotion of a mirror's copy.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

#include "core/store/types.h"

namespace witan::store {

// A jump by the clock goes to this many revisions for each millisecond since 1970. No cluster writes a million
// revisions in a second, so a later jump lands above all revisions that followed an earlier jump.
inline constexpr int64_t kRevisionsPerMs = 1000;
// Revisions from here on come from such a jump. The number corresponds to the year 2001.
inline constexpr Revision kFirstClockRevision{1'000'000'000'000'000};
// More revisions than a cluster writes between two backups.
inline constexpr int64_t kSafeBump = 1'000'000'000;

// The state remembers no longer TTL, because such a lease rarely holds a lock. Kubernetes keeps events for an hour.
inline constexpr int64_t kLongestLockTtlMs = 300'000;
// A lease of a year is not meant to expire, so it holds no lock. A mirror groups its copies under such leases.
inline constexpr int64_t kEndlessTtlMs = int64_t{365} * 24 * 3600 * 1000;

// The revisions that this cluster never had. A client that knows one of them remembers a state that was taken back.
struct SkippedRevisions {
  struct Span {
    Revision after;  // neither bound was skipped
    Revision before;
  };

  bool contains(Revision revision) const {
    return std::ranges::any_of(spans,
                               [&](const Span& span) { return span.after < revision && revision < span.before; });
  }
  // Drops the oldest span.
  void add(Span span) {
    std::shift_right(spans.begin(), spans.end(), 1);
    spans.front() = span;
  }

  // The newest first. A few spans are enough, because a client needs a span only at its first request after a restore.
  std::array<Span, 4> spans{};
};

// The steps that the leader of a restored cluster still has to log.
struct RestorePlan {
  bool owes_jump() const { return jump_above != Revision(0); }
  bool holds_writes() const { return hold_ms != 0; }

  // The highest revision that the old cluster is known to have reached; 0: no jump. Members may differ in this number,
  // because their copies of an archive may end at different moments. So only the leader's command passes it to apply.
  Revision jump_above;
  // Writes are refused for this time, and then all leases end; 0: the leases continue.
  int64_t hold_ms = 0;
};

// The text of Reason::WritesAreHeld for users.
inline constexpr std::string_view kWritesAreHeld =
    "writes are held after a restore, until its leases and sessions have ended; try again later";

// The digest has only `plan.hold_ms` and `longest_ttl_ms`, because the other fields decide the outcome of no command.
struct RestoreRecord {
  void remember_ttl(int64_t ttl_ms) {
    if (ttl_ms < kEndlessTtlMs) longest_ttl_ms = std::max(longest_ttl_ms, std::min(ttl_ms, kLongestLockTtlMs));
  }

  SkippedRevisions skipped;
  RestorePlan plan;
  // From level 14 on, the longest TTL that a lease or session has ever had. A backup lacks the leases that were granted
  // after it, but their clients have most likely used the same TTL before.
  int64_t longest_ttl_ms = 0;
  // The revision of the state with which the last hold began; 0: none. The old cluster may have changed a key that was
  // last written up to this revision, and that change is lost.
  Revision restored;
};

// Only members make this command.
struct RestoreStep {
  enum class Kind : uint8_t {
    // Raises the revision above `above` and to the stamp's time, compacts there, and skips lease ids.
    Jump = 0,
    // Raises the revision far above `above`, unless the revision has reached `above`. Keeps the history.
    Raise = 1,
    // While writes are held, ends the next leases. Without any lease, deletes the keys that begin with `sessions`, and
    // ends the hold.
    EndLeases = 2,
    // Raises the revision to the stamp's time, unless the revision is higher. Keeps the history, so no watch ends.
    // Needs only the right to write `key`.
    Promote = 3,
  };

  Kind kind = Kind::Jump;
  Revision above;
  std::string_view sessions{};
  std::string_view key{};
};

}  // namespace witan::store
