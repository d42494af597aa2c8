// ParticipantTable: the participants of a placement as its controller knows them: who lives, who is away and for how
// long, and whether too many are absent (rule P4). No I/O and no clock.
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

// An id that some key names.
struct Member {
  struct Registration {
    std::string key;
    LeaseId lease = 0;
    Revision modified = 0;
    Profile profile;
  };

  // The first registration. The others wait for the id.
  const Registration* live() const { return registrations.empty() ? nullptr : &registrations.begin()->second; }
  Revision incarnation() const { return registrations.empty() ? 0 : registrations.begin()->first; }
  // Null for an id without a registration and without a record.
  const Profile* profile() const { return live() != nullptr ? &live()->profile : record ? &*record : nullptr; }
  // Requires live().
  Standing standing() const {
    return live()->profile.leaving ? Standing::Leaving : drain ? Standing::Drained : Standing::Usable;
  }
  // Requires live().
  Holder as_holder() const { return {id, live()->profile.storage}; }
  Incarnation as_incarnation() const { return {id, incarnation()}; }
  bool is_usable() const { return live() != nullptr && standing() == Standing::Usable; }

  std::string id;
  std::map<Revision, Registration> registrations{};  // by create revision
  std::optional<Profile> record{};                   // the member's key, which outlives the registration
  Revision record_modified = 0;
  bool record_damaged = false;  // the key does not hold `record`
  std::optional<DrainRecord> drain{};
  Revision drain_modified = 0;

  // ---- Set by ParticipantTable::review()
  bool counted = false;                   // the planner gives it replicas: it is usable, or away within the delay
  std::pair<Revision, Standing> seen{};   // the incarnation and its standing
  std::optional<Instant> away_since{};    // on this controller's clock
  std::optional<Instant> absent_since{};  // or leaving. Unlike `away_since`, also in a frozen placement
  bool awaited = false;                   // has been absent or leaving for less than the delay
  std::string heir{};  // the id that has taken over the storage of this absent member, and so its partitions
  bool left_in_order = false;
  bool writing = false;  // a write of the record has changed nothing so far

  // ---- Set by the Board, over all partitions
  size_t replicas = 0;
  size_t primaries = 0;
  size_t pending = 0;
  Amounts used{};  // the weights of its replicas
  std::set<Want> waiting{};
  std::optional<Want> head{};  // the first of `waiting`, while the throttle has room for it
  HostIndex index = 0;         // in the last input of the planner
};
using MemberRef = std::shared_ptr<Member>;

// The time of an absence is not stored, so a new controller begins the delay again, and no clocks are compared.
class ParticipantTable {
 public:
  // An expired participant counts as absent for this time, so that the slow loss of a zone freezes a placement
  // without a delay, too.
  static constexpr Duration kRemembered = seconds(60);

  explicit ParticipantTable(const Keys& keys) : keys_(keys) {}

  // A member is forgotten when no key and no MemberRef names it.
  const MemberRef& get(std::string_view id);
  // Null for an unknown id.
  MemberRef find(std::string_view id) const;
  const std::map<std::string, MemberRef, std::less<>>& members() const { return members_; }

  // The participant that runs on the entry's storage under another id. Null if the entry's own id still runs on that
  // storage, or if a third participant has the same identity of storage. Valid after review().
  MemberRef heir_of(const Holder& entry) const;

  // Takes a change of a registration, a member's key or a drain. Errors: the value is unreadable.
  Result<> apply(const ParsedKey& key, const client::Event& change);
  // Sends the writes without an effect again at the next review().
  void retry();

  struct Review {
    bool fitness_changed = false;  // of some member, or frozen()
    bool hosts_changed = false;    // the members that count, or their profiles
    std::vector<client::Write> writes;
  };
  // Draws the consequences of the changes and of the time. Takes linear time.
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
  // Follows the time for which the member is unusable, and returns the due value of its key; none: no key.
  std::optional<Profile> wanted_record(Member& member, const Definition& definition, Instant now);
  // Follows the time of the member's absence, and returns the new Member::awaited.
  bool review_absence(Member& member, const Definition& definition, Instant now);

  const Keys& keys_;
  std::map<std::string, MemberRef, std::less<>> members_;
  std::vector<std::pair<std::string, Profile>> hosts_;        // that counted in the last review
  std::map<std::string, std::vector<std::string>> storages_;  // the ids of the members with each identity
  std::string frozen_;
  Instant next_due_;
};

Host host_of(std::string id, const Profile& profile);

}  // namespace witan::placement
