// Participants whose transitions succeed, in a placement with primaries and the default protection against absences.
#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "recipes/placement/board.h"
#include "recipes/placement/holder_lookup.h"
#include "recipes/placement/holder_set.h"
#include "recipes/placement/loss.h"
#include "recipes/placement/participant.h"
#include "recipes/placement/planner/planner.h"
#include "simulation/sim/changes/application.h"

namespace witan::sim::changes {
namespace {

constexpr const char* kPlacementName = "library/placement";
constexpr Duration kCallTimeout = seconds(3);

// The state that the participants of a world share.
struct Farm {
  const placement::Keys keys{kPlacementName};
  placement::Definition definition;
  bool declares_data = false;  // the participants name their storage
  // By partition and id: the replicas that serve, with the fencing token of a primary and else 0.
  std::map<placement::PartitionId, std::map<std::string, placement::Revision>> serving{};
};

class HealthyParticipant final : public Instance {
 public:
  HealthyParticipant(Site site, Farm& farm)
      : Instance(std::move(site)), farm_(farm), participant_(site_.session, farm.keys, options(), handlers()) {}
  ~HealthyParticipant() override {
    for (auto& [partition, replicas] : farm_.serving) replicas.erase(site_.id);
  }

  void stop() override { participant_.stop(); }
  std::string missing(const std::set<std::string>& /*running*/) const override { return ""; }

 private:
  placement::ParticipantOptions options() const {
    placement::ParticipantOptions made{.id = site_.id, .controller = {{.name = site_.id}}};
    if (farm_.declares_data) made.profile.storage = site_.disk;
    return made;
  }

  placement::Participant::Handlers handlers() {
    const auto on_serving = [this](const placement::RoleGrant& role, placement::StateId state) {
      farm_.serving[role.partition][site_.id] = state == 0 ? role.place.create_revision : 0;
    };
    const auto plan = [this](const placement::Definition&, placement::PlanInput input, auto done) {
      after(milliseconds(20),
            [input = std::move(input), done = std::move(done)]() mutable { done(placement::plan(input)); });
    };
    return {.replicas = {.on_role = [](const placement::RoleGrant&) {},
                         .on_role_ended = [](const placement::RoleGrant&) {},
                         .on_hop = [this](const placement::Hop& hop) { on_hop(hop); },
                         .on_interrupt = [](placement::PartitionId) {},
                         .on_serving = on_serving},
            .controller = {.plan = plan},
            .on_model = [](const placement::Model&) {},
            .on_notice = [](const std::string&) {},
            .on_end = [this](const Result<>&) { has_ended_ = true; }};
  }

  // In a strict placement, a new replica copies from the primary, which then admits the replica.
  void on_hop(const placement::Hop& hop) {
    auto& replicas = farm_.serving[hop.partition];
    replicas.erase(site_.id);
    const auto primary = std::ranges::max_element(replicas, {}, [](const auto& each) { return each.second; });
    const auto finish = [this, partition = hop.partition](const Result<>& /*admission*/) {
      after(milliseconds(100), [this, partition] { participant_.finish(partition, {}); });
    };
    const bool copies = farm_.definition.is_strict() && hop.ascent && hop.to == "replica";
    if (!copies || primary == replicas.end() || primary->second == 0) return finish({});
    auto& holders = admissions_[hop.partition];
    holders = std::make_unique<placement::HolderSet>(placement::PartitionQuery{farm_.keys, hop.partition, kCallTimeout},
                                                     primary->second);
    holders->admit(api(), hop.ascent->ticket, guard_.wrap(finish));
  }

  Farm& farm_;
  std::map<placement::PartitionId, std::unique_ptr<placement::HolderSet>> admissions_;
  placement::Participant participant_;
};

class Participants final : public Application {
 public:
  explicit Participants(Rng rng)
      : farm_{.definition = {.partitions = rng.between(4, 12),
                             .model = placement::Model::chain("replica", "primary"),
                             .delay = milliseconds(rng.chance(1, 4) ? 0 : rng.between(100, 8000))}} {
    farm_.definition.replicas = rng.between(1, 3);
    if (rng.chance(1, 3)) farm_.definition.strictness = placement::Strictness::Strict;
    farm_.declares_data = farm_.definition.is_strict() || rng.chance(1, 3);
  }

  std::unique_ptr<Instance> start(Site site) override {
    return exists_ ? std::make_unique<HealthyParticipant>(std::move(site), farm_) : nullptr;
  }

  void operate(client::Api& api) override {
    if (exists_) return;
    const std::string key = farm_.keys.definition();
    api.txn({.compare = {client::Compare::create_revision(key, client::CompareResult::Equal, 0)},
             .success = {{client::PutRequest{.key = key, .value = encode(farm_.definition)}}}},
            kCallTimeout, [this](const Result<client::TxnResponse>& created) { exists_ = exists_ || created; });
  }

  std::string missing(const verify::Truth& /*truth*/, size_t programs) const override {
    const size_t wanted = std::min(programs, static_cast<size_t>(farm_.definition.replicas));
    for (placement::PartitionId partition = 0; partition < farm_.definition.partitions; ++partition) {
      const auto found = farm_.serving.find(partition);
      const size_t replicas = found == farm_.serving.end() ? 0 : found->second.size();
      if (replicas < wanted) return fmt::format("partition {} has {} of {} replicas", partition, replicas, wanted);
      const bool has_primary = std::ranges::any_of(found->second, [](const auto& each) { return each.second != 0; });
      if (!has_primary) return fmt::format("partition {} has no primary", partition);
    }
    return "";
  }

  std::vector<std::string> problems(const verify::Truth& truth, WallTime now) const override {
    return listed_problems(truth, inventory::RecipeKind::Placement, kPlacementName, now);
  }

  // `witan placement show` advises --accept-loss for a freeze, and --accept-data-loss for a partition that waits.
  void follow_advice(client::Api& api, const verify::Truth& truth) override {
    placement::Board board(farm_.keys, farm_.definition);
    for (const verify::KeyVersion& kv : keys_below(truth, farm_.keys.all())) {
      const client::KeyValue stored{.key = kv.key,
                                    .create_revision = kv.version.create_revision,
                                    .mod_revision = kv.version.mod_revision,
                                    .version = kv.version.version,
                                    .value = kv.version.value,
                                    .lease = kv.version.lease};
      board.apply({.kv = stored, .prev_kv = {}}).value();
    }
    board.review(Instant());
    const auto send = [&api](const client::TxnRequest& request) { api.txn(request, kCallTimeout, [](const auto&) {}); };
    if (!board.participants().frozen().empty()) {
      for (const auto& [id, request] : absence_acceptances(board, farm_.keys)) send(request);
    }
    for (placement::PartitionId partition = 0; partition < board.partitions().size(); ++partition) {
      if (const auto request = loss_acceptance(board, farm_.keys, partition, truth.revision())) send(*request);
    }
  }

  bool needs_drains() const override { return farm_.declares_data; }

 private:
  Farm farm_;
  bool exists_ = false;
};

}  // namespace

std::unique_ptr<Application> make_participants(Rng rng) { return std::make_unique<Participants>(rng); }

}  // namespace witan::sim::changes
