// `witan config push` and `rollback`.
#include <unistd.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/library/boot_clock.h"
#include "foundation/os/input_file.h"
#include "program/cli/actions.h"
#include "program/cli/key_text.h"
#include "program/cli/status.h"
#include "program/cli/terminal.h"
#include "program/cli/until_signal.h"
#include "recipes/configuration/commands/commands.h"
#include "recipes/configuration/format.h"
#include "recipes/configuration/push.h"

namespace witan::cli {
namespace {

std::string push_progress_text(const PushProgress& now) {
  const auto counted = [&now](std::string_view state, std::string_view what) {
    return fmt::format("version {} is {}: {} of {} {}", now.version, state, now.done, now.total, what);
  };
  switch (now.phase) {
    case PushProgress::Phase::Waiting: break;
    case PushProgress::Phase::Offering: return counted("offered", "followers have accepted it");
    case PushProgress::Phase::Starting:
    case PushProgress::Phase::Observing: return counted("on trial", "canaries use it");
    case PushProgress::Phase::Confirming: return counted("on trial", "canaries have shown that they still run");
    case PushProgress::Phase::Spreading: return counted("active", "followers have applied it");
  }
  return "waiting for the end of another push";
}

// Prints each new state, except in the first half second, so that a quick push prints only its result.
std::function<void(const PushProgress&)> push_progress_printer() {
  return
      [quiet_until = library::boot_now() + milliseconds(500), last = std::string()](const PushProgress& now) mutable {
        const std::string text = push_progress_text(now);
        if (library::boot_now() >= quiet_until && text != last) {
          last = text;
          print_error("witan: " + text);
        }
      };
}

bool has_applied_push(const ConfigFollower& follower, const PushResult& result) {
  if (follower.rejected == result.version) return false;
  return follower.version > result.version || (follower.version == result.version && !follower.busy);
}

std::string answer_to_push(const ConfigFollower& follower, const PushResult& result) {
  const bool canary = std::ranges::binary_search(result.canaries, follower.id);
  if (follower.rejected == result.version) {
    return fmt::format("{}: {}", canary || follower.version == result.version ? "failed" : "rejected", follower.reason);
  }
  if (follower.warning == configuration::kDeparted) return follower.warning;
  if (result && !has_applied_push(follower, result)) return "not applied yet";
  if (!result && follower.accepted != result.version) return "no answer";
  return canary ? "accepted (canary)" : "accepted";
}

std::string push_result_text(const PushResult& result) {
  if (result.version == 0) return "";
  std::vector<std::vector<std::string>> rows = {{"FOLLOWER", "ANSWER"}};
  for (const ConfigFollower& follower : config_followers_by_name(result.followers)) {
    rows.push_back({one_line_of(follower.program), one_line_of(answer_to_push(follower, result))});
  }
  const std::string answers = result.followers.empty() ? "no followers\n" : table(rows);
  return result ? fmt::format("{}version {} is active\n", answers, result.version) : answers;
}

std::string push_result_json(const PushResult& result) {
  wire::JsonWriter out;
  const bool unknown = !result && result.outcome.error().code == Code::Unknown;
  out.open('{').key("activated").raw(unknown ? "null" : result ? "true" : "false").optional("version", result.version);
  if (!result) out.field("error", result.outcome.error().message);
  write_config_followers(out, result.followers);
  return out.optional("canaries", result.canaries).close('}').take() + "\n";
}

int print_push_result(const ClientCommand& command, std::string_view task, const PushResult& result) {
  const int printed = print_now(command.json ? push_result_json(result) : push_result_text(result));
  if (!result) {
    const int exit_code = fail_with(command, task, result.outcome.error());
    return result.outcome.error().code == Code::NotFound && result.version == 0 ? kMissing : exit_code;
  }
  const auto behind =
      std::ranges::count_if(result.followers, [&](const auto& each) { return !has_applied_push(each, result); });
  if (behind == 0) return printed;
  print_error(fmt::format("witan: {} of {} followers have not applied the version: see `witan config status`", behind,
                          result.followers.size()));
  return kUnreadable;
}

// Pushes `bytes`, or rolls back without them. A signal abandons the push.
int run_config_push(const Client& client, const ClientCommand& command, const Arguments& arguments,
                    std::optional<std::string> bytes) {
  SignalQueue signals;
  const std::stop_source stop;
  PushOptions options{
      .note = arguments.text("--note"), .stop = stop.get_token(), .on_progress = push_progress_printer()};
  options.canary_percent = static_cast<int>(arguments.number("--canary", 0));
  options.canary_time = arguments.duration("--canary-time", options.canary_time);
  options.timeout = arguments.duration("--wait", options.timeout);
  options.ttl = arguments.duration("--ttl", options.ttl);

  const ConfigAdmin admin(client, arguments.text("NAME"));
  const std::string_view task = bytes ? "push" : "roll back";
  const auto work = [&] {
    return bytes ? admin.push(*std::move(bytes), options) : admin.rollback(arguments.number("VERSION", 0), options);
  };
  int stopped_by = 0;
  const PushResult result = run_with_signals(signals, work, [&](int signal) {
    if (stopped_by == 0) stopped_by = signal;
    stop.request_stop();
  });
  const int exit_code = print_push_result(command, task, result);
  return stopped_by != 0 && !result ? kSignal + stopped_by : exit_code;
}

// The first push to a name without a follower looks like a push to a misspelt name.
Result<> check_push_target(const Client& client, const Arguments& arguments) {
  if (arguments.has("--create")) return {};
  const ConfigStatus status = TRY(ConfigAdmin(client, arguments.text("NAME")).status());
  if (status.active || status.offered != 0 || !status.followers.empty() || !status.unreadable.empty()) return {};
  return fail(Code::NotFound, fmt::format("{} has neither a version nor a follower: check the name, or add --create",
                                          one_line_of(arguments.text("NAME"))));
}

}  // namespace

int config_push(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  constexpr size_t kMaxMiB = configuration::kMaxVersionBytes >> 20;
  const std::string file = arguments.text("FILE");
  Result<std::string> bytes = file == "-" ? os::read_to_end(STDIN_FILENO, kMaxMiB) : os::read_whole_file(file, kMaxMiB);
  // The command before a pipe may have failed.
  if (bytes && bytes->empty() && !arguments.has("--allow-empty")) {
    bytes = fail(Code::Invalid, "the input is empty; add --allow-empty if that is intended");
  }
  if (bytes) {
    const Result<> exists = check_push_target(client, arguments);
    if (exists) return run_config_push(client, command, arguments, *std::move(bytes));
    return print_push_result(command, "push", {.outcome = exists});
  }
  const bool too_large = bytes.error().code == Code::Exhausted;
  print_error(fmt::format("witan: cannot push {}: {}{}", file, bytes.error().message,
                          too_large ? ", which is the limit of a version: split the configuration" : ""));
  return kError;
}

int config_rollback(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  return run_config_push(client, command, arguments, std::nullopt);
}

}  // namespace witan::cli
