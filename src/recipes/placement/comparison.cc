#include "recipes/placement/comparison.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/planted.h"
#include "recipes/placement/tracking.h"

namespace witan::placement {
namespace {

// One call of compare_versions(), for a record that has its VersionRecord.
class Comparer {
 public:
  Comparer(const ComparisonInput& input, Holders& holders)
      : input_(input), partition_(input.partition), holders_(holders), record_(*holders.versions) {}

  Comparison run() && {
    const bool has_primary = !partition_.slots.empty();
    result_.ceilings = valid_ceilings();
    // A primary remembers its holders by id, and would take a renamed holder for a removed one.
    if (!has_primary) follow_storages();
    for (const Holder& holder : std::vector(holders_.current)) check_holder(holder);
    check_skipped();
    if (!has_primary && conflicts().empty() && needs_comparison()) compare();
    if (result_.has_ceilings()) check_ceilings();
    if (!conflicts().empty()) stop();
    return std::move(result_);
  }

 private:
  // The part of one holder in a comparison.
  struct Answer {
    Holder holder;
    MemberRef member;                  // null: absent
    std::optional<Version> version{};  // none: absent, or `error`
    std::string error{};
    bool active = false;  // Inquiry::active
  };

  MemberRef present(const Holder& entry) const { return present_member(entry, input_.participants); }
  // The participant that runs on the entry's storage, under any id.
  MemberRef user_of(const Holder& entry) const {
    const MemberRef member = present(entry);
    return member != nullptr ? member : input_.participants.heir_of(entry);
  }
  bool has_failed(const Member& member) const {
    const ReplicaKeys* replica = partition_.replica_of(member);
    return replica != nullptr && !replica->error.empty();
  }
  bool can_be_promoted(const MemberRef& member) const {
    return member != nullptr && !has_failed(*member) && member->availability() != Availability::Leaving;
  }

  const InquiryKey* ask(const MemberRef& member, Revision after) { return result_.ask(partition_, member, after); }

  // ---- Holders that return

  // Renames all holders in one step, because two ids may have swapped their disks.
  void follow_storages() {
    std::vector<Holder> renamed;
    std::string primary = record_.primary;
    for (const Holder& holder : holders_.current) {
      const MemberRef heir = input_.participants.heir_of(holder);
      const Holder next = heir != nullptr ? heir->as_holder() : holder;
      if (holder.id == record_.primary) primary = next.id;
      if (std::ranges::count(renamed, next) > 0) continue;  // the primary has admitted the heir already
      // Two entries would have one id. Neither may be forgotten, so the partition waits for the missing disk.
      if (std::ranges::count(renamed, next.id, &Holder::id) > 0) return;
      renamed.push_back(next);
    }
    for (const Holder& holder : holders_.current) {
      if (std::ranges::count(renamed, holder) == 0) record_.unconfirm(holder.id);
    }
    holders_.current = std::move(renamed);
    record_.primary = std::move(primary);
  }

  // Keeps an unconfirmed holder offline until its data is known to be no newer than the primary's.
  void check_holder(const Holder& holder) {
    const MemberRef member = user_of(holder);
    if (member == nullptr) return;
    if (has_failed(*member)) record_.unconfirm(member->id);  // the failure may have damaged the data
    if (record_.is_confirmed(member->as_incarnation()) || partition_.replica_of(*member) != nullptr) return;
    const bool may_copy = !partition_.slots.empty() && compare_with_primary(holder, member);
    if (!may_copy) result_.held_back.push_back(member);
  }

  // Returns whether the holder's data may be replaced. Skips a holder with newer data, which stops the partition.
  bool compare_with_primary(const Holder& holder, const MemberRef& member) {
    const Partition::Slot& slot = partition_.slots.front();
    const InquiryKey* own = ask(member, partition_.holders_modified);
    if (own == nullptr || !own->inquiry.version) return false;
    const Version version = *own->inquiry.version;
    // The promotion has shown that the primary has all acknowledged writes of lower tokens.
    if (version.token < slot.token) return true;
    const MemberRef primary = input_.participants.find(slot.holder);
    if (primary == nullptr || primary->live() == nullptr || primary == member) return false;
    // The primary is asked second, because its version rises all the time.
    const InquiryKey* other = ask(primary, own->modified);
    if (other == nullptr || !other->inquiry.version) return false;
    if (version <= *other->inquiry.version) return true;
    holders_.remove(holder.id);
    record_.skipped.push_back({holder, *other->inquiry.version, version});
    return false;
  }

  // Asks the skipped holders that have returned, and forgets those without newer data.
  void check_skipped() {
    for (SkippedHolder& each : std::exchange(record_.skipped, {})) {
      const MemberRef member = each.newer ? nullptr : user_of(each.holder);
      const InquiryKey* key = member == nullptr ? nullptr : ask(member, partition_.holders_modified);
      if (key != nullptr && key->inquiry.version) {
        if (*key->inquiry.version <= each.base || planted(Bug::NewerHolderOverwritten)) continue;
        each.newer = key->inquiry.version;
      }
      record_.skipped.push_back(std::move(each));
    }
  }

  // Describes the skipped holders that have reported newer data.
  std::vector<std::string> conflicts() const {
    std::vector<std::string> found;
    for (const auto& [holder, base, newer] : record_.skipped) {
      if (!newer) continue;
      found.push_back(
          fmt::format("{} has {}, and the primary had {}", holder.id, version_text(*newer), version_text(base)));
    }
    return found;
  }

  void stop() {
    record_.eligible.clear();
    result_.state = Comparison::State::Stopped;
    result_.may_time_out = false;
    result_.obstacle = fmt::format("a holder has newer data than the primary ({})", fmt::join(conflicts(), "; "));
  }

  // ---- Ceilings

  // A revision that the store has reached, so that the next claim gets a higher token. The holders alone do not
  // suffice, because a new partition has none, and restored holders are older than the tokens since the backup.
  Revision known_revision() const {
    Revision known = partition_.holders_modified;
    for (const InquiryKey& key : partition_.inquiries) known = std::max(known, key.modified);
    for (const MemberRef& member : input_.target) known = std::max(known, member->incarnation());
    return known;
  }

  // Returns the stored record if it belongs to this epoch, or else a new record. None: the last token is unknown.
  std::optional<CeilingRecord> valid_ceilings() const {
    const Epoch epoch = holders_.current.empty() ? holders_.next_epoch() : holders_.epoch;
    if (partition_.ceilings && partition_.ceilings->epoch == epoch) return partition_.ceilings;
    if (holders_.current.empty()) return CeilingRecord{.epoch = epoch, .compared = known_revision()};
    if (partition_.slots.empty()) return {};
    return CeilingRecord{.epoch = epoch, .compared = partition_.slots.front().token - 1};
  }

  // Compares all answers with the ceilings, and keeps the witnesses offline until they have reported a version.
  void check_ceilings() {
    for (const InquiryKey& key : partition_.inquiries) {
      const bool is_current = key.member->live() != nullptr && key.incarnation == key.member->incarnation();
      if (is_current && key.inquiry.version) check_ceiling(*key.member, *key.inquiry.version);
    }
    for (const Holder& witness : result_.ceilings->witnesses()) {
      const MemberRef member = user_of(witness);
      if (member == nullptr) continue;
      result_.ask_for_ceilings(partition_, member);
      result_.held_back.push_back(member);
    }
  }

  // Skips a participant whose version is above a ceiling, which stops the partition.
  void check_ceiling(const Member& member, const Version& version) {
    const Holder self = member.as_holder();
    result_.ceilings->forget_witness(self);
    const std::optional<Version> ceiling = result_.ceilings->exceeded_by(version);
    if (!ceiling || planted(Bug::NewerHolderOverwritten)) return;
    if (record_.is_skipped(self) || record_.is_confirmed(member.as_incarnation())) return;
    if (holders_.find(self)) {
      // A holder can still win the promotion with that data. Otherwise the holder is checked before it copies.
      if (partition_.slots.empty() || partition_.slots.front().holder == self.id) return;
      holders_.remove(self.id);
    }
    record_.skipped.push_back({self, *ceiling, version});
  }

  // Whether the last primary has answered after its last write. A record has no id of the primary if the comparison was
  // switched on after the claim, so any holder may have been the primary then.
  bool has_final_version_of_primary() const {
    const auto is_final = [](const Answer& each) { return each.version && !each.active; };
    const auto primary =
        std::ranges::find_if(answers_, [this](const Answer& each) { return each.holder.id == record_.primary; });
    return primary != answers_.end() ? is_final(*primary) : std::ranges::all_of(answers_, is_final);
  }

  // The participants that have left the holders in this epoch, and have kept their data.
  std::vector<Holder> departed() const {
    std::vector<Holder> found;
    for (const FormerHolder& each : holders_.former) {
      if (each.epoch == holders_.epoch) found.push_back(each.holder);
    }
    // A drain retires a holder, which leaves no entry among the former holders.
    for (const MemberRef& owner : partition_.owners) {
      if (!owner->drain || owner->profile() == nullptr || holders_.has_id(owner->id)) continue;
      found.push_back({owner->id, owner->profile()->storage});
    }
    return found;
  }

  // Asks the present participants that may have data without being holders. Returns whether all have answered. They
  // are asked before the promotion, so that an outdated primary takes no writes, and serves no copy that is under way.
  bool collect_other_answers() {
    Members others;
    for (const Holder& each : departed()) others.push_back(user_of(each));
    for (const ReplicaKeys& replica : partition_.replicas) {
      if (replica.is_current()) others.push_back(replica.member);
    }
    std::erase(others, nullptr);
    bool is_complete = true;
    for (const MemberRef& member : others) {
      const bool has_answered = result_.ask_for_ceilings(partition_, member);
      is_complete = is_complete && has_answered;
    }
    return is_complete;
  }

  // ---- The comparison before a promotion

  bool needs_comparison() const {
    const auto is_eligible = [this](const Holder& holder) {
      const MemberRef member = present(holder);
      return can_be_promoted(member) && record_.is_eligible(member->as_incarnation());
    };
    return !holders_.current.empty() && std::ranges::none_of(holders_.current, is_eligible);
  }

  // Fills answers_, and returns whether all present holders have answered.
  bool collect_answers() {
    bool is_complete = true;
    for (const Holder& holder : holders_.current) {
      Answer& answer = answers_.emplace_back(holder, present(holder));
      if (answer.member == nullptr) continue;
      const InquiryKey* key = ask(answer.member, partition_.holders_modified);
      if (key == nullptr) {
        is_complete = false;
        continue;
      }
      answer.version = key->inquiry.version;
      answer.error = key->inquiry.error;
      answer.active = key->inquiry.active;
    }
    return is_complete;
  }

  void compare() {
    result_.state = Comparison::State::Asking;
    const bool is_complete = collect_answers();
    if (!is_complete) return;
    std::optional<Version> best;
    for (const Answer& each : answers_) {
      if (!each.version || !can_be_promoted(each.member)) continue;
      result_.available.push_back(each.holder.id);
      best = std::max(best, each.version);
    }
    if (!best) return wait("no holder can serve");

    // The last promotion may have had a write that was never acknowledged, so a confirmed holder may be below it.
    const auto vouches = [&](const Answer& each) {
      return each.version && each.version <= best && record_.is_confirmed(each.member->as_incarnation());
    };
    if (std::ranges::any_of(answers_, vouches) || planted(Bug::HoldersNotAwaited)) return conclude(*best);
    if (std::ranges::any_of(answers_, [&](const Answer& each) { return each.version > best; })) {
      return wait("the holder with the newest data cannot serve");
    }
    if (*best < record_.promoted) {
      return wait(
          fmt::format("no present holder has the version {} of the last promotion", version_text(record_.promoted)));
    }
    const auto silent =
        static_cast<size_t>(std::ranges::count_if(answers_, [](const Answer& each) { return !each.version; }));
    if (silent == 0) return conclude_after_outage(*best);
    result_.may_time_out = record_.skipped.size() + silent <= kMaxHolders;
    if (!result_.may_time_out || !input_.timed_out) {
      return wait("all holders were down, and any of them may have the newest data");
    }
    conclude_after_outage(*best);
  }

  // Concludes without a confirmed holder. Only then can `best` lack acknowledged writes, and so needs a ceiling.
  void conclude_after_outage(const Version& best) {
    if (result_.ceilings && has_final_version_of_primary()) {
      const bool is_complete = collect_other_answers();
      if (!is_complete) return;
      result_.ceilings->add({result_.ceilings->compared, known_revision(), best, departed()});
    }
    if (result_.may_time_out) skip_silent_holders(best);
    conclude(best);
  }

  void skip_silent_holders(const Version& best) {
    if (record_.timeouts < INT64_MAX) ++record_.timeouts;
    for (const Answer& each : answers_) {
      if (each.version) continue;
      holders_.remove(each.holder.id);
      record_.skipped.push_back({each.holder, best});
    }
  }

  // Lets the holders with the version `best` claim the slot. The decision chooses among them.
  void conclude(const Version& best) {
    result_.state = Comparison::State::Done;
    if (!result_.ceilings) result_.ceilings = CeilingRecord{.epoch = holders_.epoch};
    result_.ceilings->note_comparison(known_revision(), best);
    record_.promoted = best;
    record_.eligible.clear();
    for (const Answer& each : answers_) {
      if (each.version != best || !can_be_promoted(each.member)) continue;
      record_.confirmed[each.holder.id] = each.member->incarnation();
      record_.eligible.push_back(each.holder.id);
    }
    // A hand-over to a holder that is behind gives the slot back to the old primary. The hand-over would then begin
    // again and again, unless the successor copies first.
    const Answer* next = successor();
    if (next != nullptr && next->version != best && std::ranges::count(record_.eligible, record_.primary) > 0) {
      record_.unconfirm(next->holder.id);
    }
  }

  // The usable holder that comes first in the target; null if no holder is usable.
  const Answer* successor() const {
    const auto position = [this](const Answer& each) { return std::ranges::find(input_.target, each.member); };
    const Answer* first = nullptr;
    for (const Answer& each : answers_) {
      if (!can_be_promoted(each.member) || !each.member->is_usable()) continue;
      if (first == nullptr || position(each) < position(*first)) first = &each;
    }
    return first;
  }

  void wait(std::string_view cause) {
    std::vector<std::string> facts;
    facts.reserve(answers_.size());
    for (const Answer& each : answers_) facts.push_back(fmt::format("{} {}", each.holder.id, describe(each)));
    result_.state = Comparison::State::Waiting;
    result_.obstacle = fmt::format("{} ({})", cause, fmt::join(facts, ", "));
  }

  std::string describe(const Answer& answer) const {
    const auto hindrance = [&] { return hindrance_of(answer.holder, input_.participants); };
    if (answer.member == nullptr) return hindrance();
    if (!answer.version) return "cannot read its version: " + answer.error;
    const std::string has = "has " + version_text(*answer.version);
    return can_be_promoted(answer.member) ? has : has + " but " + hindrance();
  }

  const ComparisonInput& input_;
  const Partition& partition_;
  Holders& holders_;
  VersionRecord& record_;
  std::vector<Answer> answers_;  // of all holders
  Comparison result_;
};

// When the comparison is switched on, the holders that are up keep the trust that they have had until then.
VersionRecord first_version_record(const ComparisonInput& input, const Holders& holders) {
  VersionRecord record;
  for (const Holder& holder : holders.current) {
    const MemberRef member = present_member(holder, input.participants);
    const ReplicaKeys* replica = member == nullptr ? nullptr : input.partition.replica_of(*member);
    if (replica != nullptr && replica->is_up(input.definition.model))
      record.confirmed[holder.id] = replica->incarnation;
  }
  return record;
}

}  // namespace

const InquiryKey* Comparison::ask(const Partition& partition, const MemberRef& member, Revision after) {
  const auto known = std::ranges::find(questions, member, &Question::member);
  if (known == questions.end()) {
    questions.push_back({member, after});
  } else {
    known->after = std::max(known->after, after);
  }
  const InquiryKey* key = partition.inquiry_of(*member);
  if (key == nullptr || key->inquiry.after < after) return nullptr;
  return key->inquiry.version || !key->inquiry.error.empty() ? key : nullptr;
}

// Any answer of this incarnation serves, because a replica gets no writes of an earlier token that the primary lacks.
bool Comparison::ask_for_ceilings(const Partition& partition, const MemberRef& member) {
  return ask(partition, member, member->incarnation()) != nullptr;
}

Comparison compare_versions(const ComparisonInput& input, Holders& holders) {
  if (!input.definition.extensions.compares_versions) {
    holders.versions.reset();
    return {};
  }
  const bool has_versions = holders.versions.has_value();
  const bool is_stored = has_versions && !input.partition.holders_damaged;
  if (!holders.versions) holders.versions = first_version_record(input, holders);
  if (is_stored || holders.current.empty()) return Comparer(input, holders).run();
  // A claim does not change a record without versions, so the record must be stored before the first question.
  return {.state = Comparison::State::Asking, .ceilings = has_versions ? input.partition.ceilings : std::nullopt};
}

}  // namespace witan::placement
