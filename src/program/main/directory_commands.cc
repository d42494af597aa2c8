// `witan import`, `witan restore` and `witan recover`
#include <string>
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
        "raise the revision by N and compact there, so that watches and caches of clients that have seen the old "
        "cluster start again; 1000000000 is enough unless the cluster was restored after this backup was taken",
    .value = "N",
    .least = 1,
    .most = int64_t{1} << 60};
constexpr cli::Parameter kEndSessions{"--end-sessions", DataFlag::Switch,
                                      "for clients that still run: raise the revision, refuse all leases and sessions, "
                                      "and hold writes until their owners must have noticed"};
constexpr cli::Parameter kHoldWrites{
    "--hold-writes", DataFlag::Text,
    "how long --end-sessions holds writes (default: the longest TTL in the data, at least 1m and at most 5m)", "TIME"};

Result<SessionFlags> session_flags_of(const cli::Arguments& arguments) {
  SessionFlags flags{.end_sessions = arguments.has("--end-sessions")};
  if (!arguments.has("--hold-writes")) return flags;
  // The upper limit catches a wrong unit, because no command shortens a hold.
  const Duration hold = config::parse_duration(arguments.text("--hold-writes")).value_or(Duration::zero());
  if (hold < milliseconds(1) || hold > seconds(3600)) {
    return fail(Code::Invalid, "--hold-writes: expected a time between 1ms and 1h, such as 30s");
  }
  flags.hold_writes = hold;
  return flags;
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
  return Invocation{.import_zookeeper = std::move(options)};
}

Result<Invocation> read_etcd_import(const Parsed& parsed) {
  const cli::Arguments& arguments = parsed.arguments;
  ImportEtcd options{.file = arguments.text("SNAPSHOT"),
                     .skip_hash_check = arguments.has("--skip-hash-check"),
                     .json = arguments.has("--json"),
                     .revision_bump = arguments.number("--bump-revision", 0)};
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
                  .json = arguments.has("--json"),
                  .revision_bump = arguments.number("--bump-revision", 0)};
  options.sessions = TRY(session_flags_of(arguments));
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
  const SessionFlags sessions = TRY(session_flags_of(arguments));
  const config::Config config = TRY(read_config(parsed));
  return Invocation{.recover = Recover{.data_dir = config.data_dir,
                                       .written_at = config.written_at,
                                       .revision_bump = arguments.number("--bump-revision", 0),
                                       .sessions = sessions,
                                       .dry_run = arguments.has("--dry-run"),
                                       .json = arguments.has("--json"),
                                       .yes = arguments.has("--yes")}};
}

CommandRow zookeeper_import() {
  const cli::Subcommand declared{
      .name = "zookeeper",
      .summary =
          "Create a cluster of one member from ZooKeeper's snapshots and transaction logs: nodes, ACLs, sessions.",
      .parameters = {{"DIR", DataFlag::Text, "dataDir of zoo.cfg; no server may be running on it", {}, true},
                     {"--data-log-dir", DataFlag::Text,
                      "dataLogDir of zoo.cfg, if it has one; DIR itself if no transaction log exists", "DIR"},
                     {"--dry-run", DataFlag::Switch, "read and check all data and print a report; change nothing"},
                     {"--json", DataFlag::Switch, "with --dry-run: print all contents as JSON"}},
      .rules = {{"--json", DataRule::Needs, "--dry-run", "--json is for --dry-run: an import prints what it did"},
                {kFlagsOfNewMember, DataRule::IdleWith, "--dry-run"}}};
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
                     kBumpRevision},
      .rules = {{kFlagsOfNewMember, DataRule::IdleWith, "--dry-run"},
                {"--bump-revision", DataRule::IdleWith, "--dry-run"}}};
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
                     {"--dry-run", DataFlag::Switch, "only count the differences"},
                     kReportAsJson},
      .exit_codes = {{"3", "a record was not copied, or the copy is less protected than the original"}}};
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
          "`-- consul agent FLAGS`.\n"
          "Add --end-sessions, unless all clients are stopped.\n",
      .parameters = {{"FILE",
                      DataFlag::Text,
                      "a file of `witan backup`, or a directory of `witan archive`; also s3://",
                      {},
                      true},
                     {"--to", DataFlag::Text, "the moment in an archive (default: the newest one)", cli::kMomentHelp},
                     {"--key-file", DataFlag::Text, cli::kKeyFileHelp, "FILE"},
                     {"--history", DataFlag::Text, cli::kHistoryFlagHelp, "ID"},
                     kReportAsJson,
                     kCheckOnly,
                     kBumpRevision,
                     kEndSessions,
                     kHoldWrites,
                     kFileOfServe},
      .rules = {{"--hold-writes", DataRule::NeedsSwitch, "--end-sessions"},
                {kFlagsOfNewMember, DataRule::IdleWith, "--dry-run"},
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
          "that is left, and recover the member with the newest log. The others join it with empty data directories.\n"
          "Add --end-sessions, unless all clients are stopped.\n",
      .parameters = {{"--dry-run", DataFlag::Switch, "print the member's state; change nothing"},
                     {"--json", DataFlag::Switch, "with --dry-run: print the state as JSON"},
                     {"--yes", DataFlag::Switch, "do not ask for confirmation"},
                     kBumpRevision,
                     kEndSessions,
                     kHoldWrites,
                     kFileOfServe},
      .rules = {{"--json", DataRule::Needs, "--dry-run", "--json is for --dry-run"},
                {"--hold-writes", DataRule::NeedsSwitch, "--end-sessions"},
                {"--yes --bump-revision --end-sessions --hold-writes", DataRule::IdleWith, "--dry-run"}}};
  return {
      "recover",
      {{.declared = declared, .read = or_usage_error<read_recover>, .settings = CommandRow::Settings::OfOldDirectory}}};
}

}  // namespace witan::server
