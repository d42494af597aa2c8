// `witan mirror`
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "client/connection/pager.h"
#include "client/connection/reporter.h"
#include "foundation/os/machine.h"
#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/keep_trying.h"
#include "program/cli/key_text.h"
#include "program/cli/metrics_port.h"
#include "program/cli/terminal.h"
#include "recipes/mirror/cautions.h"
#include "recipes/mirror/commands/mirror_conflicts.h"
#include "recipes/mirror/commands/mirror_process.h"
#include "recipes/mirror/commands/mirror_report.h"
#include "recipes/mirror/mirror.h"
#include "recipes/mirror/promotion.h"

namespace witan::cli {
namespace {

constexpr std::string_view kMirrorHelp = R"(Examples:
  witan mirror /config/ --endpoints a:2379 --to b:2379
  witan mirror /config/ --to b:2379 --to-prefix /dc1/config/ --metrics-listen 127.0.0.1:9379
  witan mirror /config/ --endpoints a:2379 --to b:2379 --verify
  witan mirror /config/ --endpoints a:2379 --to b:2379 --conflicts
  witan mirror /config/ --to b:2379 --promote

The source is at --endpoints; either cluster may be etcd. Several mirrors of one prefix elect the active one.
The mirror deletes the keys below the destination's prefix that the source lacks. It first sets aside the values that
other clients have written there, unless --overwrite is given.
--verify only reads, also while mirrors run. It exits with 3 if the copy differs and is not repaired.
--promote needs only the destination. It exits with 3 if the copy may be incomplete, or fencing tokens may fall.
)";

// A prefix without keys is most likely misspelt, unless a mirror has copied that prefix before. The check precedes the
// mirror, whose checkpoint would let the same command pass the next time.
Result<> check_source_prefix(MirrorProcess& process) {
  const mirror::Clusters clusters = process.clusters();
  client::RangeRequest keys = mirror::range_of(clusters.prefixes.source);
  keys.count_only = true;
  const mirror::Inspection found =
      TRY(process.await<mirror::Inspection>([&](const auto& end) { mirror::inspect_destination(clusters, end); }));
  const Result<mirror::Checkpoint> last = mirror::decode_checkpoint(found.copies.own.stored.value);
  if (last && last->prefix == clusters.prefixes.source) return {};
  const auto counted_keys = process.await<client::RangeResponse>(
      [&](const auto& end) { clusters.source.range(keys, mirror::kRequestTimeout, end); });
  if (!counted_keys) return mirror::described("source", counted_keys.error());
  if (counted_keys->count > 0) return {};
  return fail(Code::NotFound, fmt::format("the source has no key with the prefix {}; check the prefix and the cluster",
                                          mirror::quoted_key(clusters.prefixes.source)));
}

struct MirrorRun {
  Result<> result;
  mirror::Progress progress;
};

MirrorRun run_one_mirror(MirrorProcess& process, const ClientCommand& command, const Arguments& arguments,
                         mirror::Mode mode) {
  const mirror::Options options{.prefixes = process.prefixes(),
                                .name = os::describe_host().name,
                                .ttl = arguments.duration("--ttl", seconds(10)),
                                .mode = mode,
                                .drops_acls = arguments.has("--drop-acls"),
                                .id = os::random_seed() | 1U};
  client::Api& destination = process.destination();
  if (command.keep_trying) destination.resumption().keep_trying();
  std::optional<mirror::Mirror> running;
  std::optional<client::Reporter> reporter;
  std::optional<MetricsPort> metrics;
  const Result<> at_signal =
      lasts(mode) ? Result<>() : fail(Code::Unavailable, "it was stopped before the copy was complete");
  Result<> result = process.run_until_done(at_signal, [&](const auto& end) {
    running.emplace(process.clusters().source, destination, options, end, process.log());
    if (lasts(mode)) {
      const auto on_denied = [log = process.log()] {
        log.warn("`witan status` cannot report this mirror; let it write {} in the destination",
                 mirror::kMirrorRecords);
      };
      reporter.emplace(destination, mirror::folder_of_copy(options.prefixes.destination), /*host=*/"",
                       client::Reporter::Handlers{[&running] { return running->is_failing(); }, on_denied});
    }
    if (!arguments.has("--metrics-listen")) return;
    metrics.emplace(process.loop(), [&running](env::MetricPage& page) { running->measure(page); });
    const Result<> listens = metrics->open(process.network(), arguments.text("--metrics-listen"));
    if (!listens) end(listens);
  });
  // The end of the session lets the next mirror take over at once.
  running->stop(result);
  destination.close_sessions();
  (void)process.run_until_done(Result<>(), [&](const auto& end) { destination.flush(seconds(1), [end] { end({}); }); });
  return {std::move(result), running->progress()};
}

int print_failed_run(const MirrorProcess& process, std::string_view task, const MirrorRun& run) {
  const int code = process.print_failure(task, run.result.error());
  return run.progress.has_met_acl ? kCopyNeedsAttention : code;
}

// Returns the number of values that wait for an operator. `known` of them were set aside by this process, which is
// the result if the client may not read the records.
int64_t report_conflicts(MirrorProcess& process, uint64_t known) {
  const int64_t count = count_conflicts(process).value_or(static_cast<int64_t>(known));
  if (count > 0) {
    print_error(
        fmt::format("witan: the destination keeps {} that the source lacks; use --conflicts to list, apply or "
                    "drop them",
                    counted(static_cast<size_t>(count), "value")));
  }
  return count;
}

// Reads the names of all keys of the copy. Follows the promotion.
Result<std::vector<std::string>> find_cautions(MirrorProcess& process) {
  const std::string& prefix = process.prefixes().destination;
  client::RangeRequest names = mirror::range_of(prefix);
  names.keys_only = true;
  client::Pager pager(process.destination(), names, client::Pager::Revisions::Latest);
  const client::RangeResponse records = TRY(process.await<client::RangeResponse>(
      [&](const auto& end) { process.destination().range(mirror::records_range(), mirror::kRequestTimeout, end); }));
  mirror::Cautions cautions;
  cautions.add_overlapping(mirror::Copies::around(prefix, records.kvs));
  return process.await<std::vector<std::string>>([&](const auto& end) {
    pager.read_rest([&cautions, end](const Result<client::RangeResponse>& page) {
      if (!page) return end(page.error());
      for (const client::KeyValue& entry : page->kvs) {
        if (!entry.key.starts_with(mirror::kOwnKeys)) cautions.add_key(entry.key);
      }
      if (!page->more) end(cautions.sentences());
    });
  });
}

mirror::Mode mode_of(const Arguments& arguments) {
  using enum mirror::Mode;
  const bool overwrites = arguments.has("--overwrite");
  if (arguments.has("--demote")) return overwrites ? ForcedFailback : Failback;
  if (arguments.has("--once")) return overwrites ? OverwriteOnce : Once;
  return overwrites ? Overwrite : Follow;
}

int run_verification(MirrorProcess& process, const ClientCommand& command, const Arguments& arguments) {
  for (const std::string_view flag : {"--ttl", "--metrics-listen", "--drop-acls"}) {
    if (!arguments.has(flag) || arguments.has("--repair")) continue;
    print_error(fmt::format("witan: warning: {} has no effect with --verify", flag));
  }
  const auto limit = static_cast<size_t>(arguments.number("--limit", mirror::Findings::kMostExamples));
  std::optional<mirror::Verification> running;
  const Error stopped{Code::Unavailable, "it was stopped before all keys were compared"};
  const Result<mirror::Findings> findings = process.run_until_done<mirror::Findings>(
      stopped, [&](const auto& end) { running.emplace(process.clusters(), end, process.log(), std::nullopt, limit); });
  running.reset();
  if (!findings) return process.print_failure("verify the copy", findings.error());
  std::optional<mirror::Progress> repair;
  if (!findings->equal() && arguments.has("--repair")) {
    const MirrorRun run = run_one_mirror(process, command, arguments, mirror::Mode::Repair);
    if (!run.result) return print_failed_run(process, "repair the copy", run);
    repair = run.progress;
  }
  report_conflicts(process, repair ? repair->conflicts : 0);
  const int printed = print_now(command.json ? findings_json(*findings, repair) : findings_text(*findings, repair));
  if (printed != kDone || findings->equal() || repair) return printed;
  return kCopyNeedsAttention;
}

int run_promotion(MirrorProcess& process, const ClientCommand& command, const Arguments& arguments) {
  const mirror::PromotionOptions options{.prefix = process.prefixes().destination,
                                         .id = os::random_seed(),
                                         .waits = !arguments.has("--no-wait"),
                                         .log = process.log()};
  const Result<mirror::Promotion> promotion =
      process.await<mirror::Promotion>([&](const auto& end) { mirror::promote(process.destination(), options, end); });
  if (!promotion) return process.print_failure("promote the copy", promotion.error());
  const mirror::Checkpoint& last = promotion->last;
  if (last.lease != 0) print_error("witan: deleted the keys that had a lease in the source, such as locks");
  Result<std::vector<std::string>> cautions = find_cautions(process);
  if (!cautions) return process.print_failure("check the copy, which is promoted", cautions.error());
  if (!promotion->token_risk.empty()) cautions->push_back(promotion->token_risk);
  if (!last.knows_leases)
    cautions->emplace_back(
        "an earlier release or a limit has left copies of leased keys unmarked: delete the remaining locks, workers "
        "and ephemeral znodes yourself");
  for (const std::string& caution : *cautions) print_error("witan: warning: " + caution);
  report_conflicts(process, 0);
  const bool is_whole = last.has_reached(1);
  const std::string state =
      is_whole ? fmt::format("the last mirror left revision {} of the source", last.revision)
               : "the last mirror was interrupted or lost its source, so the copy may mix two states; check its keys";
  const int printed =
      print_now(command.json ? wire::JsonObject()
                                   .field("revision", last.revision)
                                   .field("whole", is_whole)
                                   .optional("cautions", *cautions)
                                   .line()
                             : fmt::format("promoted the copy: no mirror writes to it any more\n{}\n", state));
  return printed != kDone || (is_whole && cautions->empty()) ? printed : kCopyNeedsAttention;
}

int run_copy(MirrorProcess& process, const ClientCommand& command, const Arguments& arguments) {
  const mirror::Mode mode = mode_of(arguments);
  if (!lasts(mode) && !demotes(mode)) {
    const Result<> has_keys = check_source_prefix(process);
    if (!has_keys) return process.print_failure("mirror", has_keys.error());
  }
  const MirrorRun run = run_one_mirror(process, command, arguments, mode);
  if (!run.result) return print_failed_run(process, "mirror", run);
  const mirror::Progress& progress = run.progress;
  // A lasting mirror was stopped by a signal, and must not wait for the destination.
  const auto conflicts =
      lasts(mode) ? static_cast<int64_t>(progress.conflicts) : report_conflicts(process, progress.conflicts);
  if (!lasts(mode) && progress.leased_changes > 0) {
    print_error(
        "witan: copied keys that have a lease in the source, such as locks. The copies do not expire: the next "
        "mirror deletes those that have ended, and --promote deletes all of them");
  }
  if (!command.json) {
    return print_now(
        fmt::format("wrote {} changes; the copy has revision {} of the source\n", progress.changes, progress.revision));
  }
  return print_now(wire::JsonObject()
                       .field("changes", progress.changes)
                       .field("revision", progress.revision)
                       .optional("leased", progress.leased_changes)
                       .optional("conflicts", conflicts)
                       .line());
}

int run_mirror(const Client& /*client*/, const ClientCommand& command, const Arguments& arguments) {
  MirrorProcess process(command, arguments);
  if (const Result<> opened = process.open(); !opened) return process.print_failure("mirror", opened.error());
  if (arguments.has("--conflicts")) return run_conflicts(process, command, arguments);
  if (arguments.has("--promote")) return run_promotion(process, command, arguments);
  if (arguments.has("--verify")) return run_verification(process, command, arguments);
  return run_copy(process, command, arguments);
}

}  // namespace

CommandFamily mirror_command() {
  using Kind = Parameter::Kind;
  constexpr std::string_view kSummary = "Copy the keys with a prefix to another cluster, and keep the copy up to date.";
  std::vector<Parameter> parameters = {
      {"PREFIX", Kind::Text, "the prefix of the keys in the source", {}, true},
      {"--to", Kind::Name, "the endpoints of the destination", "ENDPOINTS"},
      {"--to-context", Kind::Name, "the context of the destination, in place of --to and its credentials", "NAME|FILE"},
      {"--to-prefix", Kind::Text, "the prefix in the destination (default: PREFIX)", "PREFIX"},
      {"--to-cacert", Kind::Name, "as --cacert, for the destination", "FILE"},
      {"--to-cert", Kind::Name, "as --cert, for the destination", "FILE"},
      {"--to-key", Kind::Name, "as --key, for the destination", "FILE"},
      {"--to-user", Kind::Name, "the user in the destination (default: WITAN_TO_USER)", "NAME:PASSWORD"},
      {"--overwrite", Kind::Switch,
       "compare all keys first, and replace keys that came from elsewhere; with --apply: replace present values"},
      {"--once", Kind::Switch, "end when the copy has all earlier changes"},
      {"--verify", Kind::Switch, "compare the copy with the source, print the differences, and end"},
      {"--repair", Kind::Switch, "with --verify: remove the differences"},
      {"--limit", Kind::Number, "with --verify: list at most N differences (default 20)", "N", false, 1},
      {"--promote", Kind::Switch, "for a failover: let no mirror write to the copy any more, and end"},
      {"--no-wait", Kind::Switch,
       "with --promote: do not wait for the source's locks to expire, because its clients are stopped"},
      {"--demote", Kind::Switch,
       "for a failback: make the destination a copy, and end; with --overwrite, even if it is the newer side"},
      {"--conflicts", Kind::Switch, "list the values of other clients that mirrors have set aside, and end"},
      {"--apply", Kind::Switch, "with --conflicts: write the values to the source, or to the copy if it is promoted"},
      {"--drop", Kind::Switch, "with --conflicts: delete the values"},
      {"--only", Kind::Texts, "with --conflicts: only the values of this key of the copy", "KEY"},
      {"--drop-acls", Kind::Switch, "copy znodes that have an ACL, although the copy lacks that ACL"},
      {"--ttl", Kind::Duration, "the time after which another mirror replaces a silent one (default 10s)", "DURATION",
       false, 1000},
      {"--metrics-listen", Kind::Name, "serve the lag and other metrics at /metrics", "ADDRESS"},
      kKeepTrying};
  using enum FlagRule::Kind;
  std::vector<FlagRule> rules = {
      {"--to --to-context", ExactlyOne, "", "--to is required, or --to-context in its place"},
      {"--repair", Needs, "--verify"},
      {"--limit", Needs, "--verify"},
      {"--no-wait", Needs, "--promote"},
      {"--apply --drop --only", Needs, "--conflicts"},
      {"--apply", Excludes, "--drop"},
      {"--conflicts", Excludes, "--once --verify --promote --demote"},
      {"--drop", Excludes, "--overwrite"},
      {"--ttl --metrics-listen --drop-acls --keep-trying", IdleWith, "--conflicts"},
      {"--keep-trying", Excludes, "--once --verify --promote --demote"},
      {"--promote", Excludes, "--verify --overwrite --demote",
       "--promote does not go with --verify, --overwrite or --demote"},
      {"--verify", Excludes, "--demote"},
      {"--verify", Excludes, "--overwrite",
       "--verify does not go with --overwrite; use --verify --repair, or --overwrite --once"},
      {"--to-cacert --to-cert --to-key --to-user", IdleWith, "--to-context"},
      {"--once", IdleWith, "--verify --promote --demote"},
      {"--ttl --metrics-listen --drop-acls", IdleWith, "--promote"}};
  return {"mirror",
          kSummary,
          {{"",
            kSummary,
            kMirrorHelp,
            std::move(parameters),
            Subcommand::Program::None,
            run_mirror,
            {{"3",
              "a znode has an ACL; with --verify: the copy differs from its source; with --promote: the copy needs a "
              "check; with --conflicts: values remain"}},
            std::move(rules)}}};
}

}  // namespace witan::cli
