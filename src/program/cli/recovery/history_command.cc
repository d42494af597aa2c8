// `witan history`.
#include <fmt/format.h>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include "foundation/wire/json.h"
#include "program/archive/catalog.h"
#include "program/cli/actions.h"
#include "program/cli/key_text.h"
#include "program/cli/recovery/moment.h"
#include "program/cli/terminal.h"

namespace witan::cli {

namespace {

std::string history_line(const undo::Change& change, bool json) {
  std::string_view type = change.deleted ? "delete" : "put";
  if (change.only_acl) type = "acl";
  const std::string time = change.time_ms == 0 ? "" : archive::exact_time_text({change.time_ms});
  const bool is_cut = change.size > change.value.size();
  if (!json) {
    return fmt::format("{}\t{}\t{}\t{}\t{}{}\n", change.revision, time.empty() ? "-" : time, type,
                       one_line_of(change.key), one_line_of(change.value), is_cut ? "…" : "");
  }
  wire::JsonWriter out;
  out.open('{').field("revision", change.revision.value).optional("time", time).field("type", type);
  out.raw(json_field("key", change.key)).raw(json_field("value", change.value)).field("size", change.size);
  return out.optional("truncated", is_cut).optional("leased", change.leased).close('}').take() + '\n';
}

int run_history(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  constexpr std::string_view kTask = "read the history";
  const Result<undo::Moment> since =
      arguments.has("--since") ? parse_moment("--since", arguments.text("--since")) : undo::Moment();
  if (!since) return fail_usage(since.error().message);
  const Result<undo::Location> start = locate_in_cluster(client, *since);
  if (!start) return fail_reading(command, kTask, start.error());
  if (!arguments.has("--since") && start->revision.value > 1) {
    print_error(fmt::format("witan: the changes up to revision {} are compacted", start->revision));
  }
  std::optional<undo::ChangesRequest> request(
      {.prefix = arguments.text("PREFIX"), .after = start->revision, .last = start->current});
  while (request) {
    auto page = call_history<undo::ChangesPage>(client, "Changes", *request);
    if (!page) return fail_reading(command, kTask, page.error());
    std::string lines;
    for (const undo::Change& change : page->changes) lines += history_line(change, command.json);
    if (const int code = print_now(lines); code != kDone) return code;
    request = std::move(page->next);
  }
  return kDone;
}

constexpr std::string_view kKeyHistoryHelp = R"(Examples:
  witan history /app/
      prints a line for each change, oldest first: revision, time, put, delete or acl, key, and the new or deleted value
  witan history /app/ --since 10m
      prints only the changes of the last ten minutes

Values are cut after 256 bytes; `witan get KEY --at REVISION` prints a whole value.
)";

}  // namespace

CommandFamily history_command() {
  constexpr std::string_view kSummary = "List the past changes of the keys with a prefix.";
  const Parameter prefix{
      .name = "PREFIX", .kind = Parameter::Kind::Text, .help = "the beginning of the keys", .required = true};
  const Parameter since{"--since", Parameter::Kind::Name, "only the changes after this moment", kMomentHelp};
  return {
      "history", kSummary, {{"", kSummary, kKeyHistoryHelp, {prefix, since}, Subcommand::Program::None, run_history}}};
}

}  // namespace witan::cli
