// `witan placement drain`.
#include <algorithm>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "client/library/boot_clock.h"
#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/key_text.h"
#include "program/cli/terminal.h"
#include "recipes/placement/commands/actions.h"
#include "recipes/placement/commands/spec.h"
#include "recipes/placement/commands/status_text.h"
#include "recipes/placement/model.h"
#include "witan/placement.h"

namespace witan::cli {
namespace {

constexpr Duration kDrainProgressInterval = seconds(1);
constexpr Duration kDrainDiagnosisInterval = seconds(5);  // a diagnosis reads the whole placement

bool takes_replicas(const PlacementSpec& spec, const PlacementStatus::Member& member) {
  const auto has_tag = [&member](const std::string& tag) { return std::ranges::count(member.info.tags, tag) > 0; };
  return member.live && !member.leaving && member.drain == Drain::None && std::ranges::all_of(spec.tags, has_tag);
}

// The first error and the first transition among the partitions that a participant has.
struct DrainObstacles {
  DrainObstacles(const PlacementStatus& status, const std::string& id) {
    for (size_t number = 0; number < status.partitions.size(); ++number) {
      const std::vector<PlacementStatus::Replica>& replicas = status.partitions[number].replicas;
      if (std::ranges::count(replicas, id, &PlacementStatus::Replica::participant) == 0) continue;
      for (const PlacementStatus::Replica& replica : replicas) note(number, replica);
    }
  }
  void note(size_t partition, const PlacementStatus::Replica& replica) {
    if (!replica.next.empty() && transition.empty()) {
      transition = fmt::format("partition {} on {} is in the transition {} -> {}", partition, replica.participant,
                               replica.state, replica.next);
    } else if (replica.next.empty() && replica.state == placement::kErrorName && error.empty()) {
      error =
          fmt::format("partition {} on {} is in the error state ({})", partition, replica.participant, replica.error);
    }
  }

  std::string transition;
  std::string error;
};

// Describes the first replica that must become a holder before `id` can leave a strict placement; empty if none must.
std::string missing_admission(const DataStatus& data, const std::string& id) {
  if (!data.durability.strict) return {};
  for (size_t number = 0; number < data.partitions.size(); ++number) {
    const std::vector<Holder>& holders = data.partitions[number].data.holders;
    if (std::ranges::count(holders, id, &Holder::id) == 0) continue;
    for (const PlacementStatus::Replica& replica : data.placement.partitions[number].replicas) {
      if (std::ranges::count(holders, replica.participant, &Holder::id) > 0) continue;
      return fmt::format("the primary of partition {} has not admitted {} as a holder", number, replica.participant);
    }
  }
  return {};
}

// Returns why the drain of `id` does not advance, with the next step.
std::string drain_diagnosis(const Placement& placement, const std::string& name, const std::string& id) {
  const Result<DataStatus> data = placement.data_status();
  if (!data) return "the placement cannot be read: " + data.error().message;
  const PlacementStatus& status = data->placement;
  const PlacementSpec& spec = status.spec;
  if (status.controller.empty()) return "there is no controller: " + no_controller_advice(name, spec);
  const DrainObstacles obstacles(status, id);
  if (!obstacles.transition.empty()) return obstacles.transition;
  if (!obstacles.error.empty()) {
    return fmt::format("{}: after the repair, run `witan placement reset {}`", obstacles.error, name);
  }
  const int min_replicas = spec.min_replicas > 0 ? spec.min_replicas : std::max(spec.replicas - 1, 1);
  const int least = std::max(min_replicas, data->durability.min_holders);
  const auto others =
      std::ranges::count_if(status.participants, [&](const auto& member) { return takes_replicas(spec, member); });
  if (others < least) {
    const std::string flag = others < min_replicas ? "--min-replicas" : "--min-holders";
    return fmt::format(
        "too few participants: each partition must keep {}, and {} can take one; start or enable a "
        "participant{}",
        counted(static_cast<size_t>(least), "replica"), counted(static_cast<size_t>(others), "other participant"),
        others > 0 ? ", or lower " + flag : "");
  }
  if (std::string admission = missing_admission(*data, id); !admission.empty()) return admission;
  if (!status.frozen.empty()) return "the placement is frozen: " + frozen_advice(name, spec, status.frozen);
  return status.problems.empty() ? activity_text(*data) : status.problems.front();
}

// A drain, as its callbacks report it.
class DrainFollower {
 public:
  struct Seen {
    std::optional<size_t> replicas;  // none until the drain is stored
    std::optional<Result<>> outcome;
  };

  DrainFollower(const Placement& placement, const std::string& id, Drain mode)
      : watch_(placement.drain(
            id,
            {.mode = mode,
             .on_progress = [to = shared_](const DrainProgress& now) { to->set(&Seen::replicas, now.replicas); }},
            [to = shared_](const Result<>& outcome) { to->set(&Seen::outcome, outcome); })) {}

  // Returns after `limit`, or at the end of the drain. With `until_blocked`, also when replicas are known to remain.
  Seen wait(Duration limit, bool until_blocked = false) const {
    std::unique_lock lock(shared_->mutex);
    const Seen& seen = shared_->seen;
    shared_->changed.wait_for(lock, limit, [&] { return seen.outcome || (until_blocked && seen.replicas > 0U); });
    return seen;
  }

 private:
  struct Shared {
    void set(auto field, const auto& value) {
      const std::lock_guard lock(mutex);
      (seen.*field).emplace(value);
      changed.notify_one();
    }

    std::mutex mutex;
    std::condition_variable changed;
    Seen seen;
  };
  const std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
  const Watch watch_;
};

// Prints the progress of a stored drain. Returns the outcome, or nothing at `end`.
std::optional<Result<>> follow_drain(const DrainFollower& drain, const std::string& id, Instant end,
                                     const std::function<std::string()>& diagnose) {
  size_t replicas = 0;
  std::string shown;
  Instant next_diagnosis;
  for (Duration pause{};; pause = std::min(end - library::boot_now(), kDrainProgressInterval)) {
    const DrainFollower::Seen seen = drain.wait(pause);
    if (seen.outcome) return seen.outcome;
    const Instant now = library::boot_now();
    const bool advanced = replicas != *seen.replicas;
    replicas = *seen.replicas;
    // Only a drain that stands still needs a diagnosis. The last line always has one.
    const bool diagnoses = now >= end || (!advanced && now >= next_diagnosis);
    if (!advanced && !diagnoses) continue;
    std::string line = fmt::format("{} still has {}", id, counted(replicas, "replica"));
    if (diagnoses) line += "; " + diagnose();
    next_diagnosis = diagnoses ? library::boot_now() + kDrainDiagnosisInterval : now;
    if (line != shown) print_error(line);
    shown = line;
    if (now >= end) return {};
  }
}

}  // namespace

int drain_participant(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const std::string name = arguments.text("NAME");
  const std::string id = arguments.text("ID");
  const std::string task = "drain " + one_line_of(id);
  if (const Result<> found = find_server(client); !found) return fail_reading(command, task, found.error());
  const Placement placement(client, name);
  const Instant end = library::boot_now() + Wait(arguments.duration("--wait", Wait::kForever)).limit();
  const DrainFollower drain(placement, id, arguments.has("--restart") ? Drain::Restart : Drain::Evacuate);
  // Even the shortest limit waits until the drain is stored.
  const DrainFollower::Seen first = drain.wait(Wait(command.connection.options.timeout).limit(), true);
  if (!first.outcome && !first.replicas) {
    return fail_with(command, task, {Code::Timeout, "no server has confirmed the drain in time"});
  }
  const std::optional<Result<>> outcome =
      follow_drain(drain, id, end, [&] { return drain_diagnosis(placement, name, id); });
  const std::string enable = one_line_of(fmt::format("`witan placement enable {} {}`", name, id));
  if (!outcome) {
    print_error("witan: the time of --wait has passed; the drain continues until " + enable);
    return kNotObtained;
  }
  if (!*outcome) return fail_with_named(command, task, outcome->error());
  return print_now(command.json ? wire::JsonObject().bytes("id", id).field("drained", true).line()
                                : fmt::format("{} can stop. It gets no replicas until {}.\n", one_line_of(id), enable));
}

}  // namespace witan::cli
