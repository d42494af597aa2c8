// `consul watch`.
#include <signal.h>

#include <cstdio>

#include <absl/strings/numbers.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/wire/json.h"
#include "program/cli/connection_advice.h"
#include "program/cli/operators/actions.h"
#include "program/cli/terminal.h"
#include "program/cli/until_signal.h"
#include "services/watches/watch_handler.h"

namespace witan::cli {
namespace {

Result<watches::Watch> watch_of_flags(const GoFlags& flags) {
  wire::JsonWriter out;
  out.open('{').optional("tag", flags.all("tag"));
  for (const std::string_view name : {"type", "key", "prefix", "service", "state", "name", "filter"}) {
    out.optional(name, flags.text(name));
  }
  if (const std::string text = flags.text("passingonly"); !text.empty()) {
    bool passing = false;
    if (!absl::SimpleAtob(text, &passing)) return fail(Code::Invalid, "-passingonly: expected true or false");
    out.field("passingonly", passing);
  }
  watches::Watch watch = TRY(watches::parse_watch_query(out.close('}').take()));
  if (flags.text("shell") == "false") {
    watch.args = flags.arguments;
  } else {
    watch.script = fmt::format("{}", fmt::join(flags.arguments, " "));
  }
  return watch;
}

// Returns when the handler has failed, or after a stop.
Result<> run_watch_command(const watches::Watch& watch, const ConsulClient& client, const GoFlags& flags) {
  Result<> outcome;
  const auto on_update = [&](const watches::WatchUpdate& update) {
    os::Job job = watches::watch_job(watch, update, client.stop);
    job.output_to = stdout;
    const Result<os::JobResult> result = os::run_job(job);
    if (!result) {
      outcome = result.error();
    } else if (result->exit_code != 0 && !result->stopped) {
      outcome = fail(Code::Refused, fmt::format("exit status {}", result->exit_code));
    }
    return outcome.has_value();
  };
  watches::follow_watch(watch, client, on_update, [&](const Error& error) {
    print_error("Watch errored, and is repeated: " + error.message);
    print_advice(advice_for_consul(flags, client, error));
  });
  return in_context("Error executing handler", outcome);
}

}  // namespace

Result<int> consul_watch(const ConsulClient& client, const GoFlags& flags) {
  const watches::Watch watch = TRY(watch_of_flags(flags));
  if (flags.arguments.empty()) {
    const std::optional<watches::WatchUpdate> update =
        TRY(in_context("Error querying Consul agent", watches::WatchQuery(watch).next(client)));
    size_t depth = 0;
    return print_text(wire::indent_json(update->json, depth));
  }
  if (!flags.is_on("keep-trying"))
    TRY(in_context("Error querying Consul agent", client.call("GET", ConsulUrl("agent/self"))));
  SignalQueue signals;  // before the thread, which inherits the signal mask
  std::stop_source stop;
  ConsulClient stoppable = client;
  stoppable.stop = stop.get_token();
  const auto work = [&] { return run_watch_command(watch, stoppable, flags); };
  TRY(run_with_signals(signals, work, [&](int /*signal*/) { stop.request_stop(); }));
  return 0;
}

}  // namespace witan::cli
