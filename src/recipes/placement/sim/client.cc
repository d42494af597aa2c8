// PlacementClient: a process that runs one program of a placement after the other. The programs crash or stop in order.
// The first two processes of a world run controllers, unless only the participants stand for election. The first one
// also runs the operator.
#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "client/connection/api.h"
#include "client/connection/session.h"
#include "recipes/placement/sim/operator.h"
#include "recipes/placement/sim/programs.h"
#include "recipes/placement/sim/recorded.h"
#include "recipes/placement/sim/shards.h"
#include "simulation/sim/workload.h"

namespace witan::sim {
namespace {

class PlacementClient final : public Workload {
 public:
  PlacementClient(Context context, MachineId machine, int number, History& history, Rng rng)
      : Workload(context, machine, fmt::format("p{}", number), history, rng),
        recorded_(history.recipe_as<RecordedPlacement>()), position_(recorded_.processes++) {
    if (position_ == 0) recorded_.begin(context.scheduler, draw_parameters(rng_));
    const PlacementParameters& parameters = recorded_.parameters;
    participates_ = position_ >= 2;
    if (!participates_) return;
    if (parameters.zones > 0) profile_.zone = fmt::format("z{}", rng_.below(parameters.zones));
    profile_.weight = rng_.between(1, parameters.most_weight);
    recorded_.hosts.push_back({.id = name_, .zone = profile_.zone, .weight = static_cast<uint32_t>(profile_.weight)});
    const std::vector<placement::Dimension>& dimensions = parameters.definition.extensions.dimensions;
    if (!dimensions.empty()) profile_.capacities[dimensions[0].name] = dimensions[0].capacity * profile_.weight;
    recorded_.hosts.back().capacities = capacities_of(profile_.capacities, dimensions);
  }

  void set_members(const std::vector<const Member*>& members) override {
    endpoints_.clear();
    for (const Member* member : members) endpoints_.push_back(member->client_address());
    channel_.set_endpoints(endpoints_, Channel::Choice::InTurn);
  }

  void start() override {
    if (position_ == 0) {
      api_.emplace(channel_.loop(), channel_, endpoints_, rng_.fork("api"));
      if (history_.program_user) api_->set_user(*history_.program_user);
      operator_.emplace(*api_, recorded_, rng_.fork("operator"));
    }
    if (participates_ || recorded_.parameters.controllers != PlacementParameters::Controllers::Participants)
      supervise();
  }

  void stop() override { recorded_.calm = true; }

  std::string unfinished(const verify::Truth& truth) const override {
    if (position_ == 0 && recorded_.phase != Phase::Ended) return "placement: " + recorded_.advance(truth);
    return session_ ? name_ + ": the end of its session" : "";
  }

 private:
  using Phase = RecordedPlacement::Phase;

  void supervise() {
    if (recorded_.phase == Phase::Ended) return session_.reset();
    const bool disturbs = !recorded_.calm && rng_.chance(recorded_.parameters.restarts, 1000);
    const bool lost_power = participates_ && power_failures_ != recorded_.power_failures && !recorded_.calm;
    power_failures_ = recorded_.power_failures;
    if (gets_old_disks() && program_ && rng_.chance(1, 10)) old_disk_ = recorded_.disks.at(name_);
    const bool fails_alone = draw_crash_of_only_holder();
    if (program_ && (lost_power || fails_alone || (disturbs && rng_.chance(1, 2)))) {
      crash();
    } else if (program_ && program_->has_ended()) {
      end_program();
      if (!recorded_.calm && rng_.chance(1, 2)) session_.reset();
    } else if (program_ && (disturbs || recorded_.phase == Phase::Stopping)) {
      program_->stop();
    }
    if (!program_ && recorded_.created && recorded_.phase == Phase::Running && (recorded_.calm || now() >= returns_)) {
      start_program();
    }
    later(milliseconds(50), milliseconds(350), [this] { supervise(); });
  }

  // A process that is killed sends nothing more, so its keys stay until its lease expires.
  void crash() {
    const bool killed = !operator_ && rng_.chance(1, 2);
    ++recorded_.counts[killed ? "fault: placement program killed" : "fault: placement program crashes"];
    end_program();
    session_.reset();
    if (!killed) return;
    api_.reset();
    channel_.reconnect();
  }

  // The time of the return is shorter or longer than the delay of the placement.
  void end_program() {
    program_.reset();
    returns_ = now() + milliseconds(rng_.between(0, rng_.chance(1, 2) ? 500 : 8000));
  }

  bool gets_old_disks() const { return position_ == 2 && recorded_.parameters.old_disks > 0 && !recorded_.calm; }

  // A primary is the only holder just until the removed replica has copied again, which random crashes rarely hit.
  bool draw_crash_of_only_holder() {
    if (!gets_old_disks() || !recorded_.parameters.old_disk_can_be_alone || !recorded_.shards.contains(name_))
      return false;
    const bool has_removed = recorded_.shards.at(name_)->take_removal();
    return has_removed && !old_disk_.identity.empty();
  }

  // The fencing tokens stay. The primaries of this world write long after the end of their roles, and no placement can
  // stop such a write at a disk that has forgotten the later primary.
  void put_back_old_copy(ShardDisk& disk) {
    ++recorded_.counts["fault: placement disk from an older copy"];
    for (auto& [partition, file] : disk.files) {
      std::set<uint64_t>& erased = recorded_.data[partition].rolled_back;
      std::ranges::set_difference(file.writes, old_disk_.files[partition].writes, std::inserter(erased, erased.end()));
      file.writes = old_disk_.files[partition].writes;
      file.version = old_disk_.files[partition].version;
    }
  }

  // Keeps the participant's disk, or replaces the disk by an empty one or by an older copy.
  void mount_disk() {
    ShardDisk& disk = recorded_.disks[name_];
    const bool is_lost = !disk.identity.empty() && !recorded_.calm && rng_.chance(recorded_.parameters.lost_disks, 100);
    if (is_lost) ++recorded_.counts["fault: placement disk lost"];
    if (is_lost || disk.identity.empty()) {
      disk = {.identity = fmt::format("@{}", ++recorded_.counts["placement: disks"])};
    }
    const bool has_old_copy = gets_old_disks() && old_disk_.identity == disk.identity;
    if (has_old_copy && rng_.chance(recorded_.parameters.old_disks, 100)) put_back_old_copy(disk);
    if (recorded_.parameters.declares_data) profile_.storage = disk.identity;
  }

  void start_program() {
    if (!api_) {
      api_.emplace(channel_.loop(), channel_, endpoints_, Rng(rng_.next()));
      if (history_.program_user) api_->set_user(*history_.program_user);
    }
    if (!session_) session_.emplace(*api_, client::SessionOptions{.ttl = seconds(rng_.between(2, 6))});
    PlacementProgram::Surroundings surroundings{name_, *session_, recorded_, [this] { crash(); }, Rng(rng_.next())};
    if (!participates_) return void(program_ = std::make_unique<LoneController>(std::move(surroundings)));
    mount_disk();
    placement::ParticipantOptions options{
        .id = name_, .profile = profile_, .hand_over = milliseconds(rng_.chance(1, 4) ? 100 : 3000)};
    if (recorded_.parameters.controllers != PlacementParameters::Controllers::Alone)
      options.controller = {.name = name_};
    program_ = std::make_unique<SimulatedParticipant>(std::move(surroundings), std::move(options));
    if (recorded_.calm || recorded_.parameters.restarts == 0 || !rng_.chance(1, 6)) return;
    ++recorded_.counts["fault: placement participant stops while it joins"];
    later(Duration::zero(), milliseconds(10), [this] { program_ ? program_->stop() : void(); });
  }

  RecordedPlacement& recorded_;
  const size_t position_;  // among the processes of the world
  bool participates_ = false;
  placement::Profile profile_;
  std::vector<env::Address> endpoints_;
  ShardDisk old_disk_;
  uint64_t power_failures_ = 0;  // that this process has obeyed
  Instant returns_;              // the earliest start of the next program
  std::optional<client::Api> api_;
  std::optional<PlacementOperator> operator_;
  std::optional<client::Session> session_;
  std::unique_ptr<PlacementProgram> program_;
};

}  // namespace

std::unique_ptr<Workload> make_placement_client(Context context, MachineId machine, int number, History& history,
                                                Rng rng) {
  return std::make_unique<PlacementClient>(context, machine, number, history, rng);
}

}  // namespace witan::sim
