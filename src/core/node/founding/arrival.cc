#include "core/node/founding/arrival.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/node/bootstrap.h"
#include "core/node/calls.h"
#include "core/node/founding/origin.h"
#include "foundation/base/check.h"
#include "foundation/base/planted.h"

namespace witan::node::founding {
namespace {

// Returns 0 if the backup has access control already. Its clients then need not wait for a change of the tables, which
// the hold of writes may delay for minutes.
uint32_t access_revision_of(const store::Store& state) {
  const auth::Tables& tables = *state.access();
  return tables.settings.enabled && tables.user(auth::kRoot) != nullptr ? 0 : tables.revision;
}

}  // namespace

void Arrival::start(Function<void(Result<>)> done) {
  done_ = std::move(done);
  if (Result<> begun = begin_recovery(); !begun) return finish(std::move(begun));
  if (!recovery_) search_or_finish();
}

// The recovery gives the cluster a new id, so a later start with the same setting changes nothing.
Result<> Arrival::begin_recovery() {
  if (!plan_.is_survivor) return {};
  const std::optional<Identity> identity = TRY(read_identity(environment_.disk, options_.data_dir));
  if (!identity) return {};
  const bool was_interrupted = !check_unfinished_change(environment_.disk, options_.data_dir);
  if (identity->cluster_id != plan_.abandoned_cluster && !was_interrupted) return {};
  if (identity->removed) {
    return fail(Code::Invalid, "--recover names a removed member, whose data is old: name another one");
  }
  recovery_.emplace(Recovery::Parts{options_, environment_, messenger_.peers(), plan_.history},
                    TRY(read_survivor(options_.data_dir, context_, options_.written_at)),
                    [this](const Result<>& recovered) { recovered ? search_or_finish() : finish(recovered); });
  return {};
}

void Arrival::search_or_finish() {
  Result<> begun = begin();
  if (!begun || !search_) finish(std::move(begun));
}

Result<> Arrival::begin() {
  env::Disk& disk = environment_.disk;
  lock_ = TRY(lock_directory(options_, disk));
  // An interrupted bootstrap or restore of this class has left its candidacy, and this start repeats it.
  if (plan_.read_backup || has_candidacy(disk, options_.data_dir)) TRY(abandon_restore(options_, disk));
  TRY(check_unfinished_change(disk, options_.data_dir));
  former_ = TRY(read_identity(disk, options_.data_dir));
  if (former_ && !former_->removed && former_->cluster_id != plan_.abandoned_cluster) {
    return check_one_time_settings(*former_);
  }

  BootstrapState known = TRY(recall());
  // An empty state costs nothing, so the first report can already have the text of its plan.
  if (!plan_.read_backup && known.own.founders.empty()) known.own.token = TRY(load_first_state());
  Search::Parts parts{
      environment_.loop, messenger_, disk, options_.data_dir, log_, environment_.names, environment_.seed, [this] {
        return load_first_state();
      }};
  // The seeds may lead only to this server, or DNS may be late. Running members ask for a silent member once in an
  // election timeout (core M1f), and so get time to show that the cluster exists.
  parts.earliest_promise = environment_.loop.now() + 3 * options_.election;
  if (plan_.abandoned_cluster != 0) {
    log_.warn(
        "with --recover, this server founds and restores nothing, and waits for the survivor of that setting, which "
        "must be a member with data");
  }
  search_.emplace(std::move(parts), std::move(known), [this](const Result<Verdict>& verdict) {
    if (!verdict) return finish(verdict.error());
    finish(verdict->step == Verdict::Step::Found ? found() : join(*verdict));
  });
  Result<> listening = messenger_.listen(options_.peer_listen, *search_);
  if (!listening) search_.reset();
  return listening;
}

// A setting that has done its work may stay in a unit file, so the lineage decides. The lineage has the settings of a
// restore and not the contents of the backup, because a later backup may have replaced the file.
Result<> Arrival::check_one_time_settings(const Identity& member) const {
  const Lineage& lineage = member.lineage;
  if (plan_.read_backup && !lineage.may_come_from(restore_source())) {
    return fail(Code::Exists,
                fmt::format("{} has data that does not come from --restore-from {}. To restore, stop all members and "
                            "move their data directories away. To serve the present data, remove --restore-from",
                            options_.data_dir, plan_.restore_from));
  }
  if (plan_.read_backup) {
    log_.warn(
        "--restore-from {} has no effect, because the cluster has been restored already: remove that setting. To "
        "restore again, stop all members and move their data directories away",
        plan_.restore_from);
  }
  if (plan_.abandoned_cluster == 0 || std::ranges::contains(lineage.recovered_from, plan_.abandoned_cluster)) return {};
  return fail(Code::Invalid,
              fmt::format("--recover names the cluster {:x}, but {} belongs to the cluster {:x}: correct "
                          "the id, or remove --recover",
                          plan_.abandoned_cluster, options_.data_dir, member.cluster_id));
}

Result<BootstrapState> Arrival::recall() const {
  Rng rng = Rng(environment_.seed).fork("candidacy");
  const Candidacy candidacy = TRY(open_candidacy(environment_.disk, options_.data_dir, {.name = options_.name}, rng));
  BootstrapState known{.own = {.self = candidacy.self},
                       .seeds = options_.seeds,
                       .has_cluster_file = true,
                       .named_founders = plan_.named_founders,
                       .abandoned_cluster = plan_.abandoned_cluster,
                       .restore_source = restore_source(),
                       .seed_addresses = options_.seeds};
  known.own.self.address = TRY(env::parse_address(options_.peer_url)).text();
  known.seeds.insert(known.own.self.address);
  const bool is_founder = plan_.named_founders.empty() || plan_.named_founders.contains(options_.name);
  if (!is_founder)
    log_.info("{} only joins, because the founders are {}", options_.name, fmt::join(plan_.named_founders, ", "));
  const bool cluster_has_existed = former_ || plan_.abandoned_cluster != 0;
  const bool is_too_late = !plan_.read_backup && bootstrap_ == Bootstrap::Late && !plan_.may_bootstrap_late &&
                           !planted(Bug::LateBootstrapAllowed);
  if (is_founder && !cluster_has_existed && !is_too_late) known.own.expect = plan_.founders;
  if (!cluster_has_existed && !plan_.read_backup && known.own.expect == 0) {
    known.advice =
        "If all members have lost their data, start the founders with --restore-from BACKUP. To begin with "
        "an empty cluster after the first day of the cluster file, start them with --may-found true";
  }
  if (plan_.read_backup && known.own.expect == 0 && !cluster_has_existed) {
    log_.warn(
        "this server is no founder, and waits for others to restore the {}cluster: to change that, name it in "
        "--restore-founders on all servers, and do not set --may-found false",
        plan_.is_adopted ? "adopted " : "");
  }
  known.own.founders = candidacy.founders;
  known.own.token = candidacy.founders.empty() ? plan_.file_id : candidacy.token;
  if (former_ && former_->cluster_id != plan_.abandoned_cluster) known.former_cluster = former_->cluster_id;
  if (former_ && former_->removed) known.former_member = former_->member.value;  // a recovery undoes no removal
  return known;
}

Result<std::string> Arrival::load_first_state() {
  const Backup& state = first_state_.emplace(TRY(plan_.read_backup ? plan_.read_backup() : empty_state()));
  const std::string source = plan_.read_backup
                                 ? fmt::format("restoring backup {:x}", make_cluster_id({}, state.checksum))
                                 : fmt::format("empty at feature level {}", state.store->level());
  return fmt::format("{}, {} at revision {}+{} with a hold of {} ms", plan_.file_id, source, state.store->revision(),
                     state.revision_bump, state.plan.hold_ms);
}

// The state has its feature level from the start, so that the jump of the revision needs no member but a quorum.
Result<Backup> Arrival::empty_state() const {
  Backup state{.store = std::make_unique<store::Store>(), .checksum = "an empty state"};
  const Blob mark = store::encode_mark(options_.max_feature_level);
  state.store->apply(1, TRY(store::decode(mark.view())), false);
  state.follow(TRY(plan_bootstrap(*state.store, plan_.history, bootstrap_)));
  return state;
}

// The founders take the promised list as it is, so that their first entries are equal. A founder that has moved since
// its promise publishes its address afterwards.
Result<> Arrival::found() {
  const std::vector<Founder>& founders = search_->own().founders;
  const auto self = std::ranges::find(founders, search_->own().self.directory_uuid, &Founder::directory_uuid);
  if (self == founders.end())
    return fail(Code::Corrupt, fmt::format("{} lacks its promise to the founders: empty it", options_.data_dir));
  log_.info("founding a cluster of {}", fmt::join(addresses_of(founders), ", "));
  Options founder = options_;
  founder.peer_url = "http://" + self->address;
  founder.initial_cluster = first_members(founders);
  CHECK(first_state_.has_value(), "the search loads the first state before it makes a promise");
  const Origin origin{plan_.file_id, access_revision_of(*first_state_->store)};
  founder.token = plan_.is_adopted ? adopted_token_of(plan_.file_id, founders) : token_of(origin, founders);
  const WallTime now = environment_.loop.wall();
  first_state_->lineage = {.begun = now, .restored = plan_.read_backup ? now : WallTime(), .source = restore_source()};
  if (first_state_->cluster != 0) first_state_->lineage.recovered_from = {first_state_->cluster};
  lock_.reset();  // the next call takes the lock itself
  TRY(create_member_from_backup(founder, context_, std::move(*first_state_)));
  return {};
}

uint64_t Arrival::restore_source() const { return plan_.read_backup ? make_cluster_id({}, plan_.restore_from) : 0; }

Result<> Arrival::join(const Verdict& verdict) {
  const Admitted admitted = TRY(decode_admitted(verdict.admission));
  log_.info("joining cluster {:x} as the new member {} ({})", admitted.cluster.cluster_id, options_.name, admitted.id);
  if (std::ranges::count(admitted.cluster.members, options_.name, &MemberInfo::name) > 1) {
    log_.info("this member gets the vote of the old member of its name, but stays a learner while that member answers");
  }
  // The old data stays in place until now, so that a removed server never takes part in a founding.
  if (former_) TRY(set_old_data_aside());
  return initialize_directory(options_, context_,
                              {.cluster_id = admitted.cluster.cluster_id,
                               .member = admitted.id,
                               .name = options_.name,
                               .directory_uuid = search_->own().self.directory_uuid,
                               .token = admitted.cluster.token,
                               .known_members = std::string(encode_members(admitted.cluster).view()),
                               .lineage = verdict.lineage});
}

// The identity leaves last, so that a start after a crash moves the rest instead of deleting it.
Result<> Arrival::set_old_data_aside() {
  CHECK(former_->removed || former_->cluster_id == plan_.abandoned_cluster, "all other data stays in use");
  env::Disk& disk = environment_.disk;
  const std::string folder = fmt::format("{}/former-{}", options_.data_dir, former_->member);
  TRY(disk.make_directory(folder));
  TRY(write_identity(disk, folder, *former_));
  TRY(set_data_aside(options_, disk, folder));
  TRY(disk.remove(options_.data_dir + "/identity"));
  log_.warn("the old data of this server is in {}: delete that folder when you no longer need it", folder);
  return disk.sync_directory(options_.data_dir);
}

void Arrival::finish(Result<> result) {
  if (result) result = erase_candidacy(environment_.disk, options_.data_dir);
  environment_.loop.post(guard_.wrap([this, result = std::move(result)] { done_(result); }));
}

}  // namespace witan::node::founding
