// `witan placement create`, `ensure`, `set`, `delete`, `enable` and `reset`.
#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <optional>
#include <string>
#include <vector>

#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "client/connection/error_kind.h"
#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/key_text.h"
#include "recipes/placement/commands/actions.h"
#include "recipes/placement/commands/data_text.h"
#include "recipes/placement/commands/spec.h"
#include "recipes/placement/commands/status_text.h"
#include "recipes/placement/records.h"
#include "witan/placement.h"

namespace witan::cli {
namespace {

struct PreferFlag {
  int partition = 0;
  std::vector<std::string> ids;
};

Result<std::vector<PreferFlag>> read_prefer_flags(const Arguments& arguments) {
  std::vector<PreferFlag> flags;
  for (const std::string& text : arguments.all("--prefer")) {
    PreferFlag& flag = flags.emplace_back();
    const size_t equals = text.find('=');
    if (equals == std::string::npos || !absl::SimpleAtoi(text.substr(0, equals), &flag.partition) ||
        flag.partition < 0) {
      return fail(Code::Invalid, fmt::format("--prefer {}: expected PARTITION=ID,ID, such as 3=db1,db2", text));
    }
    if (equals + 1 < text.size()) flag.ids = absl::StrSplit(text.substr(equals + 1), ',');
    if (const Result<> valid = placement::check(placement::IdList{flag.ids}); !valid) {
      return fail(Code::Invalid, fmt::format("--prefer {}: {}", text, valid.error().message));
    }
  }
  return flags;
}

// The losses that an operator accepts.
struct LossFlags {
  bool participants = false;     // --accept-loss
  bool data = false;             // --accept-data-loss
  std::optional<int> partition;  // of `data`; none: all partitions that wait
};

Result<LossFlags> read_loss_flags(const Arguments& arguments) {
  LossFlags flags{.participants = arguments.has("--accept-loss"), .data = arguments.has("--accept-data-loss")};
  const std::string text = arguments.text("--accept-data-loss");
  if (!flags.data || text == "all") return flags;
  int partition = 0;
  const bool is_number = absl::SimpleAtoi(text, &partition);
  if (!is_number || partition < 0) {
    return fail(Code::Invalid, fmt::format("--accept-data-loss {}: expected the number of a partition, or all", text));
  }
  flags.partition = partition;
  return flags;
}

// Names the flag for a refusal that the library's `force` overrides.
Result<> with_force_advice(Result<> result, bool force) {
  if (result || force || result.error().code != Code::Refused) return result;
  if (client::error_kind(result.error()) != client::ErrorKind::PermissionDenied)
    result.error().message += "; --force overrides this check";
  return result;
}

// Checks all flags of `set`. Then makes the changes one by one, and stops at the first error.
class PlacementSetter {
 public:
  PlacementSetter(const Client& client, const Arguments& arguments)
      : name_(arguments.text("NAME")), placement_(client, name_), force_(arguments.has("--force")) {}

  // Changes nothing if a flag does not fit the stored placement.
  Result<> run(const SpecFlags& flags, const std::vector<PreferFlag>& preferences, const LossFlags& losses) {
    settings_ = TRY(placement_.settings());
    TRY(flags.check_change(settings_));
    const int partitions = settings_.spec.partitions;
    for (const PreferFlag& each : preferences) {
      if (each.partition < partitions) continue;
      return fail(Code::Invalid,
                  fmt::format("--prefer {}: the partitions are 0 to {}", each.partition, partitions - 1));
    }
    // A single change checks itself.
    const size_t changes =
        preferences.size() + (flags.empty() ? 0 : 1) + (losses.participants ? 1 : 0) + (losses.data ? 1 : 0);
    if (changes > 1) {
      const DataStatus status = TRY(placement_.data_status());
      if (!force_) TRY(with_force_advice(check_preferred_ids(status.placement, preferences), force_));
      if (losses.data) TRY(check_data_loss(status, losses.partition));
    }
    if (!flags.empty()) {
      const auto change = [&](PlacementSettings& settings) {
        settings = flags.applied_to(settings);
        settings_ = settings;
      };
      TRY(with_force_advice(placement_.update(change, force_), force_));
      done_ += spec_text(name_, settings_);
    }
    for (const PreferFlag& each : preferences) TRY(prefer(each));
    if (losses.participants) TRY(give_up_participants());
    if (losses.data) TRY(give_up_holders(losses.partition));
    if (settings_.durability.strict && (losses.participants || losses.data)) name_remaining_obstacles();
    return {};
  }

  // The changes that are stored, in complete lines.
  const std::string& done() const { return done_; }
  std::string json() const {
    wire::JsonWriter out = open_placement_json(name_, settings_);
    out.field("given_up", given_up_);
    if (lost_partitions_) out.key("lost_partitions").raw(fmt::format("[{}]", fmt::join(*lost_partitions_, ",")));
    return out.close('}').take() + "\n";
  }

 private:
  Result<> check_preferred_ids(const PlacementStatus& status, const std::vector<PreferFlag>& preferences) const {
    const auto is_known = [&](const std::string& id) {
      return std::ranges::any_of(status.participants, [&](const auto& each) { return each.info.id == id; });
    };
    for (const PreferFlag& each : preferences) {
      const auto unknown = std::ranges::find_if_not(each.ids, is_known);
      if (unknown == each.ids.end()) continue;
      return fail(Code::Refused, "nothing was changed, because " +
                                     placement::no_such_participant(placement::Keys(name_), *unknown).message);
    }
    return {};
  }

  static Result<> check_data_loss(const DataStatus& status, std::optional<int> partition) {
    if (!partition) return {};
    const auto number = static_cast<size_t>(*partition);
    if (number < status.partitions.size() && !status.partitions[number].waiting.empty()) return {};
    return fail(Code::Refused,
                fmt::format("nothing was changed, because partition {} does not wait for a holder", number));
  }

  // Carries out --accept-loss.
  Result<> give_up_participants() {
    given_up_ = TRY(placement_.accept_loss());
    if (given_up_.empty()) {
      done_ += "No participant is absent.\n";
    } else {
      done_ += fmt::format("Gave up {}.\n", one_line_of(fmt::format("{}", fmt::join(given_up_, ", "))));
    }
    return {};
  }

  // Carries out --accept-data-loss.
  Result<> give_up_holders(std::optional<int> partition) {
    lost_partitions_ = TRY(placement_.accept_data_loss(partition));
    if (lost_partitions_->empty()) {
      done_ += "No partition waits for a holder.\n";
    } else {
      done_ += fmt::format("Gave up the holders of {}: {}. Acknowledged writes may be lost.\n",
                           counted(lost_partitions_->size(), "partition"), fmt::join(*lost_partitions_, ", "));
    }
    return {};
  }

  // A placement can need both kinds of acceptance. The changes are stored, so a failed read is no error.
  void name_remaining_obstacles() {
    const Result<DataStatus> status = placement_.data_status();
    if (!status) return;
    const std::string& frozen = status->placement.frozen;
    if (!frozen.empty()) done_ += fmt::format("Still frozen: {}.\n", frozen_advice(name_, settings_.spec, frozen));
    const size_t waiting = waiting_notes(*status).size();
    if (waiting > 0) {
      done_ +=
          fmt::format("Still waiting for a holder, or for --accept-data-loss: {}.\n", counted(waiting, "partition"));
    }
  }

  // Carries out one --prefer.
  Result<> prefer(const PreferFlag& flag) {
    TRY(with_force_advice(placement_.prefer(flag.partition, flag.ids, force_), force_));
    const std::string ids = one_line_of(fmt::format("{}", fmt::join(flag.ids, ", ")));
    done_ += fmt::format("Partition {} {}.\n", flag.partition, ids.empty() ? "has no preference" : "prefers " + ids);
    return {};
  }

  const std::string name_;
  const Placement placement_;
  const bool force_;
  PlacementSettings settings_;
  std::vector<std::string> given_up_;
  std::optional<std::vector<int>> lost_partitions_;  // only after --accept-data-loss
  std::string done_;
};

// The treatment of an existing placement whose settings an operator has changed.
enum class OtherSettings : uint8_t { Refuse, Keep };

// Creates the placement unless it exists, and prints the stored settings.
int define_placement(const Client& client, const ClientCommand& command, const Arguments& arguments,
                     OtherSettings other_settings) {
  const Result<SpecFlags> flags = SpecFlags::read(arguments);
  if (!flags) return fail_usage(flags.error().message);
  const std::string name = arguments.text("NAME");
  const PlacementSettings wanted = flags->applied_to({});
  Result<PlacementSettings> stored = Placement(client, name).ensure(wanted.spec, wanted.durability);
  if (stored && other_settings == OtherSettings::Refuse && *stored != wanted) {
    stored = fail(Code::Exists, "the placement exists with other settings, which `witan placement ensure` would keep");
  }
  if (!stored && stored.error().code == Code::Exists) {
    stored.error().message += "; `witan placement show` prints the settings";
    if (other_settings == OtherSettings::Refuse) stored.error().message += ", and `set` changes them";
  }
  if (!stored) return fail_with_named(command, "create " + one_line_of(name), stored.error());
  return print_now(command.json ? open_placement_json(name, *stored).close('}').take() + "\n"
                                : spec_text(name, *stored));
}

}  // namespace

int create_placement(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  return define_placement(client, command, arguments, OtherSettings::Refuse);
}

int ensure_placement(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  return define_placement(client, command, arguments, OtherSettings::Keep);
}

int set_placement(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const Result<SpecFlags> flags = SpecFlags::read(arguments);
  if (!flags) return fail_usage(flags.error().message);
  const Result<std::vector<PreferFlag>> preferences = read_prefer_flags(arguments);
  if (!preferences) return fail_usage(preferences.error().message);
  const Result<LossFlags> losses = read_loss_flags(arguments);
  if (!losses) return fail_usage(losses.error().message);
  if (flags->empty() && preferences->empty() && !losses->participants && !losses->data) {
    return fail_usage("set needs a flag, such as --replicas 3; see witan placement set --help");
  }
  PlacementSetter setter(client, arguments);
  const Result<> changed = setter.run(*flags, *preferences, *losses);
  if (changed) return print_now(command.json ? setter.json() : setter.done());
  if (!setter.done().empty())
    std::fprintf(stderr, "These earlier changes of the command are stored:\n%s", setter.done().c_str());
  return fail_with_named(command, "change " + one_line_of(arguments.text("NAME")), changed.error());
}

int delete_placement(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const std::string name = arguments.text("NAME");
  const bool force = arguments.has("--force");
  const Result<> removed = with_force_advice(Placement(client, name).remove(force), force);
  if (!removed) return fail_with_named(command, "delete " + one_line_of(name), removed.error());
  return print_now(command.json ? wire::JsonObject().bytes("name", name).line()
                                : fmt::format("Deleted {}.\n", one_line_of(name)));
}

int enable_participant(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const std::string id = arguments.text("ID");
  const Result<> enabled = Placement(client, arguments.text("NAME")).enable(id);
  if (!enabled) return fail_with_named(command, "enable " + one_line_of(id), enabled.error());
  return print_now(command.json ? wire::JsonObject().bytes("id", id).line()
                                : fmt::format("{} is enabled.\n", one_line_of(id)));
}

int reset_replicas(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  std::optional<int> partition;
  if (arguments.has("--partition")) partition = static_cast<int>(arguments.number("--partition", 0));
  const Result<size_t> count = Placement(client, arguments.text("NAME")).reset(arguments.text("ID"), partition);
  if (!count) return fail_with_named(command, "reset the replicas", count.error());
  return print_now(command.json ? wire::JsonObject().field("reset", *count).line()
                                : fmt::format("Reset {} in the error state.\n", counted(*count, "replica")));
}

}  // namespace witan::cli
