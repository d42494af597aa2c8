// `witan history`.
#include <fmt/format.h>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "foundation/wire/json.h"
#include "program/archive/catalog.h"
#include "program/cli/actions.h"
#include "program/cli/key_text.h"
#include "program/cli/recovery/archive_reading.h"
#include "program/cli/recovery/backup_queries.h"
#include "program/cli/recovery/moment.h"
#include "program/cli/terminal.h"

namespace witan::cli {

namespace {

std::string history_line(const undo::Change& change, bool json) {
  std::string_view type = change.deleted ? "delete" : "put";
  if (change.only_acl) type = "acl";
  const std::string time = change.time_ms == 0 ? "" : wire::exact_time_text({change.time_ms});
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

// Selects and formats the changes below the prefix.
class HistoryLines {
 public:
  HistoryLines(const Arguments& arguments, bool json)
      : prefix_(arguments.text("PREFIX")), is_single_(arguments.has("--single")), json_(json) {}

  // Returns an empty text for a change that is not selected.
  std::string line_of(const undo::Change& change) {
    if (is_single_ && change.key != prefix_) return {};
    is_empty_ = false;
    return history_line(change, json_);
  }

  void note_if_empty() const {
    if (!is_empty_) return;
    print_error(
        fmt::format("witan: no change was found for the {} '{}'", is_single_ ? "key" : "prefix", one_line_of(prefix_)));
  }

 private:
  std::string prefix_;
  bool is_single_;
  bool json_;
  bool is_empty_ = true;
};

constexpr std::string_view kHistoryTask = "read the history";

int print_history_of_cluster(const Client& client, const ClientCommand& command, const HistoryQuery& query,
                             HistoryLines& history) {
  const Result<undo::Location> start = locate_in_cluster(client, query.since);
  if (!start) return fail_reading(command, kHistoryTask, start.error());
  const Result<undo::Location> end = query.to.is_empty() ? start : locate_in_cluster(client, query.to);
  if (!end) return fail_reading(command, kHistoryTask, end.error());
  if (query.since.is_empty() && start->revision.value > 1) {
    print_error(fmt::format("witan: the changes up to revision {} are compacted", start->revision));
  }
  std::optional<undo::ChangesRequest> request(
      {.prefix = query.prefix, .after = start->revision, .last = query.to.is_empty() ? end->current : end->revision});
  while (request) {
    auto page = call_history<undo::ChangesPage>(client, "Changes", *request);
    if (!page) return fail_reading(command, kHistoryTask, page.error());
    std::string lines;
    for (const undo::Change& change : page->changes) lines += history.line_of(change);
    if (const int code = print_now(lines); code != kDone) return code;
    request = std::move(page->next);
  }
  return kDone;
}

int print_history_of_backup(const BackupFlags& flags, const HistoryQuery& query, HistoryLines& history) {
  const Result<FoundChanges> found = read_changes_of_backup(flags, query);
  if (!found) return fail_without_advice(kHistoryTask, found.error());
  if (query.since.is_empty() && found->after.value > 1) {
    print_error(
        fmt::format("witan: the backup lacks the changes of revision {}, so the list begins after it", found->after));
  }
  for (const undo::Change& change : found->changes) print_output(history.line_of(change));
  return print_now("");  // reports an error of any line
}

Result<HistoryQuery> history_query_of(const Arguments& arguments) {
  if (!arguments.has("--from") && (arguments.has("--key-file") || arguments.has("--history"))) {
    return fail(Code::Invalid, "--key-file and --history need --from");
  }
  HistoryQuery query{.prefix = arguments.text("PREFIX"), .since = {}, .to = {}};
  if (arguments.has("--since")) query.since = TRY(parse_moment("--since", arguments.text("--since")));
  if (arguments.has("--to")) query.to = TRY(parse_moment("--to", arguments.text("--to")));
  return query;
}

int run_history(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const Result<HistoryQuery> query = history_query_of(arguments);
  if (!query) return fail_usage(query.error().message);
  HistoryLines history(arguments, command.json);
  const int code = arguments.has("--from") ? print_history_of_backup(BackupFlags::of(arguments), *query, history)
                                           : print_history_of_cluster(client, command, *query, history);
  if (code == kDone) history.note_if_empty();
  return code;
}

constexpr std::string_view kKeyHistoryHelp = R"(Examples:
  witan history /app/
      prints a line for each change, oldest first: revision, time, put, delete or acl, key, and the new or deleted value
  witan history /app/ --since 10m
      prints only the changes of the last ten minutes
  witan history /app/ --from /backups/archive --since 3h --to 2h
      reads an archive without a cluster, also the changes that the cluster has compacted

Values are cut after 256 bytes; `witan get KEY --at REVISION` prints a whole value.
)";

}  // namespace

CommandFamily history_command() {
  constexpr std::string_view kSummary = "List the past changes of the keys with a prefix.";
  using Kind = Parameter::Kind;
  const std::vector<Parameter> parameters = {
      {.name = "PREFIX", .kind = Kind::Text, .help = "the beginning of the keys", .required = true},
      {"--since", Kind::Name, "only the changes after this moment", kMomentHelp},
      {"--to", Kind::Name, "only the changes up to this moment", kMomentHelp},
      {"--from", Kind::Name, kFromFlagHelp, "BACKUP"},
      {"--key-file", Kind::Name, kKeyFileHelp, "FILE"},
      {"--history", Kind::Name, kHistoryFlagHelp, "ID"},
      {"--single", Kind::Switch, "only the key that equals PREFIX"}};
  return {"history",
          kSummary,
          {{"",
            kSummary,
            kKeyHistoryHelp,
            parameters,
            Subcommand::Program::None,
            run_history,
            {},
            {{kFlagsOfConnection, Subcommand::Rule::IdleWith, "--from"}}}}};
}

}  // namespace witan::cli
