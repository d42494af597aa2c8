#include "recipes/placement/library/survey.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "client/connection/pager.h"
#include "recipes/placement/library/conversions.h"
#include "recipes/placement/library/data_status.h"
#include "recipes/placement/planner/moves.h"

namespace witan::library {
namespace {

// Further bad keys are only counted, so that the status stays readable.
constexpr size_t kMostSurveyProblems = 20;

Result<client::RangeResponse> read_range(Engine& engine, client::RangeRequest request) {
  return engine.wait<client::RangeResponse>([&](client::Api& api, Done<client::RangeResponse> done) {
    api.range(request, engine.timeout(), std::move(done));
  });
}

std::vector<std::string> ids_of(const placement::Members& members) {
  std::vector<std::string> ids;
  for (const placement::MemberRef& member : members) ids.push_back(member->id);
  return ids;
}

// Lists the replicas of running participants, the highest state first.
PlacementStatus::Partition partition_status(const placement::Partition& partition, const placement::Model& model) {
  std::vector<const placement::ReplicaKeys*> replicas;
  for (const placement::ReplicaKeys& replica : partition.replicas) {
    if (replica.is_current()) replicas.push_back(&replica);
  }
  std::ranges::sort(replicas, {}, [](const auto* each) { return std::tie(each->state, each->member->id); });
  PlacementStatus::Partition result{.replicas = {}, .preference = ids_of(partition.preference)};
  for (const placement::ReplicaKeys* each : replicas) {
    result.replicas.push_back(
        {.participant = each->member->id,
         .state = each->error.empty() ? model.name(each->state) : std::string(placement::kErrorName),
         .next = each->is_pending() ? model.name(each->ordered.value_or(model.initial())) : "",
         .fencing_token = each->token,
         .error = each->error});
  }
  return result;
}

PlacementStatus::Member member_status(const placement::Member& member) {
  return {.info = participant_info(member.id, member.profile() != nullptr ? *member.profile() : placement::Profile()),
          .live = member.live() != nullptr,
          .leaving = member.live() != nullptr && member.live()->profile.leaving,
          .expired = !member.is_usable() && (!member.record || member.record->expired),
          .drain = !member.drain            ? Drain::None
                   : member.drain->evacuate ? Drain::Evacuate
                                            : Drain::Restart,
          .replicas = member.replicas,
          .primaries = member.primaries};
}

}  // namespace

Result<client::TxnResponse> run_placement_txn(Engine& engine, const client::TxnRequest& request) {
  return engine.wait<client::TxnResponse>(
      [&](client::Api& api, Done<client::TxnResponse> done) { api.txn(request, engine.timeout(), std::move(done)); });
}

Result<StoredDefinition> read_definition(Engine& engine, const placement::Keys& keys) {
  const client::RangeResponse response = TRY(read_range(engine, {.key = keys.definition(), .with_restored = true}));
  if (response.kvs.empty()) return placement::no_such_placement(keys);
  const client::KeyValue& kv = response.kvs.front();
  Result<placement::Definition> definition = placement::decode<placement::Definition>(kv.value);
  if (!definition) return placement::unreadable_definition(keys, definition.error());
  return StoredDefinition{*std::move(definition), kv.create_revision, kv.mod_revision, response.header.revision,
                          response.restored};
}

Result<placement::Definition> next_definition(const placement::Definition& present, const PlacementSettings& next) {
  placement::Definition definition = TRY(placement_definition(next.spec, next.durability));
  if (definition.strictness != present.strictness) {
    return fail(Code::Invalid, "whether a placement is strict cannot change: create another placement");
  }
  definition.extensions = present.extensions;
  TRY(placement::check(definition));
  if (definition.continues(present)) return definition;
  return fail(Code::Invalid,
              "the partitions and the state model of a placement cannot change: create another placement");
}

// ---- Reading ------------------------------------------------------------------------------------

PlacementSurvey::PlacementSurvey(placement::Keys keys, StoredDefinition stored)
    : keys_(std::move(keys)), stored_(std::move(stored)), board_(keys_, stored_.definition) {
  board_.set_restored(stored_.restored);
}

Result<std::unique_ptr<PlacementSurvey>> PlacementSurvey::take(const std::shared_ptr<Engine>& engine,
                                                               const placement::Keys& keys) {
  auto survey = std::make_unique<PlacementSurvey>(keys, TRY(read_definition(*engine, keys)));
  client::RangeRequest range = placement::keys_below(keys.all());
  range.revision = survey->stored_.read_at;
  const OnLoop<client::Pager> pager(engine,
                                    [range](client::Api& api) { return std::make_unique<client::Pager>(api, range); });
  const auto read_page = [&](client::Api&, Done<client::RangeResponse> done) {
    pager.object().read_page(engine->timeout(), std::move(done));
  };
  for (bool more = true; more;) {
    client::RangeResponse page = TRY(engine->wait<client::RangeResponse>(read_page));
    more = page.more;
    for (client::KeyValue& kv : page.kvs) survey->add(std::move(kv));
  }
  if (survey->omitted_problems_ > 0)
    survey->problems_.push_back(fmt::format("and {} more such keys", survey->omitted_problems_));
  // Any time will do, because a new board starts all delays at its first review.
  survey->records_are_current_ = survey->board_.review(Instant()).empty();
  survey->board_.settle(SIZE_MAX);
  return survey;
}

void PlacementSurvey::add(client::KeyValue kv) {
  using Kind = placement::ParsedKey::Kind;
  const client::Event put{.kv = std::move(kv), .prev_kv = {}};
  const Kind kind = keys_.parse(put.kv.key).kind;
  if (const Result<> read = board_.apply(put); !read)
    add_key_problem(put.kv.key, "is ignored: " + read.error().message);
  if (put.kv.lease == 0 && (kind == Kind::Live || kind == Kind::Slot || kind == Kind::Controller)) {
    add_key_problem(put.kv.key, "has no lease, so it outlives its program: delete it");
  }
  if (kind != Kind::Controller) return;
  const auto record =
      placement::decode<placement::ControllerRecord>(put.kv.value).value_or(placement::ControllerRecord{"?"});
  // The candidate with the oldest key leads.
  if (controller_ && controller_created_ < put.kv.create_revision) return;
  controller_ = record;
  controller_created_ = put.kv.create_revision;
}

void PlacementSurvey::add_key_problem(const std::string& key, const std::string& problem) {
  if (problems_.size() == kMostSurveyProblems) {
    ++omitted_problems_;
    return;
  }
  problems_.push_back(fmt::format("the key {} {}", placement::shortened(key), problem));
}

Result<const placement::Member*> PlacementSurvey::member(const std::string& id) const {
  const auto found = board_.participants().members().find(id);
  if (found != board_.participants().members().end() && (found->second->profile() != nullptr || found->second->drain)) {
    return found->second.get();
  }
  TRY(placement::check_id(id));
  return placement::no_such_participant(keys_, id);
}

// ---- Results ------------------------------------------------------------------------------------

placement::PlanJob PlacementSurvey::job_for(const placement::Definition& definition) {
  placement::PlanJob job = board_.plan_job();
  job.input.replicas = static_cast<size_t>(definition.replicas);
  job.input.tags = definition.tags;
  return job;
}

void PlacementSurvey::add_preference_problem(std::vector<std::string>& problems) const {
  const auto is_short = [this](const placement::Partition& each) {
    return !each.preference.empty() && std::ssize(board_.preferred(each)) < stored_.definition.replicas;
  };
  const auto& all = board_.partitions();
  const auto first = std::ranges::find_if(all, is_short);
  if (first == all.end()) return;
  problems.push_back(
      fmt::format("the preference of partition {} ({} in all) names fewer than {} participants that are "
                  "present: start these, or change the preference",
                  first - all.begin(), std::ranges::count_if(all, is_short), stored_.definition.replicas));
}

std::vector<std::string> PlacementSurvey::unfit_programs(const placement::Extensions& extensions) const {
  std::vector<std::string> unfit;
  if (!extensions.compares_versions) return unfit;
  for (const auto& [id, member] : board_.participants().members()) {
    for (const auto& [created, registration] : member->registrations) {
      if (registration.profile.reports_versions) continue;
      unfit.push_back(fmt::format("the participant {} reports no versions: restart it with a reader of versions", id));
    }
  }
  return unfit;
}

void PlacementSurvey::add_capacity_problem(std::vector<std::string>& problems) const {
  const std::vector<placement::Dimension>& dimensions = board_.definition().extensions.dimensions;
  for (const auto& [id, member] : board_.participants().members()) {
    if (dimensions.empty() || member->live() == nullptr) continue;
    for (const auto& [name, capacity] : member->profile()->capacities) {
      if (std::ranges::count(dimensions, name, &placement::Dimension::name) > 0) continue;
      return problems.push_back(
          fmt::format("the capacity of {} in {} is ignored, because there is no such dimension", id, name));
    }
  }
}

bool PlacementSurvey::controller_is_done() const {
  if (!board_.is_idle()) return false;
  // A survey cannot run a program's own planner, so it relies on the controller's flag. The flag may be outdated while
  // the controller has not recorded a change of the participants.
  const bool reports_idle = controller_ && controller_->idle;
  if (stored_.definition.own_planner && !(reports_idle && records_are_current_)) return false;
  // With weights, the rest of the controller's plan can be within the tolerance, so a new plan would miss that rest.
  if (stored_.definition.extensions.has_weights() && controller_ && !reports_idle) return false;
  // A finished copy survives the loss of its source only when the controller has recorded the copy.
  return !controller_ || std::ranges::none_of(board_.partitions(), &placement::Board::Entry::holders_due);
}

// Plans as the controller would. The placement is *settled* if that plan leaves nothing to do.
PlacementStatus PlacementSurvey::status() {
  const placement::Definition& definition = stored_.definition;
  PlacementStatus status{
      .spec = placement_spec(definition), .revision = stored_.read_at, .frozen = board_.participants().frozen()};
  const placement::PlanJob job = board_.plan_job();
  board_.begin_plan();
  const placement::Plan plan =
      definition.own_planner ? placement::Plan{.layout = job.input.present} : placement::plan(job.input);
  board_.set_plan(job, plan.layout);
  board_.settle(SIZE_MAX);
  DataSummary data = summarize_data(board_);
  status.settled = controller_is_done() && !data.awaits_answers;
  status.problems = std::move(data.problems);
  std::ranges::move(unfit_programs(definition.extensions), std::back_inserter(status.problems));
  if (controller_) status.controller = controller_->name;
  if (controller_ && !controller_->problem.empty()) status.problems.push_back(controller_->problem);
  if (!plan.problem.empty()) status.problems.push_back(plan.problem);
  add_preference_problem(status.problems);
  add_capacity_problem(status.problems);
  status.problems.insert(status.problems.end(), problems_.begin(), problems_.end());
  for (const auto& [id, member] : board_.participants().members()) {
    if (member->profile() != nullptr || member->drain) status.participants.push_back(member_status(*member));
  }
  for (const placement::Partition& each : board_.partitions())
    status.partitions.push_back(partition_status(each, definition.model));
  return status;
}

// Pairs each preferred participant that is no owner yet with an owner that is not preferred. A move without such a
// source adds a replica. A change of the primary is a move of its own.
void PlacementSurvey::add_preference_moves(std::vector<PlacementPlan::Move>& moves) const {
  for (size_t i = 0; i < board_.partitions().size(); ++i) {
    const placement::Board::Entry& entry = board_.partitions()[i];
    const std::vector<std::string> next = ids_of(board_.preferred(entry));
    std::vector<std::string> present = ids_of(entry.next_owners);
    if (next.empty()) continue;
    const std::string primary = present.empty() ? "" : present.front();
    std::vector<std::string> leaving = present;
    std::erase_if(leaving, [&](const std::string& id) { return std::ranges::count(next, id) > 0; });
    for (const std::string& id : next) {
      if (std::ranges::count(present, id) > 0) continue;
      moves.push_back(
          {static_cast<int>(i), false, leaving.empty() ? "" : leaving.back(), id, "follows the preference"});
      if (!leaving.empty()) leaving.pop_back();
    }
    if (stored_.definition.model.has_primary() && primary != next.front()) {
      moves.push_back({static_cast<int>(i), true, primary, next.front(), "follows the preference"});
    }
  }
}

Result<PlacementPlan> PlacementSurvey::plan(const PlanQuery& query) {
  const Durability durability = placement_settings(stored_.definition).durability;
  const placement::Definition definition =
      query.spec ? TRY(next_definition(stored_.definition, {*query.spec, durability})) : stored_.definition;
  if (definition.own_planner) {
    return fail(Code::Refused,
                fmt::format("{} has a planner of its own, whose moves only its controller knows", keys_.name()));
  }
  for (const std::string& id : query.without) {
    TRY(member(id));
    // The planner then treats the participant as gone.
    board_.participants().get(id)->counted = false;
  }
  const placement::PlanJob job = job_for(definition);
  const placement::Plan next = placement::plan(job.input);
  PlacementPlan result{.frozen = board_.participants().reason_to_freeze(definition)};
  const auto id_of = [&](std::optional<placement::HostIndex> host) { return host ? job.input.hosts[*host].id : ""; };
  for (placement::Move& move : placement::moves_to(job.input, next.layout)) {
    result.moves.push_back({static_cast<int>(job.rows[move.partition]), move.primary, id_of(move.from), id_of(move.to),
                            std::move(move.why)});
  }
  add_preference_moves(result.moves);
  std::ranges::sort(result.moves, {}, [](const PlacementPlan::Move& each) {
    return std::tie(each.partition, each.primary, each.from, each.to);
  });
  if (!next.problem.empty()) result.problems.push_back(next.problem);
  add_preference_problem(result.problems);
  add_capacity_problem(result.problems);
  return result;
}

}  // namespace witan::library
