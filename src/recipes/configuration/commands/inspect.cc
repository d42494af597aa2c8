// `witan config status`, `history` and `get`.
#include <algorithm>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/key_text.h"
#include "program/cli/status.h"
#include "program/cli/terminal.h"
#include "recipes/configuration/commands/commands.h"

namespace witan::cli {
namespace {

std::string config_time_text(const ConfigVersion& version) {
  return wire::time_text({version.time.time_since_epoch().count()});
}

void write_config_version(wire::JsonWriter& out, const ConfigVersion& version) {
  out.open('{').field("version", version.number).field("size", version.size).field("time", config_time_text(version));
  out.field("author", version.author).field("note", version.note).optional("restores", version.restores).close('}');
}

std::string config_remarks(const ConfigFollower& follower) {
  std::vector<std::string> remarks;
  if (follower.busy) remarks.emplace_back("is applying it");
  if (follower.accepted != 0) remarks.push_back(fmt::format("accepts {}", follower.accepted));
  if (follower.rejected != 0) {
    const bool in_use = follower.rejected == follower.version;
    remarks.push_back(fmt::format("{} {}: {}", in_use ? "fails with" : "rejects", follower.rejected, follower.reason));
  }
  if (!follower.warning.empty()) remarks.push_back(follower.warning);
  return one_line_of(fmt::format("{}", fmt::join(remarks, "; ")));
}

std::string config_status_text(const ConfigStatus& status) {
  std::string text = "no version is active\n";
  if (status.active) {
    text = fmt::format("version {} is active since {}\n", status.active->number, config_time_text(*status.active));
  }
  if (status.offered != 0) {
    text += fmt::format("version {} is {}\n", status.offered, status.canary ? "on trial at canaries" : "offered");
  }
  std::vector<std::vector<std::string>> rows = {{"FOLLOWER", "USES", "REMARKS"}};
  for (const ConfigFollower& follower : config_followers_by_name(status.followers)) {
    rows.push_back({one_line_of(follower.program), follower.version ? std::to_string(*follower.version) : "none",
                    config_remarks(follower)});
  }
  text += status.followers.empty() ? "no followers\n" : table(rows);
  for (const auto& [key, reason] : status.unreadable) {
    text += fmt::format("unreadable key {}: {}\n", one_line_of(key), one_line_of(reason));
  }
  return text;
}

std::string config_status_json(const ConfigStatus& status) {
  wire::JsonWriter out;
  out.open('{').key("active");
  if (status.active) {
    write_config_version(out, *status.active);
  } else {
    out.raw("null");
  }
  out.optional("offered", status.offered).optional("canary", status.canary);
  write_config_followers(out, status.followers);
  out.key("unreadable").open('[');
  for (const auto& [key, reason] : status.unreadable) {
    out.raw(wire::JsonObject().bytes("key", key).bytes("problem", reason).text());
  }
  return out.close(']').close('}').take() + "\n";
}

}  // namespace

std::vector<ConfigFollower> config_followers_by_name(std::vector<ConfigFollower> followers) {
  std::ranges::sort(followers, {}, &ConfigFollower::program);
  return followers;
}

void write_config_followers(wire::JsonWriter& out, const std::vector<ConfigFollower>& followers) {
  out.key("followers").open('[');
  for (const ConfigFollower& follower : config_followers_by_name(followers)) {
    out.open('{').field("id", follower.id).field("program", follower.program);
    out.key("version").raw(follower.version ? std::to_string(*follower.version) : "null");
    out.optional("busy", follower.busy).optional("accepted", follower.accepted).optional("rejected", follower.rejected);
    out.optional("reason", follower.reason).optional("warning", follower.warning).close('}');
  }
  out.close(']');
}

int config_status(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const Result<ConfigStatus> status = ConfigAdmin(client, arguments.text("NAME")).status();
  if (!status) return fail_reading_named(command, "read the status", status.error());
  if (print_now(command.json ? config_status_json(*status) : config_status_text(*status)) != kDone) return kError;
  const bool rejected =
      status->active && std::ranges::count(status->followers, status->active->number, &ConfigFollower::rejected) > 0;
  if (rejected || !status->unreadable.empty()) return kUnreadable;
  return status->active || status->offered != 0 || !status->followers.empty() ? kDone : kMissing;
}

int config_history(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const Result<std::vector<ConfigVersion>> versions = ConfigAdmin(client, arguments.text("NAME")).history();
  if (!versions) return fail_reading_named(command, "read the history", versions.error());
  if (versions->empty()) {
    print_error(fmt::format("witan: no version of {} was activated yet", arguments.text("NAME")));
    return kMissing;
  }
  std::vector<std::vector<std::string>> rows = {{"VERSION", "ACTIVATED", "BYTES", "AUTHOR", "NOTE"}};
  std::string lines;
  for (const ConfigVersion& version : *versions) {
    std::string note = version.restores == 0 ? "" : fmt::format("rollback to {}", version.restores);
    note += (note.empty() || version.note.empty() ? "" : ": ") + version.note;
    rows.push_back({std::to_string(version.number), config_time_text(version), std::to_string(version.size),
                    one_line_of(version.author), one_line_of(note)});
    wire::JsonWriter out;
    write_config_version(out, version);
    lines += out.take() + "\n";
  }
  return print_now(command.json ? lines : table(rows));
}

int config_get(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const Result<std::string> bytes = ConfigAdmin(client, arguments.text("NAME")).read(arguments.number("VERSION", 0));
  if (!bytes) return fail_reading_named(command, "read the version", bytes.error());
  return print_now(command.json ? wire::JsonObject().bytes("value", *bytes).line() : *bytes);
}

}  // namespace witan::cli
