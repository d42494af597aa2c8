// The functions of Placement that read or change keys once.
#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "client/connection/listing.h"
#include "client/library/access.h"
#include "client/library/resumption_of.h"
#include "recipes/placement/library/conversions.h"
#include "recipes/placement/library/data_status.h"
#include "recipes/placement/library/survey.h"
#include "recipes/placement/loss.h"
#include "witan/placement.h"

namespace witan {
namespace library {
namespace {

using client::Compare;
using client::CompareResult;

constexpr size_t kResetsOfTransaction = 128;  // the servers' limit of operations

Compare none_below(const std::string& prefix) {
  Compare compare = Compare::create_revision(prefix, CompareResult::Equal, 0);
  compare.range_end = client::prefix_end(prefix);
  return compare;
}

client::RequestOp erase_below(const std::string& prefix) {
  return {client::DeleteRangeRequest{.key = prefix, .range_end = client::prefix_end(prefix)}};
}

client::RequestOp put_key(std::string key, std::string value, client::LeaseId lease = 0) {
  return {client::PutRequest{.key = std::move(key), .value = std::move(value), .lease = lease}};
}

// The number of partitions that the remains of a placement without a definition show. 0 if they name no holder.
Result<int64_t> partitions_of_remains(Engine& engine, const placement::Keys& keys) {
  const auto highest_below = [&](const std::string& prefix) -> Result<int64_t> {
    const client::Listing listing = TRY(engine.wait<client::Listing>([&](client::Api& api, Done<client::Listing> done) {
      client::read_all(api, prefix, client::prefix_end(prefix), engine.timeout(), std::move(done));
    }));
    int64_t count = 0;
    for (const client::KeyValue& one : listing.kvs) count = std::max<int64_t>(count, keys.parse(one.key).partition + 1);
    return count;
  };
  const int64_t with_holders = TRY(highest_below(keys.holders()));
  if (with_holders == 0) return 0;
  return std::max(with_holders, TRY(highest_below(keys.owners())));
}

// Returns the stored definition.
//
// Holders outlast their definition if somebody has deleted that key alone. They are the only evidence of who has the
// data, so the new definition continues with them.
Result<placement::Definition> create_unless_exists(Engine& engine, const placement::Keys& keys,
                                                   const placement::Definition& definition) {
  // The read goes first, so that a program can start under a full quota, and without the right to write the definition.
  const Result<StoredDefinition> existing = read_definition(engine, keys);
  if (existing) return existing->definition;
  if (existing.error().code != Code::NotFound) return existing.error();
  const int64_t remaining = TRY(partitions_of_remains(engine, keys));
  const bool fits = remaining == 0 || remaining == definition.partitions;
  client::TxnRequest request{
      .compare = {Compare::create_revision(keys.definition(), CompareResult::Equal, 0), none_below(keys.lives())},
      .success = {put_key(keys.definition(), encode(definition))}};
  if (remaining == 0) {
    request.compare.push_back(none_below(keys.holders()));
    request.success.push_back(erase_below(keys.controls()));
  }
  if (fits && TRY(run_placement_txn(engine, request)).succeeded) return definition;
  // Another program may have created the placement meanwhile.
  const Result<StoredDefinition> stored = read_definition(engine, keys);
  if (stored || stored.error().code != Code::NotFound) return TRY(stored).definition;
  if (!fits) {
    return fail(Code::Refused, fmt::format("the definition of {} was deleted, but the holders of {} partitions remain: "
                                           "create it with that number, or delete the placement first",
                                           keys.name(), remaining));
  }
  return fail(Code::Refused, fmt::format("participants of an earlier placement {} are still registered: try again when "
                                         "they have ended",
                                         keys.name()));
}

// Describes a stored setting that differs from the wanted one and cannot change. Requires that there is such a setting.
std::string fixed_difference(const placement::Definition& stored, const placement::Definition& wanted) {
  if (stored.partitions != wanted.partitions) return fmt::format("has {} partitions", stored.partitions);
  if (stored.model != wanted.model) return "has another state model";
  return stored.is_strict() ? "is strict" : "is not strict";
}

Result<> check_room(const std::shared_ptr<Engine>& engine, const placement::Keys& keys,
                    const placement::Definition& present, const placement::Definition& next) {
  if (next.own_planner || (next.replicas == present.replicas && next.tags == present.tags)) return {};
  const std::unique_ptr<PlacementSurvey> survey = TRY(PlacementSurvey::take(engine, keys));
  const placement::PlanInput input = survey->job_for(next).input;
  if (std::ranges::all_of(input.hosts, &placement::Host::gone)) return {};
  const placement::Plan plan = placement::plan(input);
  if (plan.unplaced <= placement::plan(survey->job_for(present).input).unplaced) return {};
  return fail(Code::Refused, fmt::format("nothing was changed, because the planner {}", plan.problem));
}

// Returns the number of committed orders. Each order has the condition with its index.
Result<size_t> send_resets(Engine& engine, const client::TxnRequest& all, size_t begin, size_t end) {
  const auto part = [&](const auto& list) {
    return std::vector(list.begin() + static_cast<ptrdiff_t>(begin), list.begin() + static_cast<ptrdiff_t>(end));
  };
  if (begin == end) return size_t{0};
  if (end - begin <= kResetsOfTransaction) {
    const client::TxnRequest request{.compare = part(all.compare), .success = part(all.success), .use_reserve = true};
    if (TRY(run_placement_txn(engine, request)).succeeded) return end - begin;
    if (end - begin == 1) return size_t{0};
  }
  const size_t middle = begin + (end - begin) / 2;
  const size_t first = TRY(send_resets(engine, all, begin, middle));
  return first + TRY(send_resets(engine, all, middle, end));
}

// Returns those of the partitions that wait for a holder now, or have stopped.
Result<std::vector<placement::PartitionId>> still_waiting(const std::shared_ptr<Engine>& engine,
                                                          const placement::Keys& keys,
                                                          std::vector<placement::PartitionId> partitions) {
  if (partitions.empty()) return partitions;
  const std::unique_ptr<PlacementSurvey> survey = TRY(PlacementSurvey::take(engine, keys));
  std::erase_if(partitions, [&](placement::PartitionId each) {
    return each >= survey->board().partitions().size() ||
           !placement::loss_acceptance(survey->board(), keys, each, survey->revision());
  });
  return partitions;
}

}  // namespace
}  // namespace library

using library::placement_keys;
using library::PlacementSurvey;
using library::run_placement_txn;

Placement::Placement(const Client& client, std::string name)
    : engine_(library::Access::engine(client)), name_(std::move(name)) {}

Result<> Placement::create(const PlacementSpec& spec) const {
  const placement::Keys keys = TRY(placement_keys(name_));
  const placement::Definition definition = TRY(library::placement_definition(spec));
  placement::Definition stored = TRY(library::create_unless_exists(*engine_, keys, definition));
  stored.extensions = {};  // they are no part of the spec
  if (stored == definition) return {};
  return fail(Code::Exists,
              fmt::format("the placement {} exists with other settings: change these, or delete it", keys.name()));
}

Result<PlacementSettings> Placement::ensure(const PlacementSpec& spec, const Durability& durability) const {
  const placement::Keys keys = TRY(placement_keys(name_));
  const placement::Definition wanted = TRY(library::placement_definition(spec, durability));
  // A program calls this function at its start, so keep_trying() applies.
  Result<placement::Definition> found = library::create_unless_exists(*engine_, keys, wanted);
  while (!found) {
    const client::Resumption rule = library::resumption_of(*engine_);
    if (!rule.keeps_trying() || !rule.waits(found.error(), client::Life::Starting)) return found.error();
    TRY(engine_->wait<void>([](client::Api& api, library::Done<void> done) {
      api.loop().call_at(api.loop().now() + seconds(1), [done = std::move(done)]() mutable { done({}); });
    }));
    found = library::create_unless_exists(*engine_, keys, wanted);
  }
  const placement::Definition& stored = *found;
  if (wanted.continues(stored)) return library::placement_settings(stored);
  return fail(Code::Exists, fmt::format("the placement {} exists and {}, which cannot change: use another name, or "
                                        "delete the placement",
                                        keys.name(), library::fixed_difference(stored, wanted)));
}

Result<PlacementSpec> Placement::spec() const { return TRY(settings()).spec; }

Result<PlacementSettings> Placement::settings() const {
  const placement::Keys keys = TRY(placement_keys(name_));
  return library::placement_settings(TRY(library::read_definition(*engine_, keys)).definition);
}

Result<> Placement::update(const Callable<void(PlacementSettings&)>& change, bool force) const {
  const placement::Keys keys = TRY(placement_keys(name_));
  while (true) {
    const library::StoredDefinition stored = TRY(library::read_definition(*engine_, keys));
    PlacementSettings changed = library::placement_settings(stored.definition);
    change(changed);
    const placement::Definition next = TRY(library::next_definition(stored.definition, changed));
    if (next == stored.definition) return {};
    if (!force) TRY(library::check_room(engine_, keys, stored.definition, next));
    const client::TxnRequest request{
        .compare = {client::Compare::mod_revision(keys.definition(), client::CompareResult::Equal, stored.modified)},
        .success = {library::put_key(keys.definition(), encode(next))}};
    if (TRY(run_placement_txn(*engine_, request)).succeeded) return {};
  }
}

Result<> Placement::prefer(int partition, const std::vector<std::string>& ids, bool force) const {
  const placement::Keys keys = TRY(placement_keys(name_));
  const placement::IdList list{ids};
  TRY(placement::check(list));
  const library::StoredDefinition stored = TRY(library::read_definition(*engine_, keys));
  TRY(placement::check_partition(stored.definition, partition));
  for (size_t i = 0; i < ids.size() && !force; ++i) {
    const client::TxnRequest unknown{
        .compare = {library::none_below(keys.live(ids[i]) + "/"),
                    client::Compare::create_revision(keys.member(ids[i]), client::CompareResult::Equal, 0)}};
    if (TRY(run_placement_txn(*engine_, unknown)).succeeded) {
      return fail(Code::Refused,
                  "nothing was changed, because " + placement::no_such_participant(keys, ids[i]).message);
    }
  }
  const std::string key = keys.preference(static_cast<placement::PartitionId>(partition));
  const client::TxnRequest request{
      .compare = {client::Compare::create_revision(keys.definition(), client::CompareResult::Equal, stored.created)},
      .success = {ids.empty() ? client::RequestOp{client::DeleteRangeRequest{.key = key}}
                              : library::put_key(key, encode(list))}};
  return TRY(run_placement_txn(*engine_, request)).succeeded ? Result<>() : placement::no_such_placement(keys);
}

// The leased keys stay until their participants have gone offline, so that no slot is free while its primary acts.
Result<> Placement::remove(bool force) const {
  const placement::Keys keys = TRY(placement_keys(name_));
  // The holders count too, because they can outlast their definition.
  const client::TxnRequest is_absent{
      .compare = {client::Compare::create_revision(keys.definition(), client::CompareResult::Equal, 0),
                  library::none_below(keys.holders())}};
  if (TRY(run_placement_txn(*engine_, is_absent)).succeeded) return placement::no_such_placement(keys);
  client::TxnRequest request{
      .success = {{client::DeleteRangeRequest{.key = keys.definition()}}, library::erase_below(keys.controls())}};
  if (!force) request.compare.push_back(library::none_below(keys.lives()));
  if (TRY(run_placement_txn(*engine_, request)).succeeded) return {};
  return fail(Code::Refused,
              fmt::format("the placement {} has participants: stop them first, or force the deletion", keys.name()));
}

Result<PlacementStatus> Placement::status() const {
  const placement::Keys keys = TRY(placement_keys(name_));
  return TRY(PlacementSurvey::take(engine_, keys))->status();
}

Result<DataStatus> Placement::data_status() const {
  const placement::Keys keys = TRY(placement_keys(name_));
  const std::unique_ptr<PlacementSurvey> survey = TRY(PlacementSurvey::take(engine_, keys));
  const placement::Board& board = survey->board();
  DataStatus made{.placement = survey->status(),
                  .durability = library::placement_settings(board.definition()).durability};
  for (placement::PartitionId each = 0; each < board.partitions().size(); ++each) {
    made.partitions.push_back(library::partition_data_status(board, each));
  }
  return made;
}

Result<PlacementPlan> Placement::plan(const PlanQuery& query) const {
  const placement::Keys keys = TRY(placement_keys(name_));
  return TRY(PlacementSurvey::take(engine_, keys))->plan(query);
}

Result<> Placement::enable(const std::string& id) const {
  const placement::Keys keys = TRY(placement_keys(name_));
  TRY(placement::check_id(id));
  TRY(library::read_definition(*engine_, keys));
  const client::TxnRequest request{
      .compare = {library::none_below(keys.live(id) + "/"),
                  client::Compare::create_revision(keys.member(id), client::CompareResult::Equal, 0),
                  client::Compare::create_revision(keys.drain(id), client::CompareResult::Equal, 0)},
      .success = {},
      .failure = {{client::DeleteRangeRequest{.key = keys.drain(id)}}}};
  return TRY(run_placement_txn(*engine_, request)).succeeded ? placement::no_such_participant(keys, id) : Result<>();
}

Result<size_t> Placement::reset(const std::string& id, std::optional<int> partition) const {
  const placement::Keys keys = TRY(placement_keys(name_));
  const std::unique_ptr<PlacementSurvey> survey = TRY(PlacementSurvey::take(engine_, keys));
  const placement::Definition& definition = survey->board().definition();
  if (!id.empty()) TRY(survey->member(id));
  if (partition) TRY(placement::check_partition(definition, *partition));
  const std::string order =
      encode(placement::Order{definition.model.name(definition.model.initial()), 0, placement::Reason::Reset});
  client::TxnRequest all;
  for (placement::PartitionId each = 0; each < definition.partitions; ++each) {
    if (partition && std::cmp_not_equal(each, *partition)) continue;
    for (const placement::ReplicaKeys& replica : survey->board().partitions()[each].replicas) {
      if (replica.error.empty() || !replica.is_current() || (!id.empty() && replica.member->id != id)) continue;
      const placement::Incarnation owner{replica.member->id, replica.incarnation};
      all.compare.push_back(client::Compare::mod_revision(keys.report(owner, each), client::CompareResult::Equal,
                                                          replica.report_modified));
      all.success.push_back(library::put_key(keys.order(owner, each), order, replica.member->live()->lease));
    }
  }
  return library::send_resets(*engine_, all, 0, all.success.size());
}

Result<std::vector<std::string>> Placement::accept_loss() const {
  const placement::Keys keys = TRY(placement_keys(name_));
  const std::unique_ptr<PlacementSurvey> survey = TRY(PlacementSurvey::take(engine_, keys));
  std::vector<std::string> ids;
  for (const auto& [id, request] : placement::absence_acceptances(survey->board(), keys)) {
    if (TRY(run_placement_txn(*engine_, request)).succeeded) ids.push_back(id);
  }
  return ids;
}

Result<std::vector<int>> Placement::accept_data_loss(std::optional<int> partition) const {
  const placement::Keys keys = TRY(placement_keys(name_));
  const std::unique_ptr<PlacementSurvey> survey = TRY(PlacementSurvey::take(engine_, keys));
  const placement::Definition& definition = survey->board().definition();
  if (partition) TRY(placement::check_partition(definition, *partition));
  std::vector<int> accepted;
  std::vector<placement::PartitionId> changed;  // since the survey
  for (placement::PartitionId each = 0; each < definition.partitions; ++each) {
    if (partition && std::cmp_not_equal(each, *partition)) continue;
    const auto request = placement::loss_acceptance(survey->board(), keys, each, survey->revision());
    if (!request) continue;
    const client::TxnResponse response = TRY(run_placement_txn(*engine_, *request));
    if (response.succeeded) {
      accepted.push_back(static_cast<int>(each));
    } else {
      changed.push_back(each);
    }
  }
  // The acceptance is not repeated, because the change may have revealed data that the operator has not seen.
  const std::vector<placement::PartitionId> left = TRY(library::still_waiting(engine_, keys, std::move(changed)));
  if (!left.empty()) {
    return fail(Code::Refused, fmt::format("the partitions [{}] have changed meanwhile and still wait, so the loss was "
                                           "accepted only in [{}]: check the status, and try again",
                                           fmt::join(left, ", "), fmt::join(accepted, ", ")));
  }
  if (partition && accepted.empty()) {
    return fail(Code::Refused,
                fmt::format("nothing was changed, because partition {} does not wait for a holder", *partition));
  }
  return accepted;
}

}  // namespace witan
