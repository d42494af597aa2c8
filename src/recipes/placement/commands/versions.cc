// `witan placement versions`.
#include <optional>
#include <string>
#include <vector>

#include <absl/strings/numbers.h>
#include <fmt/format.h>

#include "program/cli/actions.h"
#include "program/cli/key_text.h"
#include "recipes/placement/commands/actions.h"
#include "recipes/placement/commands/status_text.h"
#include "recipes/placement/extension_fields.h"
#include "witan/data_versions.h"

namespace witan::cli {
namespace {

constexpr std::string_view kPlacementVersionsHelp = R"(Examples:
  witan placement versions /placement/db --compare off
      a strict placement compares versions when all participants have `join --version-command`; this ends that
  witan placement versions /placement/db --compare on --holder-timeout 10m
      after all holders of a partition were down, skips those that have not returned in this time
  witan placement versions /placement/db
      prints the settings and the skipped holders
  witan placement versions /placement/db --give-up db3
      forgets the skipped holder db3, whose disk is gone for good
  witan placement versions /placement/db --keep 7=db2
      continues the stopped partition 7 from the newer data of db2; the writes since db2 was skipped are lost
`witan placement set --accept-data-loss 7` makes the opposite choice, and gives up the data of db2.
)";

placement::Version stored_version(const DataVersion& version) { return {version.token, version.sequence}; }

std::string versions_json(const VersionStatus& status) {
  wire::JsonWriter out;
  out.open('{').field("enabled", status.enabled).field("timeout_ms", status.timeout / milliseconds(1));
  out.field("timeouts", status.timeouts).key("skipped").open('[');
  for (const SkippedHolder& each : status.skipped) {
    out.open('{').field("partition", each.partition).field("id", each.id).field("storage", each.storage);
    write_version(out, "base", stored_version(each.base));
    if (each.newer) write_version(out, "newer", stored_version(*each.newer));
    out.close('}');
  }
  return out.close(']').close('}').take() + "\n";
}

std::string versions_text(const VersionStatus& status) {
  if (!status.enabled) return "Versions are not compared.\n";
  const bool has_timeout = status.timeout != Duration::zero();
  std::string out = fmt::format("Versions are compared. After all holders were down, a partition waits for them {}.\n",
                                has_timeout ? "for " + wire::duration_text(status.timeout) : "without a limit");
  if (status.timeouts > 0) {
    out += fmt::format("The timeout was used for {}.\n", counted(static_cast<size_t>(status.timeouts), "promotion"));
  }
  if (status.skipped.empty()) return out;
  std::vector<std::vector<std::string>> rows{{"PARTITION", "WENT ON FROM", "SKIPPED HOLDER", "ITS VERSION"}};
  for (const SkippedHolder& each : status.skipped) {
    rows.push_back(
        {std::to_string(each.partition), version_text(stored_version(each.base)), each.id,
         each.newer ? version_text(stored_version(*each.newer)) + ", so the partition has stopped" : "unknown"});
  }
  return out + "\n" + placement_table(std::move(rows));
}

// Makes at most one change, so that an error cannot hide another change that has succeeded. Then prints the status.
int run_placement_versions(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const std::string compare = arguments.text("--compare");
  std::optional<Duration> timeout;
  if (arguments.has("--holder-timeout")) timeout = arguments.duration("--holder-timeout", {});
  if (timeout && compare != "on") return fail_usage("--holder-timeout needs --compare on");
  const std::string name = arguments.text("NAME");
  const DataVersions versions(Placement(client, name));
  Result<> changed;
  std::string done;
  if (arguments.has("--give-up")) {
    const Result<int> count = versions.give_up(arguments.text("--give-up"));
    if (!count) changed = count.error();
    done = fmt::format("Gave up the holder in {}.\n", counted(static_cast<size_t>(count.value_or(0)), "partition"));
  } else if (arguments.has("--keep")) {
    const std::string keep = arguments.text("--keep");
    const size_t equals = keep.find('=');
    int partition = 0;
    const bool is_number = absl::SimpleAtoi(keep.substr(0, equals), &partition);
    if (!is_number || equals == std::string::npos) return fail_usage("--keep: expected PARTITION=ID, such as 7=db2");
    changed = versions.keep_data_of(partition, keep.substr(equals + 1));
    done = fmt::format("Partition {} continues from that holder. The writes without it are lost.\n", partition);
  } else if (!compare.empty()) {
    changed = compare == "on" ? versions.enable(timeout) : versions.disable();
  }
  if (!changed) return fail_with_named(command, "change " + one_line_of(name), changed.error());
  const Result<VersionStatus> status = versions.status();
  if (!status) return fail_reading_named(command, "show " + one_line_of(name), status.error());
  return print_now(command.json ? versions_json(*status) : done + versions_text(*status));
}

}  // namespace

Subcommand placement_versions_command() {
  using enum Parameter::Kind;
  return {.name = "versions",
          .summary = "Compare the data of the holders before each promotion.",
          .help = kPlacementVersionsHelp,
          .parameters = {{"NAME", Name, "the placement, which must be strict", {}, true},
                         {"--compare", Choice, "switch the comparison on or off", "on|off"},
                         {"--holder-timeout", Duration, "longest wait for all holders; 0s: no limit", "DURATION"},
                         {"--give-up", Name, "forget this skipped holder; writes that only it has are lost", "ID"},
                         {"--keep", Name, "continue a stopped partition from the data of this holder", "PARTITION=ID"}},
          .run = run_placement_versions,
          .exit_codes = {kNoSuchPlacement},
          .rules = {{"--compare --keep --give-up", Subcommand::Rule::AtMostOne, "",
                     "--compare, --keep and --give-up exclude each other: use a command for each"}}};
}

}  // namespace witan::cli
