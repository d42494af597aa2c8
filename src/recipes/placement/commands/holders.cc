// `witan placement holders`, `admit` and `remove-holder`: the commands of the primary of a strict placement.
#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/key_text.h"
#include "program/cli/terminal.h"
#include "recipes/placement/commands/actions.h"
#include "recipes/placement/commands/data_text.h"
#include "recipes/placement/commands/spec.h"
#include "recipes/placement/commands/status_json.h"
#include "witan/holding.h"
#include "witan/placement.h"

namespace witan::cli {
namespace {

constexpr int kTooFewHolders = 3;  // the exit code with which `witan status` also reports problems

HolderSet holder_set_of(const Client& client, const Arguments& arguments) {
  const Placement placement(client, arguments.text("NAME"));
  return {placement, static_cast<int>(arguments.number("--partition", 0)), arguments.number("--fencing-token", 0)};
}

// A lost role has an exit code of its own, because the primary must then stop instead of retrying.
int fail_as_primary(const ClientCommand& command, std::string_view task, const Error& error) {
  const int code = fail_with_named(command, task, error);
  return is_lost(error) ? int{kLost} : code;
}

}  // namespace

int list_holders(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  constexpr std::string_view kTask = "read the holders";
  const Result<PlacementSettings> settings = Placement(client, arguments.text("NAME")).settings();
  if (!settings) return fail_reading_named(command, kTask, settings.error());
  const Result<PartitionData> data = holder_set_of(client, arguments).read();
  if (!data) return fail_as_primary(command, kTask, data.error());

  const int printed = print_now(command.json ? holders_json(*data, settings->durability) : holder_lines(data->holders));
  const int least = settings->durability.min_holders;
  if (printed != kDone || std::cmp_greater_equal(data->holders.size(), least)) return printed;
  print_error(fmt::format("witan: the partition has {}, but a write needs {}; admit a replica, or lower --min-holders",
                          counted(data->holders.size(), "holder"), least));
  return kTooFewHolders;
}

int admit_holder(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const Result<> admitted = holder_set_of(client, arguments).admit(arguments.text("TICKET"));
  if (!admitted) return fail_as_primary(command, "admit the replica", admitted.error());
  return print_now(command.json ? wire::JsonObject().field("holder", true).line() : "The replica is a holder.\n");
}

int remove_holder(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const std::string id = arguments.text("ID");
  const std::string task = "remove the holder " + one_line_of(id);
  const HolderSet holders = holder_set_of(client, arguments);
  const Result<PartitionData> before = holders.read();
  if (!before) return fail_as_primary(command, task, before.error());
  // An id that is no holder is removed, too, so that a retry succeeds and a late admission fails.
  const Result<> removed = holders.remove(id);
  if (!removed) return fail_as_primary(command, task, removed.error());

  const bool was_holder = std::ranges::count(before->holders, id, &Holder::id) > 0;
  if (command.json) return print_now(wire::JsonObject().field("holder", false).field("removed", was_holder).line());
  if (was_holder) return print_now(fmt::format("Removed {} from the holders.\n", one_line_of(id)));
  return print_now(fmt::format("{} was not a holder, so the holders are unchanged.\n", one_line_of(id)));
}

}  // namespace witan::cli
