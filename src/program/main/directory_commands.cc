// `witan import`, `witan restore` and `witan recover`
#include <filesystem>
#include <string>
#include <system_error>
#include <utility>

#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "program/cli/recovery/archive_reading.h"
#include "program/cli/recovery/moment.h"
#include "program/main/setting_flags.h"
#include "program/settings/values.h"

namespace witan::server {
namespace {

using DataFlag = cli::Parameter::Kind;
using DataRule = cli::FlagRule::Kind;

constexpr std::string_view kFlagsOfNewMember =
    "--data-dir --name --peer-listen --peer-advertise --initial-cluster --initial-cluster-token";
constexpr cli::Parameter kCheckOnly{"--dry-run", DataFlag::Switch,
                                    "check the whole file and print a report; write nothing"};
constexpr cli::Parameter kReportAsJson{"--json", DataFlag::Switch, "print the report as JSON"};
constexpr cli::Parameter kFileOfServe{"--config", DataFlag::Text, "a TOML file with settings of witan serve", "FILE"};
constexpr cli::Parameter kBumpRevision{
    .name = "--bump-revision",
    .kind = DataFlag::Literal,
    .help =
        "for clients that cannot store 16 digits: raise the revision by N, and not to the microseconds since 1970; "
        "1000000000 is enough unless the cluster was restored after this data was saved",
    .value = "N",
    .least = 1,
    .most = int64_t{1} << 60};
constexpr cli::Parameter kEndSessions{
    "--end-sessions", DataFlag::Switch,
    "raise the revision, hold writes, and end all leases and sessions (default true); --end-sessions=false is for a "
    "planned move that loses no write"};
constexpr cli::Parameter kHoldWrites{
    "--hold-writes", DataFlag::Text,
    "how long writes are held (default: the longest TTL that clients have used, at least 1m and at most 5m)", "TIME"};
constexpr std::string_view kFlagsOfNewHistory = "--bump-revision --end-sessions --hold-writes";

Result<node::HistoryOptions> history_options_of(const cli::Arguments& arguments) {
  node::HistoryOptions options{.end_sessions = !arguments.switched_off.contains("--end-sessions"),
                               .revision_bump = arguments.number("--bump-revision", 0)};
  if (!arguments.has("--hold-writes")) return options;
  // The upper limit catches a wrong unit, because no command shortens a hold.
  const Duration hold = config::parse_duration(arguments.text("--hold-writes")).value_or(Duration::zero());
  if (hold < milliseconds(1) || hold > seconds(3600)) {
    return fail(Code::Invalid, "--hold-writes: expected a time between 1ms and 1h, such as 30s");
  }
  options.hold_writes = hold;
  return options;
}

// Whether the import prepares `witan zookeeper` on the directory of the stopped ZooKeeper, which has all writes. Any
// other directory may be a copy from before the last writes.
bool is_drop_in(const ImportZookeeper& options) {
  std::error_code unresolved;
  const auto resolved = [&](const std::filesystem::path& path) {
    return std::filesystem::weakly_canonical(std::filesystem::absolute(path / "", unresolved), unresolved) / "";
  };
  return options.target && resolved(options.target->data_dir) == resolved(options.data_dir + "/witan") && !unresolved;
}

bool has_own_name(const Parsed& parsed, const config::Config& config) {
  return parsed.command.count("--name") > 0 || config.name != config::Config().name;
}

template <Result<Invocation> (*Read)(const Parsed&)>
Invocation or_usage_error(const Parsed& parsed) {
  Result<Invocation> invocation = Read(parsed);
  return invocation ? *std::move(invocation) : usage_error(invocation.error().message);
}

Result<Invocation> read_zookeeper_import(const Parsed& parsed) {
  const cli::Arguments& arguments = parsed.arguments;
  ImportZookeeper options{arguments.text("DIR"), arguments.text("--data-log-dir"), arguments.has("--json"), {}};
  if (!arguments.has("--dry-run")) options.target = TRY(read_config(parsed));
  if (options.target && options.target->zookeeper.root != "/") {
    return fail(Code::Invalid,
                fmt::format("an import fills the whole tree, but --zookeeper-root is {}: remove this setting",
                            options.target->zookeeper.root));
  }
  options.new_history = TRY(history_options_of(arguments));
  if (is_drop_in(options) && !arguments.has("--end-sessions") && !arguments.has("--hold-writes")) {
    options.new_history.end_sessions = false;
  }
  return Invocation{.import_zookeeper = std::move(options)};
}

Result<Invocation> read_etcd_import(const Parsed& parsed) {
  const cli::Arguments& arguments = parsed.arguments;
  ImportEtcd options{.file = arguments.text("SNAPSHOT"),
                     .skip_hash_check = arguments.has("--skip-hash-check"),
                     .json = arguments.has("--json"),
                     .new_history = TRY(history_options_of(arguments))};
  if (!arguments.has("--dry-run")) options.target = TRY(read_founder(parsed));
  options.has_name = options.target && has_own_name(parsed, *options.target);
  return Invocation{.import_etcd = std::move(options)};
}

Invocation read_consul_import(const Parsed& parsed) {
  const cli::Arguments& arguments = parsed.arguments;
  cli::ImportConsul options{.source = arguments.text("ADDRESS"),
                            .target = arguments.text("--to"),
                            .target_context = arguments.text("--to-context"),
                            .target_token_file = arguments.text("--to-token-file"),
                            .prunes = arguments.has("--prune"),
                            .keeps_surplus = arguments.has("--no-prune"),
                            .dry_run = arguments.has("--dry-run"),
                            .json = arguments.has("--json")};
  for (const char* const flag : {"token-file", "ca-file", "client-cert", "client-key"}) {
    options.client_flags[flag] = arguments.text(fmt::format("--{}", flag));
  }
  return {.import_consul = std::move(options)};
}

Result<Invocation> read_restore(const Parsed& parsed) {
  const cli::Arguments& arguments = parsed.arguments;
  Restore options{.file = arguments.text("FILE"),
                  .key_file = arguments.text("--key-file"),
                  .history = arguments.text("--history"),
                  .has_old_credentials = arguments.has("--old-credentials"),
                  .json = arguments.has("--json"),
                  .new_history = TRY(history_options_of(arguments))};
  if (arguments.has("--to")) options.to = TRY(cli::parse_moment("--to", arguments.text("--to")));
  if (arguments.has("--dry-run")) return Invocation{.restore = std::move(options)};
  if (parsed.server && (arguments.has("--config") || has_setting_flags(parsed))) {
    return fail(Code::Invalid, "the command after -- has all settings of the member: remove those before it");
  }
  options.target = TRY(parsed.server ? *parsed.server : read_founder(parsed));
  options.has_name = has_own_name(parsed, *options.target);
  return Invocation{.restore = std::move(options)};
}

Result<Invocation> read_recover(const Parsed& parsed) {
  const cli::Arguments& arguments = parsed.arguments;
  const node::HistoryOptions new_history = TRY(history_options_of(arguments));
  const config::Config config = TRY(read_config(parsed));
  return Invocation{.recover = Recover{.data_dir = config.data_dir,
                                       .written_at = config.written_at,
                                       .new_history = new_history,
                                       .dry_run = arguments.has("--dry-run"),
                                       .json = arguments.has("--json"),
                                       .yes = arguments.has("--yes")}};
}

CommandRow zookeeper_import() {
  const cli::Subcommand declared{
      .name = "zookeeper",
      .summary =
          "Create a cluster of one member from ZooKeeper's snapshots and transaction logs: nodes, ACLs, sessions.",
      .help =
          "With --data-dir DIR/witan, where `witan zookeeper` looks for its data, the sessions continue by default.\n",
      .parameters = {{"DIR", DataFlag::Text, "dataDir of zoo.cfg; no server may be running on it", {}, true},
                     {"--data-log-dir", DataFlag::Text,
                      "dataLogDir of zoo.cfg, if it has one; DIR itself if no transaction log exists", "DIR"},
                     {"--dry-run", DataFlag::Switch, "read and check all data and print a report; change nothing"},
                     {"--json", DataFlag::Switch, "with --dry-run: print all contents as JSON"},
                     kBumpRevision,
                     kEndSessions,
                     kHoldWrites},
      .rules = {{"--json", DataRule::Needs, "--dry-run", "--json is for --dry-run: an import prints what it did"},
                {kFlagsOfNewMember, DataRule::IdleWith, "--dry-run"},
                {kFlagsOfNewHistory, DataRule::IdleWith, "--dry-run"}}};
  return {.declared = declared,
          .read = or_usage_error<read_zookeeper_import>,
          .settings = CommandRow::Settings::OfNewDirectory};
}

CommandRow etcd_import() {
  const cli::Subcommand declared{
      .name = "etcd",
      .summary = "Create a cluster from a snapshot of etcd: keys, history, leases, users, roles.",
      .help =
          "`witan backup FILE` saves such a snapshot of a running etcd. For several members, run the import on each "
          "with\n"
          "the same SNAPSHOT, --initial-cluster and --initial-cluster-token. The data directory must be empty.\n",
      .parameters = {{"SNAPSHOT", DataFlag::Text, "the snapshot", {}, true},
                     kCheckOnly,
                     kReportAsJson,
                     {"--skip-hash-check", DataFlag::Switch,
                      "accept a file without a checksum, such as member/snap/db of a stopped etcd"},
                     kBumpRevision,
                     kEndSessions,
                     kHoldWrites},
      .rules = {{kFlagsOfNewMember, DataRule::IdleWith, "--dry-run"},
                {kFlagsOfNewHistory, DataRule::IdleWith, "--dry-run"}}};
  return {
      .declared = declared, .read = or_usage_error<read_etcd_import>, .settings = CommandRow::Settings::OfEtcdImport};
}

CommandRow consul_import() {
  const cli::Subcommand declared{
      .name = "consul",
      .summary = "Copy a running Consul into a running Witan: KV, ACLs with their secrets, queries, intentions.",
      .help =
          "The import only reads from Consul, verifies what it writes, and can be repeated. The variables CONSUL_* "
          "count\n"
          "for both sides, as do the flags for tokens and certificates, but not for a side with a context.\n",
      .parameters = {{"ADDRESS", DataFlag::Text, "the HTTP API of Consul; with https:// for TLS", {}, true},
                     {"--to", DataFlag::Text, "the same API of Witan, instead of a context", "ADDRESS"},
                     {"--to-context", DataFlag::Text, "the context of Witan (default: the selected one)", "NAME"},
                     {"--token-file", DataFlag::Text, "a management token of Consul", "FILE"},
                     {"--to-token-file", DataFlag::Text, "one of Witan (default: the same token)", "FILE"},
                     {"--ca-file", DataFlag::Text, "the authorities of both sides", "FILE"},
                     {"--client-cert", DataFlag::Text, "a certificate for both sides", "FILE"},
                     {"--client-key", DataFlag::Text, "its private key", "FILE"},
                     {"--prune", DataFlag::Switch, "also delete the records of Witan that Consul lacks"},
                     {"--no-prune", DataFlag::Switch,
                      "accept the tokens, other ACL records and intentions that Consul lacks"},
                     {"--dry-run", DataFlag::Switch, "only count the differences"},
                     kReportAsJson},
      .exit_codes = {{"3", "a record was not copied, or Witan has a token that Consul may have deleted"}},
      .rules = {{"--no-prune", DataRule::IdleWith, "--prune"}}};
  return {declared, read_consul_import};
}

}  // namespace

Family import_commands() {
  return {"import", {zookeeper_import(), etcd_import(), consul_import()}, "Import the data of another service."};
}

Family restore_command() {
  const cli::Subcommand declared{
      .summary = "Create a new cluster from a backup or an archive.",
      .help =
          "For several members, run it on each with the same FILE, --initial-cluster and --initial-cluster-token, "
          "then\n"
          "start them. The data directory must be empty. `witan serve` takes the same settings afterwards.\n"
          "For other dialects, append the command of the server: `-- etcd FLAGS`, `-- zookeeper zoo.cfg` or\n"
          "`-- consul agent FLAGS`.\n",
      .parameters = {{"FILE",
                      DataFlag::Text,
                      "a file of `witan backup`, or a directory of `witan archive`; also s3://",
                      {},
                      true},
                     {"--to", DataFlag::Text, "the moment in an archive (default: the newest one)", cli::kMomentHelp},
                     {"--key-file", DataFlag::Text, cli::kKeyFileHelp, "FILE"},
                     {"--history", DataFlag::Text, cli::kHistoryFlagHelp, "ID"},
                     {"--old-credentials", DataFlag::Switch,
                      "also take back the changes of users and tokens after --to"},
                     kReportAsJson,
                     kCheckOnly,
                     kBumpRevision,
                     kEndSessions,
                     kHoldWrites,
                     kFileOfServe},
      .rules = {{kFlagsOfNewMember, DataRule::IdleWith, "--dry-run"},
                {"--old-credentials", DataRule::IdleWithout, "--to"},
                {"--config --bump-revision --end-sessions --hold-writes", DataRule::IdleWith, "--dry-run"}}};
  return {
      "restore",
      {{.declared = declared, .read = or_usage_error<read_restore>, .settings = CommandRow::Settings::OfNewDirectory}}};
}

Family recover_command() {
  const cli::Subcommand declared{
      .summary = "After a permanent loss of the majority: make one stopped member the only member of a new cluster.",
      .help =
          "The new cluster has all keys of this member, whose state is printed first. Use --dry-run on every member\n"
          "that is left, and recover the member with the newest log. The others join it with empty data directories.\n",
      .parameters = {{"--dry-run", DataFlag::Switch, "print the member's state; change nothing"},
                     {"--json", DataFlag::Switch, "with --dry-run: print the state as JSON"},
                     {"--yes", DataFlag::Switch, "do not ask for confirmation"},
                     kBumpRevision,
                     kEndSessions,
                     kHoldWrites,
                     kFileOfServe},
      .rules = {{"--json", DataRule::Needs, "--dry-run", "--json is for --dry-run"},
                {"--yes --bump-revision --end-sessions --hold-writes", DataRule::IdleWith, "--dry-run"}}};
  return {
      "recover",
      {{.declared = declared, .read = or_usage_error<read_recover>, .settings = CommandRow::Settings::OfOldDirectory}}};
}

}  // namespace witan::server
