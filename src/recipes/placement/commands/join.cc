// `witan placement join` and `controller`.
#include <pthread.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "foundation/base/utf8.h"
#include "foundation/os/input_file.h"
#include "foundation/os/programs/job.h"
#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/keep_trying.h"
#include "program/cli/key_text.h"
#include "program/cli/terminal.h"
#include "program/cli/until_signal.h"
#include "recipes/placement/commands/actions.h"
#include "recipes/placement/commands/data_text.h"
#include "recipes/placement/number_texts.h"
#include "recipes/placement/records.h"
#include "witan/data_versions.h"
#include "witan/participant.h"
#include "witan/placement.h"
#include "witan/placement_weights.h"
#include "witan/session.h"

namespace witan::cli {
namespace {

// Prints the lines of a participant or controller, from any thread. Callbacks of the library share this object.
class PlacementLog {
 public:
  explicit PlacementLog(bool json) : json_(json) {}

  void notice(const std::string& text) {
    print(json_ ? wire::JsonObject().bytes("notice", text).text() : one_line_of(text));
  }
  void leading(bool leads) {
    if (json_) return print(wire::JsonObject().field("controller", leads).text());
    print(leads ? "this process is the controller now" : "this process is no longer the controller");
  }
  void transition(const DataTransition& done, const std::string& error) {
    const std::string_view reason = transition_reason_name(done.reason());
    if (!json_) {
      if (done.origin() == DataOrigin::NewEpoch) {
        print(fmt::format("partition {} has no holder left, so epoch {} begins here", done.partition(), done.epoch()));
      }
      return print(fmt::format("partition {}: {} -> {} ({}): {}", done.partition(), done.from(), done.to(), reason,
                               error.empty() ? "ok" : one_line_of(error)));
    }
    wire::JsonWriter out;
    out.open('{').field("partition", done.partition()).field("from", done.from()).field("to", done.to());
    out.field("reason", reason).field("fencing_token", done.fencing_token()).field("ok", error.empty());
    if (done.origin() != DataOrigin::None) {
      out.field("origin", data_origin_name(done.origin())).field("epoch", done.epoch());
    }
    print(out.optional("error", error).close('}').take());
  }

  std::stop_source stop;  // also requested if standard output fails
  std::atomic<int> exit_code = kDone;

 private:
  // Requests the stop if the line cannot be written.
  void print(const std::string& line) {
    const std::lock_guard lock(mutex_);
    if (exit_code != kDone) return;
    exit_code = print_now(line + "\n");
    if (exit_code != kDone) stop.request_stop();
  }

  const bool json_;
  std::mutex mutex_;
};

// The text of a failed command, which fits into a report. The end of standard error most likely has the cause.
std::string transition_failure(os::JobResult job) {
  if (job.stopped) return "the command was stopped";
  constexpr size_t kKept = placement::kMaxError - std::string_view("exit code 255: ...").size();
  if (job.errors.size() > kKept) {
    std::string_view rest = std::string_view(job.errors).substr(job.errors.size() - kKept);
    while (!rest.empty() && utf8_length(rest) == 0) rest.remove_prefix(1);
    job.errors = fmt::format("...{}", rest);
  }
  return job.failure();
}

// Each variable is always set, so that a command never inherits a value from the environment of this process.
std::vector<std::string> transition_variables(DataTransition& transition) {
  const Holder primary = transition.primary() != nullptr ? *transition.primary() : Holder{};
  return {fmt::format("WITAN_PARTITION={}", transition.partition()),
          "WITAN_FROM=" + transition.from(),
          "WITAN_TO=" + transition.to(),
          fmt::format("WITAN_REASON={}", transition_reason_name(transition.reason())),
          fmt::format("WITAN_FENCING_TOKEN={}", transition.fencing_token()),
          "WITAN_FENCING_KEY=" + transition.role().key(),
          fmt::format("WITAN_ORIGIN={}", data_origin_name(transition.origin())),
          fmt::format("WITAN_EPOCH={}", transition.epoch()),
          fmt::format("WITAN_HELD_EPOCH={}", transition.held_epoch()),
          "WITAN_HOLDERS=" + holder_lines(transition.online_holders()),
          "WITAN_PRIMARY=" + primary.id,
          "WITAN_PRIMARY_ADDRESS=" + primary.address,
          "WITAN_TICKET=" + transition.ticket()};
}

// Runs on several threads at once. Returns the text of the failure; empty after a success.
std::string run_transition(os::Job job, const StateModel& model, DataTransition& transition) {
  for (std::string& variable : transition_variables(transition)) job.variables.push_back(std::move(variable));
  job.stop = transition.stop_token();
  // A promotion ends with its role, even while this process is paused, because another participant may get the role.
  const auto to = std::ranges::find(model.states, transition.to(), &StateModel::State::name);
  if (to != model.states.end() && to->bound > 0)
    job.remaining = [&transition] { return transition.role().remaining(); };
  Result<os::JobResult> result = os::run_job(job);
  if (!result) return result.error().message;
  // A command that was asked to stop may exit with 0 although its work is incomplete.
  return result->exit_code == 0 && !result->stopped ? "" : transition_failure(*std::move(result));
}

// Runs --version-command, on several threads at once.
Result<DataVersion> run_version_command(const Arguments& arguments, int partition) {
  constexpr Duration kLimit = seconds(30);  // the end of the participant waits for a command that hangs
  os::JobResult result = TRY(
      os::run_job({.words = {"sh", "-c", arguments.text("--version-command")},
                   .variables = {"WITAN_ID=" + arguments.text("--id"), fmt::format("WITAN_PARTITION={}", partition)},
                   .timeout = kLimit}));
  if (result.exit_code != 0 || result.stopped) return fail(Code::Io, transition_failure(std::move(result)));
  const Result<placement::Version> version = placement::parse_version(os::normalize_text(result.output).value_or(""));
  if (!version) return fail(Code::Invalid, "the output of --version-command: " + version.error().message);
  return DataVersion{version->token, version->sequence};
}

// The first signal requests `stop`, and prints `stopping` if that text is not empty. The second signal ends the
// process, and the watchdogs then kill the commands.
Result<> run_until_signal(SignalQueue& signals, std::stop_source& stop, std::string_view stopping,
                          const std::function<Result<>()>& work) {
  bool was_signalled = false;
  return run_with_signals(signals, work, [&](int signal) {
    if (was_signalled) ::_exit(kSignal + signal);
    was_signalled = true;
    stop.request_stop();
    if (!stopping.empty()) print_error(stopping);
  });
}

// A closed standard output then fails a write, so that the participant hands over. Commands start without the block.
void block_broken_pipes() {
  sigset_t broken;
  sigemptyset(&broken);
  sigaddset(&broken, SIGPIPE);
  ::pthread_sigmask(SIG_BLOCK, &broken, nullptr);
}

ParticipantOptions participant_options(const Arguments& arguments, const std::shared_ptr<PlacementLog>& log) {
  ParticipantOptions options{.id = arguments.text("--id"),
                             .zone = arguments.text("--zone"),
                             .address = arguments.text("--address"),
                             .tags = arguments.all("--tag"),
                             .controls = !arguments.has("--no-controller")};
  options.weight = static_cast<int>(arguments.number("--weight", options.weight));
  options.capacity = static_cast<int>(arguments.number("--capacity", options.capacity));
  options.hand_over = arguments.duration("--hand-over", options.hand_over);
  options.control.on_leading = [log](bool leads) { log->leading(leads); };
  options.on_notice = [log](const std::string& text) { log->notice(text); };
  return options;
}

// The first request of a command, which --keep-trying repeats. None: a signal has ended the wait.
std::optional<Result<PlacementSettings>> await_settings(const Client& client, const std::string& name,
                                                        SignalQueue& signals) {
  for (;;) {
    Result<PlacementSettings> settings = Placement(client, name).settings();
    if (settings || !starts_despite(client, settings.error())) return settings;
    if (wait_for_end_signal(signals, seconds(1)) != 0) return std::nullopt;
  }
}

}  // namespace

int join_placement(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  SignalQueue signals;
  block_broken_pipes();
  const std::string name = arguments.text("NAME");
  const std::string task = "take part in " + one_line_of(name);
  if (const Result<> found = os::find_program(arguments.program[0]); !found) return fail_program(found.error());
  const Result<DimensionAmounts> capacities = placement::parse_amounts(arguments.text("--capacities"));
  if (!capacities) return fail_usage("--capacities: " + capacities.error().message);
  const std::optional<Result<PlacementSettings>> awaited = await_settings(client, name, signals);
  if (!awaited) return kDone;
  const Result<PlacementSettings>& settings = *awaited;
  if (!settings) return fail_reading_named(command, task, settings.error());
  DataOptions data{.storage = arguments.text("--storage")};

  const auto log = std::make_shared<PlacementLog>(command.json);
  const Session session(client, arguments.duration("--ttl", seconds(10)));
  ParticipantOptions options = participant_options(arguments, log);
  options.capacities = *capacities;
  const Participant participant(session, name, std::move(options));
  if (arguments.has("--version-command")) {
    data.read_version = [&](int partition) { return run_version_command(arguments, partition); };
  }
  const os::Job job{.words = arguments.program,
                    .variables = {"WITAN_ID=" + arguments.text("--id")},
                    .output_to = command.json ? stderr : stdout};
  const DataTransitionHandler handler = [&](DataTransition& transition) -> Result<> {
    const std::string error = run_transition(job, settings->spec.model, transition);
    log->transition(transition, error);
    if (!error.empty()) return fail(Code::Io, error);
    return {};
  };
  const Result<> result =
      run_until_signal(signals, log->stop, "witan: handing over; a second signal ends at once",
                       [&] { return participant.run_with_data(log->stop.get_token(), handler, data); });
  return result ? log->exit_code.load() : fail_with_named(command, task, result.error());
}

int control_placement(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  SignalQueue signals;
  block_broken_pipes();
  const std::string name = arguments.text("NAME");
  const std::string task = "control " + one_line_of(name);
  const Placement placement(client, name);
  if (const Result<PlacementSpec> spec = placement.spec(); !spec && !starts_despite(client, spec.error())) {
    return fail_reading_named(command, task, spec.error());
  }
  const auto log = std::make_shared<PlacementLog>(command.json);
  const Session session(client, arguments.duration("--ttl", seconds(10)));
  const ControlOptions options{.name = arguments.text("--name"),
                               .on_leading = [log](bool leads) { log->leading(leads); }};
  if (::isatty(STDERR_FILENO) == 1)
    print_error(fmt::format("Waiting to become the controller of {}. Ctrl-C stops.", name));
  const Result<> result = run_until_signal(signals, log->stop, {},
                                           [&] { return placement.control(session, log->stop.get_token(), options); });
  return result ? log->exit_code.load() : fail_with_named(command, task, result.error());
}

}  // namespace witan::cli
