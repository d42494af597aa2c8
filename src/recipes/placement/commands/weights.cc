// `witan placement weights`.
#include <algorithm>
#include <string>
#include <vector>

#include <absl/strings/numbers.h>
#include <fmt/format.h>

#include "foundation/os/input_file.h"
#include "program/cli/actions.h"
#include "program/cli/key_text.h"
#include "recipes/placement/commands/actions.h"
#include "recipes/placement/commands/status_json.h"
#include "recipes/placement/commands/status_text.h"
#include "recipes/placement/extension_fields.h"
#include "recipes/placement/number_texts.h"
#include "witan/placement_weights.h"

namespace witan::cli {
namespace {

constexpr size_t kMaxWeightsFileMiB = 64;  // 100,000 partitions with eight long names and numbers take 42 MiB

constexpr std::string_view kPlacementWeightsHelp = R"(Examples:
  witan placement weights /placement/db --dimension disk=100/50000 --dimension cpu=1/640
      places by weight: by default a replica takes 100 of a participant's 50000 in disk; see `join --capacities`
  witan placement weights /placement/db --set 7:disk=9000,cpu=40 --dry-run
      prints the moves that these weights of partition 7 would cause; --set 7: returns to the defaults
  witan placement weights /placement/db --file weights.json
      sets the weights of the partitions in the file: {"7": {"disk": 9000, "cpu": 40}, "8": {"disk": 20}}
  witan placement weights /placement/db
      prints the dimensions and the utilisation of each participant; --json adds the weights
Weights that do not fit are stored and named, and stop no replica.
)";

Result<std::map<int, DimensionAmounts>> read_weights_file(const std::string& path) {
  const std::string bytes = TRY(os::read_whole_file(path, kMaxWeightsFileMiB));
  const std::string text = TRY(os::normalize_text(bytes));
  return placement::parse_weights_json(text);
}

// Checks only the syntax, because the library checks the limits. The file goes first, so that --set overrides it.
Result<WeightChange> weight_change_of(const Arguments& arguments) {
  const auto wrong = [](std::string_view flag, std::string_view value, const std::string& why) {
    return fail(Code::Invalid, fmt::format("{} {}: {}", flag, value, why));
  };
  WeightChange change;
  if (arguments.has("--off") && arguments.has("--dimension")) {
    return fail(Code::Invalid, "--off and --dimension exclude each other: remove one of them");
  }
  if (arguments.has("--off") || arguments.has("--dimension")) change.dimensions.emplace();
  for (const std::string& text : arguments.all("--dimension")) {
    const Result<placement::Dimension> dimension = placement::parse_dimension(text);
    if (!dimension) return wrong("--dimension", text, dimension.error().message);
    change.dimensions->push_back({dimension->name, dimension->weight, dimension->capacity});
  }
  if (arguments.has("--tolerance")) change.tolerance_percent = static_cast<int>(arguments.number("--tolerance", 0));
  if (arguments.has("--file")) {
    auto weights = read_weights_file(arguments.text("--file"));
    if (!weights) return wrong("--file", arguments.text("--file"), weights.error().message);
    change.weights = *std::move(weights);
  }
  for (const std::string& text : arguments.all("--set")) {
    const size_t colon = text.find(':');
    int partition = 0;
    const bool is_number = absl::SimpleAtoi(text.substr(0, colon), &partition);
    if (!is_number || colon == std::string::npos)
      return wrong("--set", text, "expected PARTITION:NAME=N, such as 7:cpu=3");
    const Result<DimensionAmounts> weights = placement::parse_amounts(std::string_view(text).substr(colon + 1));
    if (!weights) return wrong("--set", text, weights.error().message);
    change.weights[partition] = *weights;
  }
  return change;
}

void write_loads(wire::JsonWriter& out, std::string_view name, const std::vector<ParticipantLoad>& loads) {
  out.key(name).open('[');
  for (const ParticipantLoad& each : loads) {
    out.open('{').field("id", each.id).key("utilisation").raw(fmt::format("{}", each.utilisation));
    placement::write_amounts(out, "used", each.used);
    placement::write_amounts(out, "capacities", each.capacities);
    out.close('}');
  }
  out.close(']');
}

std::string weight_plan_json(const WeightPlan& plan) {
  wire::JsonWriter out = open_plan_json(plan.plan);
  write_loads(out, "before", plan.before);
  write_loads(out, "after", plan.after);
  return out.close('}').take() + "\n";
}

std::string weight_plan_text(const PlacementView& view, const WeightPlan& plan) {
  if (plan.after.empty() || plan.after.front().used.empty()) return plan_text(view, plan.plan);
  const auto highest = [](const auto& loads) {
    return std::ranges::max(loads, {}, &ParticipantLoad::utilisation).utilisation * 100;
  };
  return fmt::format("The highest utilisation is {:.1f}% before the moves, and {:.1f}% after them.\n{}",
                     highest(plan.before), highest(plan.after), plan_text(view, plan.plan));
}

std::string weight_status_json(const WeightStatus& status) {
  wire::JsonWriter out;
  out.open('{').key("dimensions").open('[');
  for (const Dimension& each : status.dimensions) {
    out.open('{').field("name", each.name).field("weight", each.weight).field("capacity", each.capacity).close('}');
  }
  out.close(']').field("tolerance_percent", status.tolerance_percent).field("problems", status.problems);
  write_loads(out, "participants", status.participants);
  out.key("weights").open('{');
  for (const auto& [partition, weights] : status.weights)
    placement::write_amounts(out, std::to_string(partition), weights);
  return out.close('}').close('}').take() + "\n";
}

std::string weight_status_text(const WeightStatus& status) {
  if (status.dimensions.empty()) return "There are no dimensions, so the planner evens the numbers of replicas.\n";
  std::string out;
  std::vector<std::vector<std::string>> rows{{"PARTICIPANT", "UTILISATION"}};
  for (const Dimension& each : status.dimensions) {
    out +=
        fmt::format("dimension:   {}, by default weight {} and capacity {}\n", each.name, each.weight, each.capacity);
    rows.front().push_back(each.name);
  }
  out += fmt::format("own weights: {}\ntolerance:   {}%\n", counted(status.weights.size(), "partition"),
                     status.tolerance_percent);
  for (const std::string& problem : status.problems) out += fmt::format("problem:     {}\n", one_line_of(problem));
  for (const ParticipantLoad& load : status.participants) {
    rows.push_back({load.id, fmt::format("{:.1f}%", load.utilisation * 100)});
    for (const Dimension& each : status.dimensions) {
      rows.back().push_back(fmt::format("{}/{}", load.used.at(each.name), load.capacities.at(each.name)));
    }
  }
  return status.participants.empty() ? out : out + "\n" + placement_table(std::move(rows));
}

int run_placement_weights(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const Result<WeightChange> change = weight_change_of(arguments);
  if (!change) return fail_usage(change.error().message);
  const std::string name = arguments.text("NAME");
  const PlacementWeights weights(Placement(client, name));
  if (arguments.has("--dry-run")) {
    const Result<WeightPlan> plan = weights.plan(*change);
    if (!plan) return fail_reading_named(command, "plan " + one_line_of(name), plan.error());
    const PlacementView view{.name = name, .all = arguments.has("--all")};
    return print_now(command.json ? weight_plan_json(*plan) : weight_plan_text(view, *plan));
  }
  if (change->dimensions || change->tolerance_percent || !change->weights.empty()) {
    const Result<> applied = weights.apply(*change);
    if (!applied) return fail_with_named(command, "change " + one_line_of(name), applied.error());
  }
  const Result<WeightStatus> status = weights.status();
  if (!status) return fail_reading_named(command, "show " + one_line_of(name), status.error());
  return print_now(command.json ? weight_status_json(*status) : weight_status_text(*status));
}

}  // namespace

Subcommand placement_weights_command() {
  using enum Parameter::Kind;
  return {.name = "weights",
          .summary = "Place partitions by their weights, or print the utilisation.",
          .help = kPlacementWeightsHelp,
          .parameters = {{"NAME", Name, "the placement", {}, true},
                         {"--dimension", Texts, "with its defaults; may be repeated; replaces all dimensions",
                          "NAME=WEIGHT/CAPACITY"},
                         {"--off", Switch, "remove all dimensions"},
                         {"--set", Texts, "all weights of a partition; may be repeated", "PARTITION:NAME=N,NAME=N"},
                         {"--file", Name, "a file of JSON with the weights of partitions", "FILE"},
                         {"--tolerance", Number, "the least gain for which replicas move (at first 5)", "PERCENT",
                          false, 1, 100},
                         {"--dry-run", Switch, "print the moves, and change nothing"},
                         {"--all", Switch, "do not cut the list of moves"}},
          .run = run_placement_weights,
          .exit_codes = {kNoSuchPlacement},
          .rules = {{"--all", Subcommand::Rule::IdleWithout, "--dry-run"}}};
}

}  // namespace witan::cli
