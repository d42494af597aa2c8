// `witan get`, `put`, `delete` and `watch`.
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>

#include <fmt/format.h>

#include <vector>
#include "client/connection/pager.h"
#include "client/library/engine.h"
#include "foundation/base/printable.h"
#include "foundation/os/input_file.h"
#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/ending.h"
#include "program/cli/keep_trying.h"
#include "program/cli/key_text.h"
#include "program/cli/recovery/backup_queries.h"
#include "program/cli/recovery/moment.h"
#include "program/cli/recovery/undo_hint.h"
#include "program/cli/terminal.h"

namespace witan::cli {
namespace {

constexpr size_t kLongestValueMiB = 64;  // more than any server accepts

// A single value is printed unchanged, so that `witan get KEY > FILE` restores a file.
std::string raw_value(const std::string& value) {
  const bool needs_newline = ::isatty(STDOUT_FILENO) == 1 && !value.ends_with('\n');
  return needs_newline ? value + "\n" : value;
}

std::string line_of(const Entry& entry, const ClientCommand& command, bool keys_only) {
  if (command.json) return (keys_only ? "{" + json_field("key", entry.key) + "}" : json_of(entry)) + "\n";
  const std::string key = one_line_of(entry.key);
  return keys_only ? key + "\n" : fmt::format("{}\t{}\n", key, one_line_of(entry.value));
}

std::string line_of(const Change& change, bool json) {
  if (json) return json_of(change) + "\n";
  const std::string key = one_line_of(change.entry.key);
  return change.deleted ? fmt::format("delete\t{}\n", key)
                        : fmt::format("put\t{}\t{}\n", key, one_line_of(change.entry.value));
}

Result<std::string> read_value() {
  if (::isatty(STDIN_FILENO) == 1) std::fputs("Type the value, and end it with Ctrl-D:\n", stderr);
  return os::read_to_end(STDIN_FILENO, kLongestValueMiB);
}

int fail_missing(const std::string& key) {
  std::fprintf(stderr, "witan: the key %s does not exist\n", one_line_of(key).c_str());
  return kMissing;
}

// A revision needs no call, so that it also works with etcd.
Result<Revision> revision_of_moment(const Client& client, const undo::Moment& moment) {
  if (moment.revision) return moment.revision->value;
  return TRY(locate_in_cluster(client, moment)).revision.value;
}

// Reads a page at a time. Without a moment, all pages have the revision of the first page.
Result<FoundKeys> read_at(const Client& client, const Get& options, const undo::Moment& moment) {
  client::RangeRequest request{.key = options.key.empty() ? std::string(1, '\0') : options.key};
  if (options.prefix) request.range_end = client::prefix_end(options.key);
  if (options.at) request.revision = TRY(revision_of_moment(client, moment));
  library::Engine& engine = *library::Access::engine(client);
  client::PageSize size;
  std::vector<Entry> entries;
  for (;;) {
    request.limit = std::min(size.keys(), options.limit.value_or(INT64_MAX) - std::ssize(entries));
    auto read = engine.wait<client::RangeResponse>(
        [&](client::Api& api, auto done) { api.range(request, engine.timeout(), std::move(done)); });
    if (!read && read.error().code == Code::Exhausted && request.limit > 1) {
      size.on_error(read.error());
      continue;
    }
    client::RangeResponse page = TRY(std::move(read));
    if (request.revision == 0) request.revision = page.header.revision;
    size_t bytes = 0;
    for (client::KeyValue& kv : page.kvs) {
      bytes += kv.key.size() + kv.value.size();
      entries.push_back({std::move(kv.key), std::move(kv.value), kv.create_revision, kv.mod_revision, kv.version});
    }
    if (!page.more || page.kvs.empty() || options.limit == std::ssize(entries))
      return FoundKeys{std::move(entries), page.more};
    size.on_page(std::ssize(page.kvs), bytes);
    request.key = entries.back().key + '\0';
  }
}

Result<std::vector<Entry>> read_now(const Client& client, const Get& options) {
  if (options.prefix) return TRY(client.list(options.key)).entries;
  Result<Entry> entry = client.get(options.key);
  if (!entry && entry.error().code == Code::NotFound) return std::vector<Entry>();
  if (!entry) return entry.error();
  return std::vector<Entry>{std::move(*entry)};
}

Result<FoundKeys> find_keys(const Client& client, const Get& options, const undo::Moment& moment) {
  if (options.from) return read_keys_of_backup(*options.from, options, moment);
  if (options.at || options.limit) return read_at(client, options, moment);
  return FoundKeys{TRY(read_now(client, options))};
}

}  // namespace

int act(const Client& client, const ClientCommand& command, const Get& options) {
  const std::string task = "read " + one_line_of(options.key);
  const Result<undo::Moment> moment = options.at ? parse_moment("--at", *options.at) : undo::Moment();
  if (!moment) return fail_usage(moment.error().message);
  const Result<FoundKeys> found = find_keys(client, options, *moment);
  if (!found)
    return options.from ? fail_without_advice(task, found.error()) : fail_reading(command, task, found.error());
  const std::vector<Entry>& entries = found->entries;
  if (!options.prefix && entries.empty()) return fail_missing(options.key);
  if (!options.prefix && !command.json && !options.keys_only) return print_now(raw_value(entries.front().value));
  std::string lines;
  for (const Entry& entry : entries) lines += line_of(entry, command, options.keys_only);
  const int printed = print_now(lines);
  if (found->more) print_error(fmt::format("witan: more keys exist; --limit {} has left them out", entries.size()));
  return printed;
}

int act(const Client& client, const ClientCommand& command, const Put& options) {
  const std::string task = "write " + one_line_of(options.key);
  Result<std::string> value = options.value ? Result<std::string>(*options.value) : read_value();
  if (!value) return fail_with(command, task, value.error());
  const Result<Revision> revision = client.put(options.key, *std::move(value));
  if (!revision) return fail_with(command, task, revision.error());
  return print_now(command.json ? fmt::format("{{\"revision\":{}}}\n", *revision)
                                : fmt::format("revision {}\n", *revision));
}

int act(const Client& client, const ClientCommand& command, const Delete& options) {
  const std::string task = "delete " + one_line_of(options.key);
  const client::DeleteRangeRequest request{.key = options.key,
                                           .range_end = options.prefix ? client::prefix_end(options.key) : ""};
  library::Engine& engine = *library::Access::engine(client);
  const auto response = engine.wait<client::DeleteRangeResponse>(
      [&](client::Api& api, auto done) { api.delete_range(request, engine.timeout(), std::move(done)); });
  if (!response) return fail_with(command, task, response.error());
  const auto count = static_cast<size_t>(response->deleted);
  const Revision revision = response->header.revision;
  if (count == 0 && !options.prefix) return fail_missing(options.key);
  if (command.json)
    return print_now(
        wire::JsonObject().field("deleted", count > 0).field("count", count).field("revision", revision).line());
  std::string text = options.prefix ? fmt::format("deleted {}\n", counted(count, "key")) : "deleted\n";
  if (count > 0 && ::isatty(STDOUT_FILENO) == 1) {
    text += line_of(UndoHint{options.key, !options.prefix, revision - 1}, command.connection);
  }
  return print_now(text);
}

int act(const Client& client, const ClientCommand& command, const WatchKeys& options) {
  const std::string task = "watch " + one_line_of(options.key);
  if (const Result<> found = check_start(client); !found) return fail_reading(command, task, found.error());
  const auto ending = std::make_shared<Ending>();
  const auto on_changes = [ending, command, options, task](const Result<Changes>& changes) {
    if (!changes && changes.error().code == Code::OutOfRange) {
      std::fprintf(stderr, "witan: %s\nRead the keys with `witan get`, and start a new watch without --from.\n",
                   printable(changes.error().message).c_str());
      return ending->end(kError);
    }
    if (!changes) return ending->end(fail_reading(command, task, changes.error()));
    std::string lines;
    for (const Change& change : changes->changes) {
      if (options.prefix || change.entry.key == options.key) lines += line_of(change, command.json);
    }
    if (!lines.empty() && print_now(lines) != kDone) ending->end(kError);
  };
  const Watch subscription = client.watch(options.key, on_changes, options.from);
  return ending->wait();
}

}  // namespace witan::cli
