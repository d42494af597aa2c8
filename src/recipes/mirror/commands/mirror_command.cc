// `witan mirror`
#include <cstdlib>
#include <memory>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "client/connection/pager.h"
#include "client/connection/reporter.h"
#include "client/library/client_config.h"
#include "foundation/os/address_order.h"
#include "foundation/os/log.h"
#include "foundation/os/loop.h"
#include "foundation/os/machine.h"
#include "foundation/os/network.h"
#include "foundation/os/signals.h"
#include "foundation/os/tls_client.h"
#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/connection_advice.h"
#include "program/cli/keep_trying.h"
#include "program/cli/metrics_port.h"
#include "program/cli/terminal.h"
#include "recipes/mirror/cautions.h"
#include "recipes/mirror/commands/mirror_report.h"
#include "recipes/mirror/mirror.h"
#include "recipes/mirror/promotion.h"

namespace witan::cli {
namespace {

constexpr std::string_view kMirrorHelp = R"(Examples:
  witan mirror /config/ --endpoints a:2379 --to b:2379
  witan mirror /config/ --to b:2379 --to-prefix /dc1/config/ --metrics-listen 127.0.0.1:9379
  witan mirror /config/ --endpoints a:2379 --to b:2379 --verify
  witan mirror /config/ --to b:2379 --promote

The source is at --endpoints; either cluster may be etcd. Several mirrors of one prefix elect the active one.
The mirror deletes the keys below the destination's prefix that the source lacks.
--verify only reads, also while mirrors run. It exits with 3 if the copy differs and is not repaired.
--promote needs only the destination. It exits with 3 if the promoted copy may be incomplete.
)";

constexpr int kCopyDiffers = 3;  // as other commands that work and find a problem

// One cluster as the mirror reaches it.
struct MirrorEnd {
  Result<> open(os::Loop& loop, os::Network& plain, const Connection& connection) {
    library::ClientConfig config = TRY(library::parse_client_config(connection.endpoints, connection.options));
    os::TlsClient tls = TRY(os::TlsClient::load_for_grpc(config.certificates));
    network.emplace(plain, std::move(tls));
    Rng rng(os::random_seed());
    channel.emplace(loop, *network, rng.fork("channel"));
    channel->share_failures(os::failed_addresses());
    api.emplace(loop, *channel, std::move(config.endpoints), rng.fork("api"));
    if (config.user) api->set_user(std::move(*config.user));
    complete_credentials(*api, connection);
    return {};
  }

  std::optional<os::ClientNetwork> network;
  std::optional<client::Channel> channel;
  std::optional<client::Api> api;
};

Result<Connection> destination_of(const Arguments& arguments) {
  if (arguments.has("--to-context"))
    return connection_of(TRY(os::Contexts::of_process().read(arguments.text("--to-context"))));
  const char* const user = std::getenv("WITAN_TO_USER");  // NOLINT(concurrency-mt-unsafe): no thread sets variables
  return Connection{arguments.text("--to"),
                    {.cacert = arguments.text("--to-cacert"),
                     .cert = arguments.text("--to-cert"),
                     .key = arguments.text("--to-key"),
                     .user = arguments.text("--to-user", user == nullptr ? "" : user)}};
}

// The loop, the log and the connections of the command.
class MirrorProcess {
 public:
  MirrorProcess(const ClientCommand& command, const Arguments& arguments) : command_(command), arguments_(arguments) {}

  Result<mirror::Progress> run_mirror(mirror::Mode mode);
  Result<mirror::Findings> verify();
  Result<mirror::Checkpoint> promote();
  // Reads the names of all keys of the copy. Follows promote().
  Result<std::vector<std::string>> find_cautions();

  // Prints the error of the last operation, with the advice for the cluster that has failed.
  int print_failure(std::string_view task, const Error& error) const;

 private:
  Result<> open_once() {
    if (sink_ != nullptr) return {};
    const std::string prefix = arguments_.text("PREFIX");
    prefixes_ = {.source = prefix, .destination = arguments_.text("--to-prefix", prefix)};
    TRY(prefixes_.check());
    const os::LogFormat format = command_.json ? os::LogFormat::Json : os::LogFormat::Text;
    sink_ = os::make_log_sink({.format = format, .waiting_lines = 256});
    if (!arguments_.has("--promote")) {
      TRY(source_.open(loop_, network_, command_.connection));
      source_.channel->extend_timeouts_while_receiving();  // the mirror has no lease in the source
    }
    return destination_.open(loop_, network_, TRY(destination_of(arguments_)));
  }

  // Runs the loop until the argument of `start` gets a result, or until a signal, which gives `at_signal`. That
  // argument may be copied, and ignores later calls.
  template <class T, class Start>
  Result<T> run_until_done(Result<T> at_signal, Start start) {
    const auto result = std::make_shared<std::optional<Result<T>>>();
    const auto end = [this, result](Result<T> ended) {
      if (*result) return;
      if (!ended) blames_destination_ = destination_.api->has_last_call_failed();
      *result = std::move(ended);
      loop_.stop();
    };
    const os::Signals signals(loop_, [&](int /*number*/) { end(at_signal); });
    start(end);
    loop_.run();
    return **result;
  }
  Logger log() const { return {sink_.get(), "mirror"}; }

  const ClientCommand& command_;
  const Arguments& arguments_;
  mirror::Prefixes prefixes_;
  std::unique_ptr<LogSink> sink_;
  os::Network network_{os::NetworkOptions{.drops_undelivered = true}};
  os::Loop loop_{"mirror"};
  MirrorEnd source_;
  MirrorEnd destination_;
  bool blames_destination_ = false;
};

Result<mirror::Progress> MirrorProcess::run_mirror(mirror::Mode mode) {
  TRY(open_once());
  const mirror::Options options{.prefixes = prefixes_,
                                .name = os::describe_host().name,
                                .ttl = arguments_.duration("--ttl", seconds(10)),
                                .mode = mode,
                                .id = os::random_seed() | 1U};
  client::Api& destination = *destination_.api;
  if (command_.keep_trying) destination.resumption().keep_trying();
  std::optional<mirror::Mirror> running;
  std::optional<client::Reporter> reporter;
  std::optional<MetricsPort> metrics;
  const Result<> at_signal =
      lasts(mode) ? Result<>() : fail(Code::Unavailable, "it was stopped before the copy was complete");
  Result<> result = run_until_done(at_signal, [&](const auto& end) {
    running.emplace(*source_.api, destination, options, end, log());
    if (lasts(mode)) {
      const auto on_denied = [log = log()] {
        log.warn("`witan status` cannot report this mirror; let it write {} in the destination",
                 mirror::kMirrorRecords);
      };
      reporter.emplace(destination, mirror::folder_of_copy(prefixes_.destination), /*host=*/"",
                       client::Reporter::Handlers{[&running] { return running->is_failing(); }, on_denied});
    }
    if (!arguments_.has("--metrics-listen")) return;
    metrics.emplace(loop_, [&running](env::MetricPage& page) { running->measure(page); });
    const Result<> listens = metrics->open(network_, arguments_.text("--metrics-listen"));
    if (!listens) end(listens);
  });
  // The end of the session lets the next mirror take over at once.
  running->stop(result);
  destination.close_sessions();
  (void)run_until_done(Result<>(), [&](const auto& end) { destination.flush(seconds(1), [end] { end({}); }); });
  TRY(std::move(result));
  return running->progress();
}

Result<mirror::Findings> MirrorProcess::verify() {
  TRY(open_once());
  const auto limit = static_cast<size_t>(arguments_.number("--limit", mirror::Findings::kMostExamples));
  std::optional<mirror::Verification> running;
  const Error stopped{Code::Unavailable, "it was stopped before all keys were compared"};
  return run_until_done<mirror::Findings>(stopped, [&](const auto& end) {
    running.emplace(mirror::Clusters{*source_.api, *destination_.api, prefixes_}, end, log(), std::nullopt, limit);
  });
}

Result<mirror::Checkpoint> MirrorProcess::promote() {
  TRY(open_once());
  const Error stopped{Code::Unknown, "it was stopped; repeat the command"};
  return run_until_done<mirror::Checkpoint>(stopped, [&](const auto& end) {
    mirror::promote(*destination_.api, prefixes_.destination, os::random_seed(), end);
  });
}

Result<std::vector<std::string>> MirrorProcess::find_cautions() {
  client::RangeRequest names = mirror::range_of(prefixes_.destination);
  names.keys_only = true;
  client::Pager pager(*destination_.api, names, client::Pager::Revisions::Latest);
  const Error stopped{Code::Unknown, "it was stopped"};
  const client::RangeResponse records = TRY(run_until_done<client::RangeResponse>(stopped, [&](const auto& end) {
    destination_.api->range(mirror::range_of(std::string(mirror::kMirrorRecords)), mirror::kRequestTimeout, end);
  }));
  mirror::Cautions cautions;
  cautions.add_overlapping(mirror::Copies::around(prefixes_.destination, records.kvs));
  return run_until_done<std::vector<std::string>>(stopped, [&](const auto& end) {
    pager.read_rest([&cautions, end](const Result<client::RangeResponse>& page) {
      if (!page) return end(page.error());
      for (const client::KeyValue& entry : page->kvs) {
        if (!entry.key.starts_with(mirror::kOwnKeys)) cautions.add_key(entry.key);
      }
      if (!page->more) end(cautions.sentences());
    });
  });
}

int MirrorProcess::print_failure(std::string_view task, const Error& error) const {
  constexpr ConnectionWords kDestination{"--to-context", "--to", "--to-cacert, --to-cert and --to-key",
                                         "--to-user NAME:PASSWORD"};
  fail_without_advice(task, error);
  if (!blames_destination_) {
    print_advice(advice_for_refusal(command_.connection, error));
  } else if (const Result<Connection> destination = destination_of(arguments_)) {
    print_advice(advice_for_refusal(*destination, error, kDestination));
  }
  return kError;
}

mirror::Mode mode_of(const Arguments& arguments) {
  using enum mirror::Mode;
  const bool overwrites = arguments.has("--overwrite");
  if (arguments.has("--demote")) return overwrites ? ForcedFailback : Failback;
  if (arguments.has("--once")) return overwrites ? OverwriteOnce : Once;
  return overwrites ? Overwrite : Follow;
}

int run_verification(const ClientCommand& command, const Arguments& arguments) {
  for (const std::string_view flag : {"--ttl", "--metrics-listen"}) {
    if (!arguments.has(flag) || arguments.has("--repair")) continue;
    print_error(fmt::format("witan: warning: {} has no effect with --verify", flag));
  }
  MirrorProcess process(command, arguments);
  const Result<mirror::Findings> findings = process.verify();
  if (!findings) return process.print_failure("verify the copy", findings.error());
  std::optional<mirror::Progress> repair;
  if (!findings->equal() && arguments.has("--repair")) {
    const Result<mirror::Progress> progress = process.run_mirror(mirror::Mode::Repair);
    if (!progress) return process.print_failure("repair the copy", progress.error());
    repair = *progress;
  }
  const int printed = print_now(command.json ? findings_json(*findings, repair) : findings_text(*findings, repair));
  if (printed != kDone || findings->equal() || repair) return printed;
  return kCopyDiffers;
}

int run_promotion(const ClientCommand& command, const Arguments& arguments) {
  MirrorProcess process(command, arguments);
  const Result<mirror::Checkpoint> last = process.promote();
  if (!last) return process.print_failure("promote the copy", last.error());
  if (last->lease != 0) print_error("witan: deleted the keys that had a lease in the source, such as locks");
  print_error(
      "witan: warning: fencing tokens and the numbers of sequential znodes do not continue from the source, and may be "
      "lower here; see docs/operate/mirror.md#fail-over");
  Result<std::vector<std::string>> cautions = process.find_cautions();
  if (!cautions) return process.print_failure("check the copy, which is promoted", cautions.error());
  if (!last->knows_leases)
    cautions->emplace_back(
        "an earlier release or a limit has left copies of leased keys unmarked: delete the remaining locks, workers "
        "and ephemeral znodes yourself");
  for (const std::string& caution : *cautions) print_error("witan: warning: " + caution);
  const bool is_whole = last->has_reached(1);
  const std::string state =
      is_whole ? fmt::format("the last mirror left revision {} of the source", last->revision)
               : "the last mirror was interrupted or lost its source, so the copy may mix two states; check its keys";
  const int printed =
      print_now(command.json ? wire::JsonObject()
                                   .field("revision", last->revision)
                                   .field("whole", is_whole)
                                   .optional("cautions", *cautions)
                                   .line()
                             : fmt::format("promoted the copy: no mirror writes to it any more\n{}\n", state));
  return printed != kDone || (is_whole && cautions->empty()) ? printed : kCopyDiffers;
}

int run_mirror(const Client& /*client*/, const ClientCommand& command, const Arguments& arguments) {
  if (arguments.has("--promote")) return run_promotion(command, arguments);
  if (arguments.has("--verify")) return run_verification(command, arguments);
  MirrorProcess process(command, arguments);
  const Result<mirror::Progress> progress = process.run_mirror(mode_of(arguments));
  if (!progress) return process.print_failure("mirror", progress.error());
  if (!command.json) {
    return print_now(fmt::format("wrote {} changes; the copy has revision {} of the source\n", progress->changes,
                                 progress->revision));
  }
  return print_now(wire::JsonObject().field("changes", progress->changes).field("revision", progress->revision).line());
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
      {"--overwrite", Kind::Switch, "compare all keys first, and replace keys that came from elsewhere"},
      {"--once", Kind::Switch, "end when the copy has all earlier changes"},
      {"--verify", Kind::Switch, "compare the copy with the source, print the differences, and end"},
      {"--repair", Kind::Switch, "with --verify: remove the differences"},
      {"--limit", Kind::Number, "with --verify: list at most N differences (default 20)", "N", false, 1},
      {"--promote", Kind::Switch, "for a failover: let no mirror write to the copy any more, and end"},
      {"--demote", Kind::Switch,
       "for a failback: make the destination a copy, and end; with --overwrite, even if it is the newer side"},
      {"--ttl", Kind::Duration, "the time after which another mirror replaces a silent one (default 10s)", "DURATION",
       false, 1000},
      {"--metrics-listen", Kind::Name, "serve the lag and other metrics at /metrics", "ADDRESS"},
      kKeepTrying};
  using enum FlagRule::Kind;
  std::vector<FlagRule> rules = {
      {"--to --to-context", ExactlyOne, "", "--to is required, or --to-context in its place"},
      {"--repair", Needs, "--verify"},
      {"--limit", Needs, "--verify"},
      {"--keep-trying", Excludes, "--once --verify --promote --demote"},
      {"--promote", Excludes, "--verify --overwrite --demote",
       "--promote does not go with --verify, --overwrite or --demote"},
      {"--verify", Excludes, "--demote"},
      {"--verify", Excludes, "--overwrite",
       "--verify does not go with --overwrite; use --verify --repair, or --overwrite --once"},
      {"--to-cacert --to-cert --to-key --to-user", IdleWith, "--to-context"},
      {"--once", IdleWith, "--verify --promote --demote"},
      {"--ttl --metrics-listen", IdleWith, "--promote"}};
  return {"mirror",
          kSummary,
          {{"",
            kSummary,
            kMirrorHelp,
            std::move(parameters),
            Subcommand::Program::None,
            run_mirror,
            {{"3", "with --verify: the copy differs from its source; with --promote: the copy needs a check"}},
            std::move(rules)}}};
}

}  // namespace witan::cli
