#include "simulation/sim/observer.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/node/membership.h"
#include "core/raft/types.h"
#include "core/store/command.h"
#include "core/wal/log.h"
#include "core/wal/snapshot_files.h"
#include "foundation/base/crc32c.h"
#include "simulation/sim/system.h"

namespace witan::sim {
namespace {

// One of this many commits triggers a check of all disks, ...
constexpr uint64_t kExamineEvery = 100;
constexpr uint64_t kExamineFirst = 3;  // ... and one of this many first commits of a leader

verify::Digest digest_of(const store::Store& store) {
  const store::Digest digest = store.digest();
  return {.high = digest.high, .low = digest.low};
}

uint64_t content_of(const raft::Entry& entry) {
  return uint64_t{crc32c(entry.data.view())} << 32 ^ entry.data.size() << 2 ^ static_cast<uint64_t>(entry.kind);
}

std::optional<verify::Version> version_of(const store::VersionRef& version) {
  if (!version) return std::nullopt;
  return verify::Version{.value = std::string(version->value.view()),
                         .create_revision = version->create_revision.value,
                         .mod_revision = version->mod_revision.value,
                         .version = version->version,
                         .lease = version->lease.value};
}

std::vector<verify::Change> changes_of(const store::ChangeBatch& batch) {
  std::vector<verify::Change> out;
  for (const store::Change& change : batch.changes) {
    out.push_back({.key = std::string(change.key.view()),
                   .before = version_of(change.before),
                   .after = version_of(change.after)});
  }
  return out;
}

}  // namespace

class Observer::MemberObserver final : public node::Observer {
 public:
  MemberObserver(sim::Observer& observer, MachineId machine) : observer_(observer), machine_(machine) {}
  void applied(const raft::Entry& entry, const store::Store& store, const store::ChangeBatchPtr& changes) override {
    observer_.applied(machine_, entry, store, changes);
  }
  void replaced(raft::Index index, const store::Store& store) override { observer_.replaced(machine_, index, store); }
  void raft_status(const raft::Status& raft_status) override { observer_.raft_status(machine_, raft_status); }
  void configuration(const raft::Configuration& configuration) override {
    observer_.in_force_[machine_] = configuration;
  }

 private:
  sim::Observer& observer_;
  const MachineId machine_;
};

Observer::Observer(Scheduler& scheduler, const Machines& machines, Rng rng)
    : scheduler_(scheduler), machines_(machines), rng_(std::move(rng)) {}
Observer::~Observer() = default;

node::Observer& Observer::at(MachineId machine) {
  auto& observer = member_observers_[machine];
  if (!observer) observer = std::make_unique<MemberObserver>(*this, machine);
  return *observer;
}

uint64_t Observer::applied_by(MachineId machine) const {
  const auto found = applied_.find(machine);
  return found == applied_.end() ? 0 : found->second;
}

// ---- Reports of members -------------------------------------------------------------------------

void Observer::raft_status(MachineId machine, const raft::Status& raft_status) {
  if (listener_ != nullptr) listener_->raft_status(machine, raft_status);
  highest_term_ = std::max(highest_term_, raft_status.term.value);
  if (raft_status.role != raft::Role::Leader) return;
  ledger_.leads(machine, raft_status.term.value, scheduler_.now());
  if (raft_status.term.value <= term_) return;
  term_ = raft_status.term.value;
  leader_ = machine;
  ++elections_;
}

void Observer::replaced(MachineId machine, raft::Index index, const store::Store& store) {
  const auto before = applied_.find(machine);
  const bool new_life = before == applied_.end() || index.value <= before->second;
  applied_[machine] = index.value;
  if (new_life) return ledger_.restarted(machine, index.value, scheduler_.now());
  ++installed_;
  ledger_.installed(machine, index.value, digest_of(store), scheduler_.now());
}

void Observer::applied(MachineId machine, const raft::Entry& entry, const store::Store& store,
                       const store::ChangeBatchPtr& changes) {
  const bool first = entry.index.value > ledger_.highest().index;
  applied_[machine] = entry.index.value;
  ledger_.applied(machine, entry.index.value, entry.term.value, content_of(entry), digest_of(store), scheduler_.now());
  scheduler_.fold(entry.index.value * 16 + machine);
  if (machine == leader_ && entry.term.value == term_) leader_progress_.push_back({scheduler_.now(), term_});
  if (first) commit(entry, store, changes);
}

// Called when the first member applies an entry. From this moment the entry is known to be committed.
void Observer::commit(const raft::Entry& entry, const store::Store& store, const store::ChangeBatchPtr& changes) {
  if (changes && changes->revision.value == truth_.revision() + 1) {
    truth_.append(changes->revision.value, changes_of(*changes), scheduler_.now());
  } else if (changes) {
    findings_.add("agreement", fmt::format("entry {} made revision {} after revision {}", entry.index,
                                           changes->revision, truth_.revision()));
  }
  if (entry.kind == raft::EntryKind::Command) note_command(entry, store, changes);
  if (entry.kind == raft::EntryKind::Membership) {
    if (auto configuration = raft::decode_configuration(entry.data.view())) {
      check_new_voters(*configuration, entry.index);
      committed_configurations_.push_back(std::move(*configuration));
    }
  }
  if (listener_ != nullptr) listener_->committed();
  // Disks are checked more often after the first commit of a leader, because that commit relies on acknowledgements of
  // members that may still have been writing other entries.
  const bool first = std::exchange(committed_term_, entry.term.value) < entry.term.value;
  if (!rng_.chance(1, first ? kExamineFirst : kExamineEvery)) return;
  examine_disks();
}

void Observer::check_new_voters(const raft::Configuration& configuration, raft::Index index) {
  for (const raft::Member& member : configuration.members) {
    const bool is_promoted =
        configuration.joint && member.outgoing == raft::Suffrage::Learner && member.incoming == raft::Suffrage::Voter;
    if (!is_promoted || node::record_of(member).wishes.vote != node::MemberWishes::Vote::AsSpare) continue;
    const MachineId machine = machines_.machine_of(member.id.value);
    const std::optional<verify::LogImage>& image = known_image_of(machine, *machines_.disk_of(machine));
    if (!image) continue;
    const uint64_t stored = std::max(image->snapshot_index, image->entries.empty() ? 0 : image->entries.back().index);
    if (stored * 10 >= (index.value - 1) * 9) continue;
    findings_.add("quorum",
                  fmt::format("the spare m{} got a vote at entry {}, with only {} entries", machine, index, stored));
  }
}

std::vector<MemberId> Observer::departed() const {
  std::vector<MemberId> ids = removed();
  std::erase_if(ids, [this](MemberId id) { return committed_configurations_.back().find(id) != nullptr; });
  return ids;
}

void Observer::note_command(const raft::Entry& entry, const store::Store& store, const store::ChangeBatchPtr& changes) {
  const auto command = store::decode(entry.data.view());
  if (!command) return;
  stamps_ahead_ms_ = std::max(stamps_ahead_ms_, command->header.stamp.ms - Clock::right(scheduler_.now()).ms);
  // A request is proposed again only if it was certainly not applied (core P2).
  const store::Origin& origin = command->header.origin;
  if (origin.member != kNoMember && !origins_.emplace(origin.member.value, origin.incarnation, origin.request).second) {
    findings_.add("twice", fmt::format("request {} of m{} is in the log twice, the second time at entry {}",
                                       origin.request, machines_.machine_of(origin.member.value), entry.index));
  }
  note_access(*command, store, changes != nullptr);
  note_session(*command, store, changes != nullptr);
  if (const auto* grant = std::get_if<store::LeaseGrant>(&command->body)) {
    if (grant->id.value != 0) {
      leases_ever_.insert(grant->id.value);
    } else {
      // The id was chosen by apply. All other leases are known already.
      for (const store::LeaseInfo& lease : store.leases(std::nullopt, SIZE_MAX)) leases_ever_.insert(lease.id.value);
    }
  } else if (const auto* revoke = std::get_if<store::LeaseRevoke>(&command->body)) {
    // The session was attached again after its end was proposed, so the session stays.
    if (!leases_ever_.contains(revoke->id.value) || store.lease(revoke->id)) return;
    note_lease_end(revoke->id, command->header.origin.member == kNoMember, store, changes);
  } else if (const auto* cleanup = std::get_if<store::LeaseCleanup>(&command->body)) {
    note_lease_end(cleanup->id, true, store, changes);
  } else if (const auto* compact = std::get_if<store::Compact>(&command->body)) {
    if (compact->revision.value > truth_.compacted_by(scheduler_.now()) &&
        compact->revision.value <= truth_.revision()) {
      truth_.compact(compact->revision.value, scheduler_.now());
    }
  }
}

void Observer::note_access(const store::Command& command, const store::Store& store, bool changed) {
  const uint32_t known = access_log_.empty() ? 1 : access_log_.back().tables->revision;
  if (store.access()->revision != known) access_log_.push_back({store.access(), truth_.revision(), scheduler_.now()});
  if (!changed || access_log_.empty()) return;
  std::string& writer = writers_[truth_.revision()];
  for (const std::string_view principal : command.header.principals) {
    if (principal.starts_with("user:")) writer = principal;
  }
}

void Observer::note_lease_end(store::LeaseId id, bool expired, const store::Store& store,
                              const store::ChangeBatchPtr& changes) {
  LeaseEnd& end =
      lease_ends_.try_emplace(id.value, LeaseEnd{.when = scheduler_.now(), .expired = expired}).first->second;
  const bool unfinished = store.is_ending(id);
  if (!unfinished) end.emptied = std::min(end.emptied, scheduler_.now());
  if (!changes) return;
  lease_end_revisions_.insert(changes->revision.value);
  if (unfinished) unfinished_ends_[changes->revision.value] = static_cast<size_t>(store.settings().lease_keys_at_once);
}

namespace {

verify::ZnodeOp op_of(const store::ZnodeOperation& operation) {
  using Kind = verify::ZnodeOp::Kind;
  if (const auto* create = std::get_if<store::CreateZnode>(&operation.what)) {
    return {.kind = Kind::Create,
            .path = std::string(create->path),
            .value = std::string(create->value),
            .ephemeral = create->ephemeral,
            .sequential = create->sequential};
  }
  if (const auto* gone = std::get_if<store::DeleteZnode>(&operation.what)) {
    return {.kind = Kind::Delete, .path = std::string(gone->path), .value = {}, .expected = gone->expected};
  }
  if (const auto* set = std::get_if<store::SetZnode>(&operation.what)) {
    return {
        .kind = Kind::Set, .path = std::string(set->path), .value = std::string(set->value), .expected = set->expected};
  }
  const auto* check = std::get_if<store::CheckZnode>(&operation.what);
  if (check == nullptr) return {.kind = Kind::Check, .path = "an operation that no simulated client sends"};
  return {.kind = Kind::Check, .path = std::string(check->path), .value = {}, .expected = check->expected};
}

}  // namespace

void Observer::note_session(const store::Command& command, const store::Store& store, bool changed) {
  using What = verify::SessionEntry::What;
  verify::SessionEntry entry{.after = truth_.revision(), .changed = changed, .when = scheduler_.now()};
  if (const auto* txn = std::get_if<store::ZnodeTxn>(&command.body)) {
    if (txn->operations.empty()) return;  // only records a login
    entry.what = What::Write;
    entry.session = command.header.session.value;
    entry.generation = command.header.attach_generation;
    for (const store::ZnodeOperation& operation : txn->operations) entry.ops.push_back(op_of(operation));
  } else if (std::holds_alternative<store::SessionOpen>(command.body)) {
    entry.what = What::Open;
    // The id was chosen by apply, so the new session is the one with an unknown id.
    for (const store::LeaseInfo& lease : store.leases(std::nullopt, SIZE_MAX)) {
      if (lease.kind != store::LeaseKind::ZooKeeper || !leases_ever_.insert(lease.id.value).second) continue;
      entry.session = lease.id.value;
      entry.generation = lease.generation;
    }
    if (entry.session == 0) return;
  } else if (const auto* attach = std::get_if<store::SessionAttach>(&command.body)) {
    const auto lease = store.lease(attach->id);
    if (!lease) return;
    entry.what = What::Attach;
    entry.session = attach->id.value;
    entry.generation = lease->generation;
  } else if (const auto* revoke = std::get_if<store::LeaseRevoke>(&command.body)) {
    if (revoke->kind != store::LeaseKind::ZooKeeper) return;
    entry.what = What::End;
    entry.session = revoke->id.value;
    entry.generation = revoke->generation;
    entry.ended = !store.lease(revoke->id) && !lease_ends_.contains(revoke->id.value);
    if (store.is_ending(revoke->id)) entry.unfinished = static_cast<size_t>(store.settings().lease_keys_at_once);
  } else if (const auto* cleanup = std::get_if<store::LeaseCleanup>(&command.body)) {
    const bool unfinished = store.is_ending(cleanup->id);
    if (unfinished && !changed) return;  // rejected
    entry.what = What::Cleanup;
    entry.session = cleanup->id.value;
    if (unfinished) entry.unfinished = static_cast<size_t>(store.settings().lease_keys_at_once);
  } else {
    return;
  }
  session_log_.push_back(std::move(entry));
}

std::vector<verify::Violation> Observer::take_violations() {
  std::vector<verify::Violation> out = ledger_.take_violations();
  for (verify::Violation& violation : findings_.take()) out.push_back(std::move(violation));
  return out;
}

// ---- Content of disks ---------------------------------------------------------------------------

// Data that a fault damaged counts as written, because the member had made it durable.
std::optional<verify::LogImage> Observer::image_of(MachineId machine, const Disk& disk) {
  const bool damaged = disk.before_rot() != nullptr;
  auto image = read_image(machine, *disk.durable_view(scheduler_), !damaged);
  if (!image && damaged) image = read_image(machine, *disk.before_rot()->durable_view(scheduler_), true);
  return image;
}

// Caches the image, because the disks of stopped machines do not change.
const std::optional<verify::LogImage>& Observer::known_image_of(MachineId machine, const Disk& disk) {
  const auto [known, first] = images_.try_emplace(machine);
  if (first || known->second.version != disk.durable_version()) {
    known->second = {.version = disk.durable_version(), .image = image_of(machine, disk)};
  }
  return known->second.image;
}

// `may_lack_log`: a snapshot without a readable log is an image, too.
std::optional<verify::LogImage> Observer::read_image(MachineId machine, Disk& image, bool may_lack_log,
                                                     raft::HardState* hard_state) {
  if (image.empty()) return std::nullopt;
  verify::LogImage out{.member = machine, .snapshot_index = 0, .snapshot_term = {}, .entries = {}};
  auto files = wal::SnapshotFiles::open(image, "data/snapshots", Logger());
  if (!files) return std::nullopt;
  wal::LogOptions options;
  options.segment_bytes = 4096;
  options.may_create = false;
  if (const auto newest = (*files)->newest(); newest && *newest) {
    out.snapshot_index = (*newest)->meta.index.value;
    out.snapshot_term = (*newest)->meta.term.value;
    options.snapshot_index = (*newest)->meta.index;
  }
  auto opened = wal::Log::open(image, "data/log", options, Logger());
  if (!opened) return may_lack_log && out.snapshot_index > 0 ? std::optional(std::move(out)) : std::nullopt;
  if (hard_state != nullptr) *hard_state = opened->hard_state;
  for (const raft::Entry& entry : opened->entries) {
    out.entries.push_back({.index = entry.index.value, .term = entry.term.value, .content_hash = content_of(entry)});
  }
  return out;
}

// If a member's log ends with an entry of the term in which it last voted, that election is over. All voters that have
// the entry vote only in later terms.
bool Observer::is_superfluous(MachineId machine) {
  const Disk* disk = machines_.disk_of(machine);
  if (disk == nullptr) return false;
  raft::HardState voted;
  const auto own = read_image(machine, *disk->durable_view(scheduler_), false, &voted);
  if (!own || own->entries.empty()) return false;
  const verify::LogEntry& last = own->entries.back();
  if (last.term != voted.term.value) return false;
  return std::ranges::all_of(voters(), [&](MachineId other) {
    if (other == machine) return true;
    const Disk* theirs = machines_.disk_of(other);
    const auto image = theirs == nullptr ? std::nullopt : image_of(other, *theirs);
    return image && std::ranges::any_of(image->entries, [&](const verify::LogEntry& entry) {
             return entry.index == last.index && entry.term == last.term;
           });
  });
}

// Returns the voter sets of which a majority must have each committed entry. Empty during a membership change, because
// either the old or the new voters may count.
std::vector<std::set<uint64_t>> Observer::quorums() const {
  const auto in_force = in_force_.find(leader_);
  if (committed_configurations_.empty() || in_force == in_force_.end()) return {};
  const auto voters_of = [&](const raft::Configuration& configuration) {
    std::set<uint64_t> out;
    for (const raft::Member& member : configuration.members) {
      if (member.incoming == raft::Suffrage::Voter) out.insert(machines_.machine_of(member.id.value));
    }
    return out;
  };
  const raft::Configuration& committed = committed_configurations_.back();
  if (committed.joint || in_force->second.joint) return {};
  if (voters_of(committed) != voters_of(in_force->second)) return {};
  return {voters_of(committed)};
}

std::set<MachineId> Observer::voters() const {
  std::set<MachineId> out;
  if (committed_configurations_.empty()) return out;
  for (const raft::Member& member : committed_configurations_.back().members) {
    if (member.incoming == raft::Suffrage::Voter) out.insert(machines_.machine_of(member.id.value));
  }
  return out;
}

std::vector<MemberId> Observer::removed() const {
  if (committed_configurations_.empty()) return {};
  return committed_configurations_.back().removed;
}

const raft::Configuration* Observer::in_force(MachineId machine) const {
  const auto found = in_force_.find(machine);
  return found == in_force_.end() ? nullptr : &found->second;
}

void Observer::examine_disks() {
  ++examinations_;
  std::vector<verify::LogImage> images;
  for (const MachineId machine : machines_.machines()) {
    const Disk* disk = machines_.disk_of(machine);
    if (disk == nullptr) continue;
    if (const auto& image = known_image_of(machine, *disk)) images.push_back(*image);
  }
  ledger_.check_images(images);
  const auto voters = quorums();
  if (!voters.empty()) ledger_.check_durable(ledger_.highest().index, images, voters);
}

}  // namespace witan::sim
