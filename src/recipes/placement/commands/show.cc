// `witan placement show` and `plan`.
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <ranges>
#include <string>
#include <thread>

#include <fmt/format.h>

#include "client/library/boot_clock.h"
#include "foundation/wire/json.h"
#include "program/cli/actions.h"
#include "program/cli/key_text.h"
#include "program/cli/terminal.h"
#include "recipes/placement/commands/actions.h"
#include "recipes/placement/commands/spec.h"
#include "recipes/placement/commands/status_json.h"
#include "recipes/placement/commands/status_text.h"
#include "witan/placement.h"

namespace witan::cli {
namespace {

constexpr Duration kSettleProgressInterval = seconds(1);
constexpr Duration kShortestSettlePause = milliseconds(20);
constexpr Duration kLongestSettlePause = milliseconds(500);
constexpr int kSettlePausePerRead = 4;  // so that the reads of a large placement take a fifth of the time at most

PlacementView placement_view(std::string_view name, const Arguments& arguments) {
  PlacementView view{.name = name, .all = arguments.has("--all")};
  winsize size{};
  if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0) view.width = size.ws_col;
  return view;
}

std::string settle_progress(std::string_view name, const Result<DataStatus>& status) {
  if (!status) return "no server answers: " + status.error().message;
  if (!status->placement.controller.empty()) return activity_text(*status);
  return "there is no controller: " + no_controller_advice(name, status->placement.spec);
}

// The condition of --wait.
enum class SettleGoal : uint8_t { Settled, SettledAndReady };

bool has_reached(const DataStatus& status, SettleGoal goal) {
  return status.placement.settled && (goal == SettleGoal::Settled || is_placement_ready(status));
}

// Returns the first status that reaches `goal`, or the last result within `limit`. Continues while no server answers.
Result<DataStatus> wait_until_settled(const Placement& placement, std::string_view name, SettleGoal goal,
                                      Duration limit) {
  const Instant start = library::boot_now();
  Instant next_progress = start + kSettleProgressInterval;
  std::string shown;
  for (Duration pause = kShortestSettlePause;; pause = std::min(pause * 3 / 2, kLongestSettlePause)) {
    const Instant before = library::boot_now();
    Result<DataStatus> status = placement.data_status();
    const Instant now = library::boot_now();
    const Code code = status ? Code::Unavailable : status.error().code;
    const bool may_pass = code == Code::Unavailable || code == Code::Timeout || code == Code::Unknown;
    if (!may_pass || (status && has_reached(*status, goal)) || now - start >= limit) return status;
    if (now >= next_progress) {
      const std::string progress = settle_progress(name, status);
      if (progress != shown) print_error(progress);
      shown = progress;
      next_progress = now + kSettleProgressInterval;
    }
    const Duration rest = status ? std::max(pause, (now - before) * kSettlePausePerRead) : pause;
    std::this_thread::sleep_for(std::min(rest, limit - (now - start)));
  }
}

}  // namespace

int show_placement(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  if (const ClientOptions& tls = command.connection.options; !tls.key.empty() && tls.cert.empty()) {
    return fail_usage("--key is the private key of --cert; --for-key KEY shows the partition of a key");
  }
  const std::string name = arguments.text("NAME");
  const Placement placement(client, name);
  Result<DataStatus> status = placement.data_status();
  const SettleGoal goal = arguments.has("--ready") ? SettleGoal::SettledAndReady : SettleGoal::Settled;
  if (status && !has_reached(*status, goal) && arguments.has("--wait")) {
    status = wait_until_settled(placement, name, goal, arguments.duration("--wait", Wait::kForever));
  }
  if (!status) return fail_reading_named(command, "show " + one_line_of(name), status.error());

  std::string text;
  if (arguments.has("--for-key") || arguments.has("--partition")) {
    const int count = status->placement.spec.partitions;
    const auto number =
        static_cast<size_t>(arguments.number("--partition", partition_of(arguments.text("--for-key"), count)));
    if (number >= status->partitions.size()) {
      return fail_usage(fmt::format("--partition {}: {} has the partitions 0 to {}", number, name, count - 1));
    }
    text = command.json ? partition_json(*status, number) : partition_text(*status, number);
  } else {
    text = command.json ? placement_json(name, *status) : placement_text(placement_view(name, arguments), *status);
  }
  const int printed = print_now(text);
  if (!arguments.has("--wait")) return printed;
  if (!has_reached(*status, goal)) {
    print_error("witan: the time of --wait has passed; " + settle_progress(name, status));
    return kNotObtained;
  }
  if (is_placement_ready(*status)) return printed;
  print_error(fmt::format("witan: {} has settled, but is not ready: {}. --ready waits for all partitions", name,
                          activity_text(*status)));
  return kUnreadable;
}

int show_placement_plan(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const Result<SpecFlags> flags = SpecFlags::read(arguments);
  if (!flags) return fail_usage(flags.error().message);
  const std::string name = arguments.text("NAME");
  const std::string task = "plan " + one_line_of(name);
  const Placement placement(client, name);
  const Result<PlacementSettings> stored = placement.settings();
  if (!stored) return fail_reading_named(command, task, stored.error());
  if (const Result<> valid = flags->check_change(*stored); !valid) return fail_with(command, task, valid.error());
  PlanQuery query;
  for (const std::string& ids : arguments.all("--without")) {
    for (const auto id : ids | std::views::split(',')) query.without.emplace_back(id.begin(), id.end());
  }
  if (!flags->empty()) query.spec = flags->applied_to(*stored).spec;
  const Result<PlacementPlan> plan = placement.plan(query);
  if (!plan) return fail_reading_named(command, task, plan.error());
  return print_now(command.json ? open_plan_json(*plan).close('}').take() + "\n"
                                : plan_text(placement_view(name, arguments), *plan));
}

}  // namespace witan::cli
