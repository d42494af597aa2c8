// `witan get`, `put`, `delete` and `watch`.
#include <unistd.h>

#include <cstdio>
#include <memory>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/printable.h"
#include "foundation/os/input_file.h"
#include "program/cli/actions.h"
#include "program/cli/ending.h"
#include "program/cli/key_text.h"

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

}  // namespace

int act(const Client& client, const ClientCommand& command, const Get& options) {
  const std::string task = "read " + one_line_of(options.key);
  if (options.prefix) {
    const Result<Listing> listing = client.list(options.key);
    if (!listing) return fail_reading(command, task, listing.error());
    std::string lines;
    for (const Entry& entry : listing->entries) lines += line_of(entry, command, options.keys_only);
    return print_now(lines);
  }
  const Result<Entry> entry = client.get(options.key);
  if (!entry && entry.error().code == Code::NotFound) return fail_missing(options.key);
  if (!entry) return fail_reading(command, task, entry.error());
  const bool raw = !command.json && !options.keys_only;
  return print_now(raw ? raw_value(entry->value) : line_of(*entry, command, options.keys_only));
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
  if (options.prefix) {
    const Result<Revision> revision = client.transaction().erase_all(options.key).commit();
    if (!revision) return fail_with(command, task, revision.error());
  } else {
    const Result<bool> existed = client.erase(options.key);
    if (!existed) return fail_with(command, task, existed.error());
    if (!*existed) return fail_missing(options.key);
  }
  return print_now(command.json ? "{\"deleted\":true}\n" : "deleted\n");
}

int act(const Client& client, const ClientCommand& command, const WatchKeys& options) {
  const std::string task = "watch " + one_line_of(options.key);
  if (const Result<> found = find_server(client); !found) return fail_reading(command, task, found.error());
  const auto ending = std::make_shared<Ending>();
  const auto on_changes = [ending, command, options, task](const Result<Changes>& changes) {
    if (!changes && changes.error().code == Code::OutOfRange) {
      std::fprintf(stderr, "witan: %s\nRead the keys with `witan get`, and watch without --from.\n",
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
