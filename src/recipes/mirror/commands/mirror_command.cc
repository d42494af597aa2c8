// `witan mirror`
#include <cstdlib>
#include <memory>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "client/connection/pager.h"
#include "client/connection/reporter.h"
#include "client/library/client_config.h"
#include "core/serving/http_server.h"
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

class MetricsPort final : private api::HttpHandler {
 public:
  MetricsPort(env::Loop& loop, const mirror::Mirror& mirror) : loop_(loop), mirror_(mirror), http_(loop, *this, {}) {}

  Result<> open(env::Network& network, const std::string& address) {
    std::vector<env::AcceptTarget> targets;
    targets.push_back(
        {&loop_, [this](std::unique_ptr<env::Connection> connection) { http_.accept(std::move(connection)); }});
    const env::Address parsed = TRY(env::parse_address(address));
    listener_ = TRY(network.listen(parsed, std::move(targets)));
    return {};
  }

 private:
  void on_request(api::HttpKey key, const wire::Http1Request& request) override {
    env::MetricPage page;
    mirror_.measure(page);
    const bool found = request.target == "/metrics";
    http_.answer(key, {.status = found ? 200U : 404U,
                       .content_type = "text/plain; version=0.0.4; charset=utf-8",
                       .body = found ? page.text() : "the metrics are at /metrics\n"});
  }

  env::Loop& loop_;
  const mirror::Mirror& mirror_;
  api::HttpServer http_;
  std::unique_ptr<env::Listener> listener_;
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

// The loop, the log and the connections of one mirror or verification.
struct MirrorProcess {
  Result<> open(const ClientCommand& command, const Arguments& arguments) {
    const std::string prefix = arguments.text("PREFIX");
    prefixes = {.source = prefix, .destination = arguments.text("--to-prefix", prefix)};
    TRY(prefixes.check());
    sink =
        os::make_log_sink({.format = command.json ? os::LogFormat::Json : os::LogFormat::Text, .waiting_lines = 256});
    if (!arguments.has("--promote")) {
      TRY(source.open(loop, network, command.connection));
      source.channel->extend_timeouts_while_receiving();  // the mirror has no lease in the source
    }
    return destination.open(loop, network, TRY(destination_of(arguments)));
  }
  Logger log() const { return {sink.get(), "mirror"}; }

  mirror::Prefixes prefixes;
  std::unique_ptr<LogSink> sink;
  os::Network network{os::NetworkOptions{.drops_undelivered = true}};
  os::Loop loop{"mirror"};
  MirrorEnd source;
  MirrorEnd destination;
};

mirror::Demotion demotion_of(const Arguments& arguments) {
  if (!arguments.has("--demote")) return mirror::Demotion::None;
  return arguments.has("--overwrite") ? mirror::Demotion::Forced : mirror::Demotion::Failback;
}

Result<mirror::Progress> mirror_until_end(const ClientCommand& command, const Arguments& arguments,
                                          mirror::Intent intent) {
  MirrorProcess process;
  TRY(process.open(command, arguments));
  const bool demotes = arguments.has("--demote");
  const mirror::Options options{.prefixes = process.prefixes,
                                .name = os::describe_host().name,
                                .ttl = arguments.duration("--ttl", seconds(10)),
                                .intent = intent,
                                .once = arguments.has("--once") || intent == mirror::Intent::Repair || demotes,
                                .demotion = demotion_of(arguments),
                                .id = os::random_seed() | 1U};
  client::Api& destination = *process.destination.api;
  if (command.keep_trying) destination.resumption().keep_trying();
  Result<> result;
  // The end of the session lets the next mirror take over at once.
  const auto end = [&](Result<> ended) {
    result = std::move(ended);
    destination.close_sessions();
    destination.flush(seconds(1), [&] { process.loop.stop(); });
  };
  mirror::Mirror running(*process.source.api, destination, options, end, process.log());
  std::optional<client::Reporter> reporter;
  if (!options.once) {
    const auto on_denied = [log = process.log()] {
      log.warn("`witan status` cannot report this mirror; let it write {} in the destination", mirror::kMirrorRecords);
    };
    reporter.emplace(destination, mirror::folder_of_copy(process.prefixes.destination), /*host=*/"",
                     client::Reporter::Handlers{[&running] { return running.is_failing(); }, on_denied});
  }
  MetricsPort metrics(process.loop, running);
  if (arguments.has("--metrics-listen")) TRY(metrics.open(process.network, arguments.text("--metrics-listen")));
  const os::Signals signals(process.loop, [&](int /*number*/) {
    running.stop(options.once ? fail(Code::Unavailable, "it was stopped before the copy was complete") : Result<>());
  });
  process.loop.run();
  TRY(std::move(result));
  return running.progress();
}

Result<mirror::Findings> verify_copy(const ClientCommand& command, const Arguments& arguments) {
  MirrorProcess process;
  TRY(process.open(command, arguments));
  Result<mirror::Findings> result = fail(Code::Unavailable, "it was stopped before all keys were compared");
  const auto end = [&](Result<mirror::Findings> findings) {
    result = std::move(findings);
    process.loop.stop();
  };
  mirror::Verification running({*process.source.api, *process.destination.api, process.prefixes}, end, process.log());
  const os::Signals signals(process.loop, [&](int /*number*/) { process.loop.stop(); });
  process.loop.run();
  return result;
}

int fail_mirror(const ClientCommand& command, const Arguments& arguments, std::string_view task, const Error& error) {
  constexpr ConnectionWords kDestination{"--to-context", "--to", "--to-cacert, --to-cert and --to-key",
                                         "--to-user NAME:PASSWORD"};
  fail_without_advice(task, error);
  if (!error.message.starts_with("the destination")) {
    print_advice(advice_for_refusal(command.connection, error));
  } else if (const Result<Connection> destination = destination_of(arguments)) {
    print_advice(advice_for_refusal(*destination, error, kDestination));
  }
  return kError;
}

int run_verification(const ClientCommand& command, const Arguments& arguments) {
  if (arguments.has("--demote")) return fail_usage("--verify does not go with --demote");
  if (arguments.has("--overwrite")) {
    return fail_usage("--verify does not go with --overwrite; use --verify --repair, or --overwrite --once");
  }
  for (const std::string_view flag : {"--ttl", "--metrics-listen"}) {
    if (!arguments.has(flag) || arguments.has("--repair")) continue;
    print_error(fmt::format("witan: warning: {} has no effect with --verify", flag));
  }
  const Result<mirror::Findings> findings = verify_copy(command, arguments);
  if (!findings) return fail_mirror(command, arguments, "verify the copy", findings.error());
  std::optional<mirror::Progress> repair;
  if (!findings->equal() && arguments.has("--repair")) {
    const Result<mirror::Progress> progress = mirror_until_end(command, arguments, mirror::Intent::Repair);
    if (!progress) return fail_mirror(command, arguments, "repair the copy", progress.error());
    repair = *progress;
  }
  const int printed = print_now(command.json ? findings_json(*findings, repair) : findings_text(*findings, repair));
  if (printed != kDone || findings->equal() || repair) return printed;
  return kCopyDiffers;
}

Result<mirror::Checkpoint> promote_copy(const ClientCommand& command, const Arguments& arguments) {
  Result<mirror::Checkpoint> result = fail(Code::Unknown, "it was stopped; repeat the command");
  MirrorProcess process;
  TRY(process.open(command, arguments));
  const auto end = [&](Result<mirror::Checkpoint> checkpoint) {
    result = std::move(checkpoint);
    process.loop.stop();
  };
  mirror::promote(*process.destination.api, process.prefixes.destination, os::random_seed(), end);
  const os::Signals signals(process.loop, [&](int /*number*/) { process.loop.stop(); });
  process.loop.run();
  return result;
}

// Reads the names of all keys of the copy.
Result<std::vector<std::string>> find_cautions(const ClientCommand& command, const Arguments& arguments) {
  MirrorProcess process;
  TRY(process.open(command, arguments));
  client::RangeRequest names = mirror::range_of(process.prefixes.destination);
  names.keys_only = true;
  client::Pager pager(*process.destination.api, names, client::Pager::Revisions::Latest);
  mirror::Cautions cautions;
  Result<std::vector<std::string>> result = fail(Code::Unknown, "it was stopped");
  pager.read_rest([&](const Result<client::RangeResponse>& page) {
    if (!page) {
      result = page.error();
      return process.loop.stop();
    }
    for (const client::KeyValue& entry : page->kvs) {
      if (!entry.key.starts_with(mirror::kOwnKeys)) cautions.add_key(entry.key);
    }
    if (page->more) return;
    result = cautions.sentences();
    process.loop.stop();
  });
  const os::Signals signals(process.loop, [&](int /*number*/) { process.loop.stop(); });
  process.loop.run();
  return result;
}

int run_promotion(const ClientCommand& command, const Arguments& arguments) {
  if (arguments.has("--verify") || arguments.has("--overwrite") || arguments.has("--demote")) {
    return fail_usage("--promote does not go with --verify, --overwrite or --demote");
  }
  const Result<mirror::Checkpoint> last = promote_copy(command, arguments);
  if (!last) return fail_mirror(command, arguments, "promote the copy", last.error());
  if (last->lease != 0) print_error("witan: deleted the keys that had a lease in the source, such as locks");
  print_error(
      "witan: warning: fencing tokens and the numbers of sequential znodes do not continue from the source, and may be "
      "lower here; see docs/operate/mirror.md#fail-over");
  Result<std::vector<std::string>> cautions = find_cautions(command, arguments);
  if (!cautions) return fail_mirror(command, arguments, "check the copy, which is promoted", cautions.error());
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
  if (arguments.has("--to") == arguments.has("--to-context"))
    return fail_usage("--to is required, or --to-context in its place");
  if (arguments.has("--repair") && !arguments.has("--verify")) return fail_usage("--repair needs --verify");
  for (const std::string_view flag : {"--once", "--verify", "--promote", "--demote"}) {
    if (command.keep_trying && arguments.has(flag))
      return fail_usage(fmt::format("--keep-trying does not go with {}", flag));
  }
  if (arguments.has("--promote")) return run_promotion(command, arguments);
  if (arguments.has("--verify")) return run_verification(command, arguments);
  const bool overwrites = arguments.has("--overwrite") || arguments.has("--demote");
  const mirror::Intent intent = overwrites ? mirror::Intent::Overwrite : mirror::Intent::Continue;
  const Result<mirror::Progress> progress = mirror_until_end(command, arguments, intent);
  if (!progress) return fail_mirror(command, arguments, "mirror", progress.error());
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
      {"--promote", Kind::Switch, "for a failover: let no mirror write to the copy any more, and end"},
      {"--demote", Kind::Switch,
       "for a failback: make the destination a copy, and end; with --overwrite, even if it is the newer side"},
      {"--ttl", Kind::Duration, "the time after which another mirror replaces a silent one (default 10s)", "DURATION",
       false, 1000},
      {"--metrics-listen", Kind::Name, "serve the lag and other metrics at /metrics", "ADDRESS"},
      kKeepTrying};
  return {
      "mirror", kSummary, {{"", kSummary, kMirrorHelp, std::move(parameters), Subcommand::Program::None, run_mirror}}};
}

}  // namespace witan::cli
