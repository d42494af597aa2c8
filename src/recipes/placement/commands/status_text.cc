#include "recipes/placement/commands/status_text.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <numeric>
#include <set>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/printable.h"
#include "program/cli/key_text.h"
#include "program/cli/status.h"
#include "recipes/placement/commands/data_text.h"
#include "recipes/placement/commands/spec.h"
#include "recipes/placement/model.h"

namespace witan::cli {
namespace {

using PlacementRows = std::vector<std::vector<std::string>>;

// A list of up to `whole` items is complete. A longer list keeps `kept` items, so that all parts fit on two screens.
struct ListLimit {
  size_t whole;
  size_t kept;
};
constexpr ListLimit kPlacementTableLimit{64, 20};
constexpr ListLimit kPlacementNoteLimit{10, 5};

// Returns the indexes of the items to print, in ascending order. A list that is cut keeps the most urgent items.
std::vector<size_t> items_to_show(const PlacementView& view, size_t count, ListLimit limit,
                                  const std::function<int(size_t)>& urgency = nullptr) {
  std::vector<size_t> items(count);
  std::iota(items.begin(), items.end(), size_t{0});
  if (view.all || count <= limit.whole) return items;
  if (urgency) {
    std::vector<int> ranks(count);
    std::ranges::transform(items, ranks.begin(), urgency);
    std::ranges::sort(items, {}, [&ranks](size_t item) { return std::pair(-ranks[item], item); });
  }
  items.resize(limit.kept);
  std::ranges::sort(items);
  return items;
}

std::string cut_hint(size_t shown, size_t count, std::string_view what) {
  return shown == count ? "" : fmt::format("... and {} more {}; --all prints them\n", count - shown, what);
}

std::string placement_notes(const PlacementView& view, std::string_view title, const std::vector<std::string>& notes,
                            std::string_view what) {
  if (notes.empty()) return {};
  std::string out = fmt::format("\n{}:\n", title);
  const std::vector<size_t> shown = items_to_show(view, notes.size(), kPlacementNoteLimit);
  for (const size_t index : shown) out += fmt::format("  {}\n", printable(notes[index]));
  return out + cut_hint(shown.size(), notes.size(), what);
}

// ---- Partitions ---------------------------------------------------------------------------------

struct ReplicaCounts {
  ReplicaCounts(const PlacementSpec& spec, const PlacementStatus::Partition& partition)
      : lacks_primary(spec.model.states.front().bound > 0) {
    for (const PlacementStatus::Replica& replica : partition.replicas) {
      serving += replica_serves(spec.model, replica);
      moving += !replica.next.empty();
      failed += replica.state == placement::kErrorName;
      if (replica.state == spec.model.states.front().name) lacks_primary = false;
    }
    lacks_replicas = std::cmp_less(serving, spec.replicas);
  }

  size_t serving = 0;
  size_t moving = 0;
  size_t failed = 0;
  bool lacks_primary;
  bool lacks_replicas = false;
};

// The conditions of a partition, by rising need of attention.
enum class PartitionUrgency : uint8_t { None, NewEpoch, LacksReplicas, Moving, TakesNoWrites, Failed, Waiting };

PartitionUrgency partition_urgency(const DataStatus& data, size_t number) {
  const ReplicaCounts counts(data.placement.spec, data.placement.partitions[number]);
  if (!data.partitions[number].waiting.empty()) return PartitionUrgency::Waiting;
  if (counts.failed > 0) return PartitionUrgency::Failed;
  if (counts.lacks_primary || lacks_holders(data, number)) return PartitionUrgency::TakesNoWrites;
  if (counts.moving > 0) return PartitionUrgency::Moving;
  if (counts.lacks_replicas) return PartitionUrgency::LacksReplicas;
  return has_new_epoch(data.partitions[number].data) ? PartitionUrgency::NewEpoch : PartitionUrgency::None;
}

std::string partition_remark(const DataStatus& data, size_t number) {
  const PlacementSpec& spec = data.placement.spec;
  const PlacementStatus::Partition& partition = data.placement.partitions[number];
  const ReplicaCounts counts(spec, partition);
  std::vector<std::string> remarks;
  if (counts.lacks_primary) remarks.push_back("no " + spec.model.states.front().name);
  if (counts.lacks_replicas) remarks.push_back(fmt::format("{} of {} replicas", counts.serving, spec.replicas));
  for (std::string& remark : data_remarks(data, number)) remarks.push_back(std::move(remark));
  if (!partition.preference.empty()) remarks.push_back(fmt::format("prefers {}", fmt::join(partition.preference, ",")));
  return fmt::format("{}", fmt::join(remarks, "; "));
}

// The symbols of the states in the grid: a letter of the state's name, in upper case if the state has a bound.
class StateSymbols {
 public:
  explicit StateSymbols(const StateModel& model) {
    std::string taken = "_-";
    for (const StateModel::State& state : model.states) {
      const std::string choices = state.name + "abcdefghijklmnopqrstuvwxyz";
      const char letter = choices[choices.find_first_not_of(taken)];
      taken += letter;
      add(state.name, &state == &model.states.back() ? '.' : state.bound > 0 ? absl::ascii_toupper(letter) : letter);
    }
    add(std::string(placement::kErrorName), '!');
    legend_ += fmt::format(".>{} in transition\n", of(model.states[model.states.size() - 2].name));
  }

  std::string cell(const PlacementStatus::Replica& replica) const {
    return replica.next.empty() ? std::string{of(replica.state)}
                                : std::string{of(replica.state), '>', of(replica.next)};
  }
  const std::string& legend() const { return legend_; }

 private:
  void add(const std::string& state, char symbol) {
    symbols_[state] = symbol;
    legend_ += fmt::format("{} {}   ", symbol, state);
  }
  char of(const std::string& state) const { return symbols_.contains(state) ? symbols_.at(state) : '?'; }

  std::map<std::string, char> symbols_;
  std::string legend_;
};

std::string replica_state_text(const PlacementStatus::Replica& replica) {
  return replica.next.empty() ? replica.state : fmt::format("{} -> {}", replica.state, replica.next);
}

// The heads of the grid's columns: the ids, or else the numbers of the participants. None if even those are too wide.
struct GridColumns {
  GridColumns(const PlacementView& view, const PlacementStatus& status) {
    for (const bool by_number : {false, true}) {
      size_t width = std::string_view("PARTITION").size();
      for (const PlacementStatus::Member& member : status.participants) {
        heads.push_back(by_number ? fmt::format("#{}", heads.size() + 1) : member.info.id);
        width += 2 + std::max(heads.back().size(), std::string_view("r>P").size());
      }
      numbered = by_number && width <= view.width;
      if (width <= view.width) return;
      heads.clear();
    }
  }

  std::vector<std::string> heads;
  bool numbered = false;
};

std::string partition_grid(const DataStatus& data, const GridColumns& columns, const std::vector<size_t>& shown) {
  const PlacementStatus& status = data.placement;
  const StateSymbols symbols(status.spec.model);
  PlacementRows rows{{"PARTITION"}};
  rows[0].insert(rows[0].end(), columns.heads.begin(), columns.heads.end());
  for (const size_t number : shown) {
    std::vector<std::string>& row = rows.emplace_back(1 + columns.heads.size(), ".");
    row[0] = std::to_string(number);
    for (const PlacementStatus::Replica& replica : status.partitions[number].replicas) {
      const PlacementStatus::Member* member = find_participant(status, replica.participant);
      if (member != nullptr) row[1 + static_cast<size_t>(member - status.participants.data())] = symbols.cell(replica);
    }
    row.push_back(partition_remark(data, number));
  }
  return placement_table(std::move(rows)) + cut_hint(shown.size(), status.partitions.size(), "partitions") +
         symbols.legend();
}

std::string partition_list(const DataStatus& data, const std::vector<size_t>& shown) {
  const PlacementStatus& status = data.placement;
  PlacementRows rows{{"PARTITION", "REPLICAS"}};
  for (const size_t number : shown) {
    std::vector<std::string> replicas;
    for (const PlacementStatus::Replica& replica : status.partitions[number].replicas) {
      replicas.push_back(fmt::format("{} ({})", replica.participant, replica_state_text(replica)));
    }
    rows.push_back(
        {std::to_string(number), fmt::format("{}", fmt::join(replicas, ", ")), partition_remark(data, number)});
  }
  return placement_table(std::move(rows)) + cut_hint(shown.size(), status.partitions.size(), "partitions");
}

std::vector<std::string> replica_errors(const PlacementStatus& status) {
  std::vector<std::string> errors;
  for (size_t number = 0; number < status.partitions.size(); ++number) {
    for (const PlacementStatus::Replica& replica : status.partitions[number].replicas) {
      if (replica.state != placement::kErrorName) continue;
      errors.push_back(fmt::format("partition {} on {}: {}", number, replica.participant, replica.error));
    }
  }
  return errors;
}

// ---- Participants -------------------------------------------------------------------------------

// The ids of the holders that have named their storage. Such a holder has data even while it has no replica.
std::set<std::string> holders_with_data(const DataStatus& data) {
  std::set<std::string> ids;
  for (const DataStatus::Partition& partition : data.partitions) {
    for (const Holder& holder : partition.data.holders) {
      if (data.durability.strict || !holder.storage.empty()) ids.insert(holder.id);
    }
  }
  return ids;
}

std::string participant_condition(const PlacementStatus::Member& member, bool has_data) {
  std::string text = !member.live ? "absent" : member.leaving ? "leaving" : "live";
  const bool is_empty = !has_data && (!member.live || member.replicas == 0);
  if (member.drain != Drain::None) text += is_empty ? ", drained" : ", draining";
  if (member.drain == Drain::Restart) text += " for a restart";
  return member.expired ? text + ", past the delay" : text;
}

std::string participant_table(const PlacementView& view, const DataStatus& data, bool numbered) {
  const PlacementStatus& status = data.placement;
  const std::set<std::string> holders = holders_with_data(data);
  const auto condition = [&](size_t index) {
    return participant_condition(status.participants[index], holders.contains(status.participants[index].info.id));
  };
  const auto urgency = [&](size_t index) { return condition(index) != "live"; };
  const std::vector<size_t> shown = items_to_show(view, status.participants.size(), kPlacementTableLimit, urgency);
  PlacementRows rows{
      {"COLUMN", "PARTICIPANT", "STATE", "REPLICAS", "PRIMARIES", "ZONE", "WEIGHT", "CAPACITY", "TAGS", "ADDRESS"}};
  for (const size_t index : shown) {
    const PlacementStatus::Member& member = status.participants[index];
    const ParticipantInfo& info = member.info;
    rows.push_back({numbered ? fmt::format("#{}", index + 1) : "", info.id, condition(index),
                    std::to_string(member.replicas),
                    status.spec.model.states.front().bound > 0 ? std::to_string(member.primaries) : "", info.zone,
                    std::to_string(info.weight), info.capacity > 0 ? std::to_string(info.capacity) : "",
                    fmt::format("{}", fmt::join(info.tags, ",")), info.address});
  }
  // Omits the columns without values.
  for (size_t column = rows[0].size(); column-- > 0;) {
    if (std::any_of(rows.begin() + 1, rows.end(), [column](const auto& row) { return !row[column].empty(); })) continue;
    for (std::vector<std::string>& row : rows) row.erase(row.begin() + static_cast<ptrdiff_t>(column));
  }
  return placement_table(std::move(rows)) + cut_hint(shown.size(), status.participants.size(), "participants");
}

}  // namespace

std::string placement_text(const PlacementView& view, const DataStatus& data) {
  const PlacementStatus& status = data.placement;
  const std::string name = one_line_of(view.name);
  std::string out = spec_text(view.name, {status.spec, data.durability});
  out += fmt::format("controller:  {}\n", status.controller.empty()
                                              ? "none; " + no_controller_advice(view.name, status.spec)
                                              : one_line_of(status.controller));
  out += fmt::format("state:       {}\n", activity_text(data));
  if (!status.frozen.empty()) {
    out += fmt::format("frozen:      {}\n", frozen_advice(view.name, status.spec, status.frozen));
  }
  if (status.participants.empty()) {
    out +=
        fmt::format("\nThere is no participant. Start one with `witan placement join {} --id ID -- COMMAND`.\n", name);
  } else {
    const GridColumns columns(view, status);
    const auto urgency = [&](size_t number) { return static_cast<int>(partition_urgency(data, number)); };
    const std::vector<size_t> shown = items_to_show(view, status.partitions.size(), kPlacementTableLimit, urgency);
    out += fmt::format("\n{}\n{}", participant_table(view, data, columns.numbered),
                       columns.heads.empty() ? partition_list(data, shown) : partition_grid(data, columns, shown));
  }
  const std::string title = fmt::format("Errors (after the repair, run `witan placement reset {}`)", name);
  out += placement_notes(view, title, replica_errors(status), "errors");
  const std::string waiting = fmt::format(
      "Waiting for a holder (if the data is gone for good, run `witan placement set {} --accept-data-loss all`)", name);
  out += placement_notes(view, waiting, waiting_notes(data), "partitions");
  out += placement_notes(view, "New epochs", epoch_notes(data), "partitions");
  return out + placement_notes(view, "Problems", status.problems, "problems");
}

std::string partition_text(const DataStatus& data, size_t partition) {
  const PlacementStatus& status = data.placement;
  const std::string remark = one_line_of(partition_remark(data, partition));
  std::string out = fmt::format("partition {}{}{}\n", partition, remark.empty() ? "" : ": ", remark);
  PlacementRows rows{{"PARTICIPANT", "STATE", "TOKEN", "ADDRESS"}};
  for (const PlacementStatus::Replica& replica : status.partitions[partition].replicas) {
    rows.push_back({replica.participant, replica_state_text(replica),
                    replica.fencing_token != 0 ? std::to_string(replica.fencing_token) : "",
                    address_of(status, replica.participant), replica.error});
  }
  if (rows.size() > 1) out += placement_table(std::move(rows));
  return out + "\n" + partition_data_text(data.partitions[partition]);
}

std::string plan_text(const PlacementView& view, const PlacementPlan& plan) {
  const auto primaries = static_cast<size_t>(std::ranges::count(plan.moves, true, &PlacementPlan::Move::primary));
  std::string out = plan.moves.empty()
                        ? "Nothing would move.\n"
                        : fmt::format("{} and {} would change.\n", counted(plan.moves.size() - primaries, "replica"),
                                      counted(primaries, "primary", "primaries"));
  if (!plan.frozen.empty()) out += fmt::format("No data moves, because {}.\n", printable(plan.frozen));
  const std::vector<size_t> shown = items_to_show(view, plan.moves.size(), kPlacementTableLimit);
  PlacementRows rows{{"PARTITION", "WHAT", "FROM", "TO", "WHY"}};
  for (const size_t index : shown) {
    const PlacementPlan::Move& move = plan.moves[index];
    rows.push_back({std::to_string(move.partition), move.primary ? "primary" : "replica",
                    move.from.empty() ? "-" : move.from, move.to.empty() ? "-" : move.to, move.why});
  }
  if (!shown.empty())
    out += "\n" + placement_table(std::move(rows)) + cut_hint(shown.size(), plan.moves.size(), "moves");
  return out + placement_notes(view, "Problems", plan.problems, "problems");
}

// As table(), but escapes the cells, and ends no line with spaces.
std::string placement_table(PlacementRows rows) {
  for (std::vector<std::string>& row : rows) {
    while (row.back().empty()) row.pop_back();
    for (std::string& cell : row) cell = one_line_of(cell);
  }
  return table(rows);
}

std::string activity_text(const DataStatus& data) {
  const PlacementStatus& status = data.placement;
  size_t moving = 0;
  size_t failed = 0;
  size_t without_primary = 0;
  size_t incomplete = 0;
  for (const PlacementStatus::Partition& partition : status.partitions) {
    const ReplicaCounts counts(status.spec, partition);
    moving += counts.moving;
    failed += counts.failed;
    without_primary += counts.lacks_primary;
    incomplete += counts.lacks_replicas;
  }
  std::string out = status.settled ? "settled"
                    : moving > 0   ? counted(moving, "transition") + " under way"
                                   : "waiting for the controller";
  if (without_primary > 0) {
    out += fmt::format("; {} without a {}", counted(without_primary, "partition"), status.spec.model.states[0].name);
  }
  if (incomplete > 0) out += fmt::format("; {} with too few replicas", counted(incomplete, "partition"));
  if (failed > 0) out += fmt::format("; {} in the error state", counted(failed, "replica"));
  return out + data_summary(data);
}

std::string no_controller_advice(std::string_view name, const PlacementSpec& spec) {
  if (spec.own_planner) return "start a program that has the planner of this placement";
  return fmt::format("start a participant, or `witan placement controller {}`", one_line_of(name));
}

std::string frozen_advice(std::string_view name, const PlacementSpec& spec, std::string_view reason) {
  return fmt::format(
      "{}; `witan placement set {} {}", printable(reason), shell_word(std::string(name)),
      spec.maintenance ? "--maintenance off` ends the maintenance" : "--accept-loss` gives up the absent participants");
}

bool is_placement_ready(const DataStatus& data) {
  const std::string& first_state = data.placement.spec.model.states.front().name;
  for (size_t number = 0; number < data.partitions.size(); ++number) {
    const std::vector<PlacementStatus::Replica>& replicas = data.placement.partitions[number].replicas;
    const bool is_served = std::ranges::count(replicas, first_state, &PlacementStatus::Replica::state) > 0;
    if (!is_served || lacks_holders(data, number) || !data.partitions[number].waiting.empty()) return false;
  }
  return true;
}

bool replica_serves(const StateModel& model, const PlacementStatus::Replica& replica) {
  const auto resting = std::ranges::find(model.states, 0, &StateModel::State::bound);
  const auto state = std::ranges::find(model.states, replica.state, &StateModel::State::name);
  return state <= resting && state < model.states.end() - 1;
}

const PlacementStatus::Member* find_participant(const PlacementStatus& status, std::string_view id) {
  const auto id_of = [](const PlacementStatus::Member& member) -> std::string_view { return member.info.id; };
  const auto found = std::ranges::lower_bound(status.participants, id, {}, id_of);
  return found != status.participants.end() && found->info.id == id ? &*found : nullptr;
}

std::string address_of(const PlacementStatus& status, std::string_view id) {
  const PlacementStatus::Member* member = find_participant(status, id);
  return member != nullptr ? member->info.address : "";
}

}  // namespace witan::cli
