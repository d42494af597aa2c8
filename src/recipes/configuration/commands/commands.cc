// The table of `witan config`.
#include "recipes/configuration/commands/commands.h"

#include <vector>

#include "program/cli/keep_trying.h"
#include "recipes/configuration/format.h"

namespace witan::cli {
namespace {

constexpr ExitMeaning kFollowerIsBehind{"3", "a follower does not use the active version"};
constexpr ExitMeaning kNoSuchVersion{"4", "the configuration or the version does not exist"};

constexpr Parameter kConfigName{.name = "NAME",
                                .kind = Parameter::Kind::Name,
                                .help = "the configuration, such as /config/limits",
                                .required = true};

Parameter config_version_parameter(std::string_view help) {
  return {
      .name = "VERSION", .kind = Parameter::Kind::Number, .help = help, .least = 1, .most = configuration::kMaxNumber};
}

Parameter config_duration_flag(std::string_view name, std::string_view help, int64_t least_ms) {
  return {.name = name, .kind = Parameter::Kind::Duration, .help = help, .value = "DURATION", .least = least_ms};
}

std::vector<Parameter> config_push_parameters(const Parameter& source) {
  return {kConfigName,
          source,
          {.name = "--note", .help = "a note for the history", .value = "TEXT"},
          {.name = "--canary",
           .kind = Parameter::Kind::Number,
           .help = "try the version on this share of the followers first",
           .value = "PERCENT",
           .least = 1,
           .most = 100},
          config_duration_flag("--canary-time", "how long the canaries must work (default 10s)", 0),
          config_duration_flag("--wait", "how long to wait for followers and for another push (default 30s)", 1),
          config_duration_flag("--ttl", "the push is abandoned this long after its process died (default 10s)", 1000)};
}

std::vector<Parameter> config_follow_parameters() {
  return {kConfigName,
          {.name = "FILE", .kind = Parameter::Kind::Name, .help = "the file to keep current", .required = true},
          {.name = "--check",
           .kind = Parameter::Kind::Name,
           .help = "a shell command that rejects the file $WITAN_CONFIG_CANDIDATE by a failure",
           .value = "COMMAND"},
          {.name = "--reload",
           .kind = Parameter::Kind::Name,
           .help = "a shell command that runs after FILE has changed",
           .value = "COMMAND"},
          {.name = "--id",
           .kind = Parameter::Kind::Name,
           .help = "the name of this follower in pushes and in the status (default HOST:PID)",
           .value = "ID"},
          {.name = "--mode",
           .kind = Parameter::Kind::Name,
           .help = "the octal mode of FILE (default: an existing file keeps its mode, and a new file gets 600)",
           .value = "MODE"},
          config_duration_flag("--limit", "how long each COMMAND may run (default 10s)", 1),
          config_duration_flag("--ttl", "pushes wait this long for this follower after it died (default 10s)", 1000),
          {"--observe", Parameter::Kind::Switch, "use each activated version, but take no part in pushes"},
          kKeepTrying};
}

constexpr std::string_view kConfigPushHelp =
    "  witan config push /config/limits limits.toml --note 'more for the sale'\n"
    "  witan config push /config/limits limits.toml --canary 10 --canary-time 1m\n\n"
    "The version is activated when all live followers have accepted it. After a rejection, a timeout or a failed\n"
    "canary, the previous version stays active and the exit code is 1. The exit code is 3 if the version is active,\n"
    "but a follower has failed to apply it. A version has up to 1 MiB of any bytes.\n";

constexpr std::string_view kConfigFollowHelp =
    "  witan config follow /config/web web.json --check 'python3 -m json.tool' --reload 'systemctl reload web'\n\n"
    "FILE is replaced atomically by the newest activated version that passes the check, and is repaired if someone\n"
    "changes it. While no server answers, FILE stays as it is. A reload that fails makes a canary push fail. Both\n"
    "commands get WITAN_CONFIG_NAME and WITAN_CONFIG_FILE; the reload also gets WITAN_CONFIG_VERSION.\n"
    "The check gets the candidate on standard input, and its path in WITAN_CONFIG_CANDIDATE. A check that cannot\n"
    "start, is killed, exceeds --limit or exits with 75 is repeated, and never takes FILE to an older version.\n";

}  // namespace

CommandFamily config_commands() {
  const Parameter file{
      .name = "FILE", .kind = Parameter::Kind::Name, .help = "the new version; - for standard input", .required = true};
  std::vector<Parameter> of_push = config_push_parameters(file);
  of_push.push_back({"--create", Parameter::Kind::Switch, "accept a NAME that has neither a version nor a follower"});
  of_push.push_back({"--allow-empty", Parameter::Kind::Switch, "accept an empty FILE"});
  return {
      .name = "config",
      .summary = "Push configuration to running programs, which check it first",
      .subcommands = {
          {.name = "push",
           .summary = "Offer a new version to the followers, and activate it if all accept",
           .help = kConfigPushHelp,
           .parameters = of_push,
           .run = config_push,
           .exit_codes = {kFollowerIsBehind, {"4", "NAME has neither a version nor a follower"}, kSignalOfCommand},
           .rules = {{"--canary-time", Subcommand::Rule::Needs, "--canary", "--canary-time needs --canary PERCENT"}}},
          {.name = "follow",
           .summary = "Keep a file equal to the active version, until a signal arrives",
           .help = kConfigFollowHelp,
           .parameters = config_follow_parameters(),
           .run = config_follow,
           .rules = {{"--limit", Subcommand::Rule::IdleWithout, "--check --reload"}}},
          {.name = "status",
           .summary = "Show the active version, and the version that each follower uses",
           .help = "The exit code is 3 if a key is unreadable or a follower rejects the active version, and 4 if\n"
                   "the configuration has neither a version nor a follower.\n",
           .parameters = {kConfigName},
           .run = config_status,
           .exit_codes = {{"3", "a follower does not use the active version, or a key is unreadable"}, kNoSuchVersion}},
          {.name = "history",
           .summary = "List the last 16 activated versions",
           .help = "The exit code is 4 if no version was activated.\n",
           .parameters = {kConfigName},
           .run = config_history,
           .exit_codes = {kNoSuchVersion}},
          {.name = "get",
           .summary = "Print the bytes of a version",
           .help = "  witan config get /config/limits 7 | diff - limits.toml\n",
           .parameters = {kConfigName, config_version_parameter("a version of the history (default: the active one)")},
           .run = config_get,
           .exit_codes = {kNoSuchVersion}},
          {.name = "rollback",
           .summary = "Push the bytes of an earlier version again",
           .help = "The bytes become a new version, which the followers check as in `witan config push`. A second\n"
                   "rollback without VERSION therefore undoes the first one.\n",
           .parameters = config_push_parameters(
               config_version_parameter("a version of the history (default: the one before the active one)")),
           .run = config_rollback,
           .exit_codes = {kFollowerIsBehind, kNoSuchVersion, kSignalOfCommand},
           .rules = {{"--canary-time", Subcommand::Rule::Needs, "--canary", "--canary-time needs --canary PERCENT"}}},
      }};
}

}  // namespace witan::cli
