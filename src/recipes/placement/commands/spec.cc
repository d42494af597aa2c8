#include "recipes/placement/commands/spec.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/os/input_file.h"
#include "program/cli/key_text.h"
#include "recipes/placement/records.h"

namespace witan::cli {
namespace {

constexpr size_t kMaxModelFileMiB = 1;  // the largest model has 16 states and 256 transitions

struct NamedModel {
  std::string_view name;
  StateModel (*make)();
};
constexpr std::array<NamedModel, 3> kNamedModels = {{{"primary-replica", StateModel::primary_replica},
                                                     {"leader-standby", StateModel::leader_standby},
                                                     {"online-offline", StateModel::online_offline}}};

// The help of each flag ends with its default in parentheses. The library checks the limits that are missing here.
std::vector<Parameter> spec_flags() {
  using enum Parameter::Kind;
  return {{"--partitions", Number, "the number of partitions, which cannot change", "N", false, 1,
           placement::kMaxPartitions},
          {"--replicas", Number, "replicas of each partition, with the primary (default 1)", "R", false, 1,
           placement::kMaxReplicas},
          {"--model", Choice, "the states of a replica, which cannot change (default primary-replica)",
           "primary-replica|leader-standby|online-offline"},
          {"--model-file", Name, "a file with a state model in JSON, in place of --model", "FILE"},
          {"--strict", Switch, "only a replica with all acknowledged writes becomes the primary; cannot change"},
          {"--min-holders", Number, "in a strict placement, the fewest replicas with an acknowledged write (default 1)",
           "N", false, 1, placement::kMaxReplicas},
          {"--tag", Texts, "a tag that participants must have; may be repeated; '' for none", "TAG"},
          {"--min-replicas", Number, "replicas that a drain leaves to a partition; 0: R - 1, at least 1 (default 0)",
           "N", false, 0, placement::kMaxReplicas},
          {"--delay", Duration, "time for which the replicas of an absent participant wait (default 30s)", "DURATION"},
          {"--throttle", Number, "transitions that run at once on a participant (default 10)", "N", false, 1},
          {"--total-throttle", Number, "transitions that run at once in all (default 1000)", "N", false, 1},
          {"--transition-timeout", Duration, "longest time of a transition (default 5m)", "DURATION", false, 1},
          {"--max-absent", Number, "no data moves while a larger share of the participants is absent (default 50)",
           "PERCENT", false, 0, 100},
          {"--maintenance", Choice, "on: no data moves, but primaries do (default off)", "on|off"},
          {"--own-planner", Choice, "on: the planner of a C++ program places the replicas (default off)", "on|off"}};
}

Result<StateModel> read_model_file(const std::string& path) {
  const std::string bytes = TRY(os::read_whole_file(path, kMaxModelFileMiB));
  const std::string text = TRY(os::normalize_text(bytes));
  if (text.empty()) return fail(Code::Invalid, "the file is empty");
  const wire::JsonDocument document(text, wire::JsonDocument::UnknownFields::Refuse);
  StateModel model;
  for (const wire::Json& state : document.root()["states"].items()) {
    // A bound of null would read as no bound, and allow several primaries.
    for (const auto& [field, value] : state.fields()) {
      if (!value) return fail(Code::Invalid, fmt::format("\"{}\" of state {} is null", field, model.states.size() + 1));
    }
    model.states.push_back({state["name"].text(), state["bound"].number<uint16_t>()});
  }
  for (const wire::Json& transition : document.root()["transitions"].items()) {
    model.transitions.emplace_back(transition["from"].text(), transition["to"].text());
  }
  TRY(document.check());
  return model;
}

// The name of a built-in model, or the states of another one.
std::string model_text(const StateModel& model) {
  for (const NamedModel& each : kNamedModels) {
    if (each.make() == model) return fmt::format("model {}", each.name);
  }
  std::vector<std::string> states;
  states.reserve(model.states.size());
  for (const StateModel::State& state : model.states) {
    states.push_back(state.bound == 0 ? state.name : fmt::format("{} ({})", state.name, state.bound));
  }
  return fmt::format("states {}", fmt::join(states, ", "));
}

}  // namespace

std::vector<Parameter> with_spec_flags(std::vector<Parameter> own, bool creates) {
  for (Parameter flag : spec_flags()) {
    if (!creates) flag.help = flag.help.substr(0, flag.help.find(" (default"));
    flag.required = creates && flag.name == "--partitions";
    own.push_back(flag);
  }
  return own;
}

Result<SpecFlags> SpecFlags::read(const Arguments& arguments) {
  SpecFlags flags(arguments);
  for (const NamedModel& each : kNamedModels) {
    if (each.name == arguments.text("--model")) flags.model_ = each.make();
  }
  if (!arguments.has("--model-file")) return flags;
  if (flags.model_) return fail(Code::Invalid, "--model and --model-file exclude each other: remove one of them");
  const std::string path = arguments.text("--model-file");
  Result<StateModel> model = read_model_file(path);
  if (!model) {
    return fail(Code::Invalid, fmt::format("--model-file {}: {}; `witan placement create --help` has an example", path,
                                           model.error().message));
  }
  flags.model_ = *std::move(model);
  return flags;
}

bool SpecFlags::empty() const {
  return std::ranges::none_of(spec_flags(), [this](const Parameter& flag) { return arguments_->has(flag.name); });
}

PlacementSettings SpecFlags::applied_to(PlacementSettings settings) const {
  PlacementSpec& spec = settings.spec;
  const Arguments& in = *arguments_;
  const auto number = [&in](std::string_view flag, int& field) { field = static_cast<int>(in.number(flag, field)); };
  number("--partitions", spec.partitions);
  number("--replicas", spec.replicas);
  number("--min-replicas", spec.min_replicas);
  number("--throttle", spec.throttle);
  number("--total-throttle", spec.total_throttle);
  number("--max-absent", spec.max_absent_percent);
  // Durations are rounded as they are stored, so that `create` finds its own settings equal.
  const auto duration = [&in](std::string_view flag, Duration& field) {
    field = std::chrono::ceil<std::chrono::milliseconds>(in.duration(flag, field));
  };
  duration("--delay", spec.delay);
  duration("--transition-timeout", spec.transition_timeout);
  if (in.has("--maintenance")) spec.maintenance = in.text("--maintenance") == "on";
  if (in.has("--own-planner")) spec.own_planner = in.text("--own-planner") == "on";
  if (in.has("--tag")) spec.tags = in.all("--tag");
  std::erase(spec.tags, "");
  if (model_) spec.model = *model_;
  if (in.has("--strict")) settings.durability.strict = true;
  number("--min-holders", settings.durability.min_holders);
  return settings;
}

Result<> SpecFlags::check_change(const PlacementSettings& stored) const {
  if (!stored.durability.strict && (arguments_->has("--strict") || arguments_->has("--min-holders"))) {
    return fail(Code::Invalid, "the placement is not strict, which cannot change: create another one with --strict");
  }
  const PlacementSpec changed = applied_to(stored).spec;
  if (changed.partitions == stored.spec.partitions && changed.model == stored.spec.model) return {};
  return fail(
      Code::Invalid,
      fmt::format("the partitions and the model cannot change ({}, {}): create a placement with another name, "
                  "or delete this one first",
                  counted(static_cast<size_t>(stored.spec.partitions), "partition"), model_text(stored.spec.model)));
}

std::string spec_text(std::string_view name, const PlacementSettings& settings) {
  const auto& [spec, durability] = settings;
  std::string out = fmt::format("{}: {} with {} each, {}", one_line_of(name),
                                counted(static_cast<size_t>(spec.partitions), "partition"),
                                counted(static_cast<size_t>(spec.replicas), "replica"), model_text(spec.model));
  if (durability.strict) out += fmt::format(", strict, min holders {}", durability.min_holders);
  out += fmt::format("\nsettings:    delay {}, throttle {} ({} in all), transition timeout {}, max absent {}%",
                     wire::duration_text(spec.delay), spec.throttle, spec.total_throttle,
                     wire::duration_text(spec.transition_timeout), spec.max_absent_percent);
  if (spec.min_replicas > 0) out += fmt::format(", min replicas {}", spec.min_replicas);
  for (const std::string& tag : spec.tags) out += ", tag " + one_line_of(tag);
  return out + (spec.maintenance ? ", maintenance" : "") + (spec.own_planner ? ", own planner" : "") + "\n";
}

wire::JsonWriter open_placement_json(std::string_view name, const PlacementSettings& settings) {
  const auto& [spec, durability] = settings;
  wire::JsonWriter out;
  out.open('{').field("name", name).key("spec").open('{');
  out.field("partitions", spec.partitions).field("replicas", spec.replicas).key("model").open('{');
  out.key("states").open('[');
  for (const StateModel::State& state : spec.model.states) {
    out.open('{').field("name", state.name).optional("bound", state.bound).close('}');
  }
  out.close(']').key("transitions").open('[');
  for (const auto& [from, to] : spec.model.transitions) out.open('{').field("from", from).field("to", to).close('}');
  out.close(']').close('}').field("tags", spec.tags).field("min_replicas", spec.min_replicas);
  out.field("delay_ms", spec.delay / milliseconds(1));
  out.field("throttle", spec.throttle).field("total_throttle", spec.total_throttle);
  out.field("transition_timeout_ms", spec.transition_timeout / milliseconds(1));
  out.field("max_absent_percent", spec.max_absent_percent).field("maintenance", spec.maintenance);
  out.field("own_planner", spec.own_planner);
  if (durability.strict) out.field("strict", true).field("min_holders", durability.min_holders);
  out.close('}');
  return out;
}

}  // namespace witan::cli
