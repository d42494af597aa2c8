// ParticipantTable: the controller's list of the participants of a placement. Decides when the replicas of an absent
// participant are rebuilt elsewhere (P4 of docs/internals/guarantees/placement.md). No I/O and no clock.
//
// A running participant has a *registration*, a key with a lease. The controller copies the registration to a *record*
// without a lease, so that an absent participant stays known, and a short restart moves no data:
//
//   usable --stops, or is drained--> away --Definition::delay--> expired --kRemembered--> record deleted
//
// The planner keeps the assignments of a participant that is away, unless a drain evacuates it. During maintenance, or
// while too many participants are absent, the placement is *frozen*: no participant expires, and no data moves. The
// exception is a participant that has left in order, which also expires during a freeze by absences (core G9).
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/connection/batcher.h"
#include "client/connection/messages.h"
#include "foundation/base/time.h"
#include "recipes/placement/decision.h"
#include "recipes/placement/keys.h"
#include "recipes/placement/planner/planner.h"
#include "recipes/placement/records.h"

namespace witan::placement {

// A transition that waits for the throttle.
using Want = std::pair<Urgency, PartitionId>;

// A participant, running or not. Exists for each id that occurs in a key of the placement.
struct Member {
  struct Registration {
    std::string key;
    LeaseId lease = 0;
    Revision modified = 0;
    Profile profile;
  };

  // The oldest registration, which owns the id; null if the participant is absent. Later registrations wait in line.
  const Registration* live() const { return registrations.empty() ? nullptr : &registrations.begin()->second; }
  // The create revision of live(), which distinguishes the runs of a participant.
  Revision incarnation() const { return registrations.empty() ? 0 : registrations.begin()->first; }
  // Null for an id without a registration and without a record.
  const Profile* profile() const { return live() != nullptr ? &live()->profile : record ? &*record : nullptr; }
  // Requires live().
  Availability availability() const {
    return live()->profile.leaving ? Availability::Leaving : drain ? Availability::Drained : Availability::Usable;
  }
  // Requires live().
  Holder as_holder() const { return {id, live()->profile.storage}; }
  Incarnation as_incarnation() const { return {id, incarnation()}; }
  bool is_usable() const { return live() != nullptr && availability() == Availability::Usable; }

  std::string id;
  std::map<Revision, Registration> registrations{};  // by create revision
  std::optional<Profile> record{};                   // the member's key, which outlives the registration
  Revision record_modified = 0;
  bool record_damaged = false;  // the key is unreadable, and must be written again
  std::optional<DrainRecord> drain{};
  Revision drain_modified = 0;

  // ---- Set by ParticipantTable::review()
  bool counted = false;                      // the planner gives it replicas: it is usable, or away within the delay
  std::pair<Revision, Availability> seen{};  // at the last review, to detect a change
  std::optional<Instant> away_since{};       // not usable since then; none while its delay is suspended
  std::optional<Instant> absent_since{};     // absent or leaving since then, also while frozen
  bool awaited = false;                      // has been absent or leaving for less than the delay
  std::string heir{};          // the id that has taken over the storage of this absent member, and so its partitions
  bool left_in_order = false;  // its last registration announced a graceful stop; stored as Profile::leaving
  bool writing = false;        // a write of the record was sent, and the watch has not shown a change yet

  // ---- Set by the Board, over all partitions
  size_t replicas = 0;
  size_t primaries = 0;
  size_t pending = 0;  // transitions that are ordered and not finished
  Amounts used{};      // the weights of its replicas
  std::set<Want> waiting{};
  std::optional<Want> head{};  // the first of `waiting`, while the throttle has room for it
  HostIndex index = 0;         // in the last input of the planner
};
using MemberRef = std::shared_ptr<Member>;

// The time of an absence is not stored, so a new controller begins the delay again, and no clocks are compared.
class ParticipantTable {
 public:
  // An expired participant counts as absent for this time, so that the slow loss of a zone freezes a placement
  // even if its Definition::delay is 0.
  static constexpr Duration kRemembered = seconds(60);

  explicit ParticipantTable(const Keys& keys) : keys_(keys) {}

  // Finds or adds a member. review() removes the member when no key and no MemberRef refers to it.
  const MemberRef& get(std::string_view id);
  // Null for an unknown id.
  MemberRef find(std::string_view id) const;
  const std::map<std::string, MemberRef, std::less<>>& members() const { return members_; }

  // The participant that runs on the entry's storage under another id. Null if the entry's own id still runs on that
  // storage, or if a third participant has the same identity of storage. Valid after review().
  MemberRef heir_of(const Holder& entry) const;

  // Whether participants run, and all of them report data versions. An absent participant may not report any, so it
  // counts until its delay has passed.
  bool all_report_versions() const;

  // Takes a change of a registration, a member's key or a drain. Errors: the value is unreadable.
  Result<> apply(const ParsedKey& key, const client::Event& change);
  // Makes the next review() repeat the writes of records that have not taken effect.
  void retry();

  struct Review {
    bool fitness_changed = false;  // the state of a member or frozen() has changed: examine all partitions
    bool hosts_changed = false;    // the counted members or their profiles have changed: plan again
    std::vector<client::Write> writes;
  };
  // Updates frozen() and the derived fields of all members, and returns the due writes of records. Takes linear time.
  Review review(const Definition& definition, Instant now);
  // The time of the next review; in the past after a change.
  Instant next_due() const { return next_due_; }

  // Why no data moves; empty if data may move.
  const std::string& frozen() const { return frozen_; }
  // The same for the present participants and any definition.
  std::string reason_to_freeze(const Definition& definition) const;

 private:
  // Fills storages_ and Member::heir.
  void review_storages(const Definition& definition);
  Result<> apply_registration(Member& member, const client::Event& change);
  // Updates Member::away_since, and returns the record as it should be stored; none if the key should not exist.
  std::optional<Profile> wanted_record(Member& member, const Definition& definition, Instant now);
  // Updates Member::absent_since, and returns the new Member::awaited: whether partitions still wait for its data.
  bool review_absence(Member& member, const Definition& definition, Instant now);

  const Keys& keys_;
  std::map<std::string, MemberRef, std::less<>> members_;
  std::vector<std::pair<std::string, Profile>> hosts_;        // that counted in the last review
  std::map<std::string, std::vector<std::string>> storages_;  // Profile::storage -> ids of its members
  std::string frozen_;
  Instant next_due_;
};

// Converts a profile to the planner's description of a participant.
Host host_of(std::string id, const Profile& profile);

}  // namespace witan::placement
