// `witan list`: the services, queues, placements, configurations, locks, groups and leases of a cluster.
//
// The store has no index of recipes. So each command reads the names of all keys below its prefix, and then only the
// values of the recipes that it has recognized. The commands use only etcd's API, so they also work on etcd.
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/str_join.h>
#include <fmt/format.h>

#include "client/connection/error_kind.h"
#include "foundation/proto/etcd/rpc.pb.h"
#include "foundation/wire/json.h"
#include "program/cli/actions.h"
#include "program/cli/cluster/calls.h"
#include "program/cli/inventory/key_scan.h"
#include "program/cli/inventory/recipe_reader.h"
#include "program/cli/inventory/registry_copy.h"
#include "program/cli/key_text.h"
#include "program/cli/status.h"
#include "program/cli/terminal.h"
#include "services/discovery/rows.h"
#include "services/inventory/key_forms.h"
#include "services/inventory/recipe_keys.h"
#include "services/inventory/recipe_state.h"
#include "services/status/cluster_status.h"

namespace witan::cli {
namespace listing {
namespace {

using inventory::LockForm;
using inventory::RecipeKind;
using inventory::RecipeState;

// One row, for a table and for JSON. The title of a column is the name of its field in capitals.
class Row {
 public:
  Row& text(std::string_view name, std::string_view bytes) {
    return add(name, bytes.empty() ? "-" : one_line_of(bytes), json_field(name, bytes));
  }
  // Only the table cuts the value, or shows its `meaning` instead.
  Row& value(std::string_view bytes, std::string_view meaning = {}) {
    constexpr size_t kShownBytes = 60;
    text("value", bytes);
    const std::string_view shown = meaning.empty() ? bytes : meaning;
    if (!shown.empty())
      cells_.back() = one_line_of(shown.substr(0, kShownBytes)) + (shown.size() > kShownBytes ? "..." : "");
    return *this;
  }
  Row& number(std::string_view name, uint64_t count) {
    return add(name, std::to_string(count), fmt::format(R"("{}":{})", name, count));
  }
  Row& problems(const std::vector<std::string>& texts) {
    return add("problems", texts.empty() ? "-" : absl::StrJoin(texts, ", "),
               wire::JsonWriter().field("problems", texts).take());
  }
  void only_in_json(std::string field) { fields_.push_back(std::move(field)); }

  const std::vector<std::string>& titles() const { return titles_; }
  const std::vector<std::string>& cells() const { return cells_; }
  std::string json() const { return '{' + absl::StrJoin(fields_, ",") + "}\n"; }

 private:
  Row& add(std::string_view name, std::string cell, std::string field) {
    titles_.push_back(absl::AsciiStrToUpper(std::string(name)));
    cells_.push_back(std::move(cell));
    fields_.push_back(std::move(field));
    return *this;
  }

  std::vector<std::string> titles_;
  std::vector<std::string> cells_;
  std::vector<std::string> fields_;
};
using Rows = std::vector<Row>;

// The names of services, nodes and Consul's entries are parts of the registry's keys, and may look like any recipe.
bool is_of_registry(const client::KeyValue& key) { return key.key.starts_with(registry::kRoot); }

template <RecipeKind Kind>
Result<Rows> read_recipes(const Client& client, const std::string& prefix) {
  std::set<std::string> names;
  TRY(scan_names(client, prefix, [&](const client::KeyValue& key) {
    const auto part = inventory::recipe_key_of(key.key);
    if (part && part->kind == Kind && RecipeState::proves_existence(*part) && !is_of_registry(key)) {
      names.emplace(part->name);
    }
  }));
  Rows rows;
  if (names.empty()) return rows;
  RecipeReader reader(client, Kind);
  for (const std::string& name : names) {
    const inventory::Summary summary = TRY(reader.read(name));
    Row& row = rows.emplace_back().text("name", name);
    for (const auto& [figure, value] : summary.figures) row.number(figure, value);
    row.problems(summary.problems);
    if (!summary.stalls.empty()) row.only_in_json(R"("stalls":)" + summary.stalls_json());
  }
  if (Kind == RecipeKind::Queue && reader.lacks_times()) {
    print_error("witan: this server does not send the ages of keys, so running tasks are not checked for progress");
  }
  return rows;
}

Result<Rows> read_services(const Client& client, const std::string& name) {
  const RegistryCopy copy = TRY(read_registry_for(client, name));
  Rows rows;
  for (const discovery::ServiceHealth& service : copy.health()) {
    if (!name.empty() && registry::segment(name) != registry::segment(service.name)) continue;
    Row& row = rows.emplace_back().text("name", service.name);
    for (const auto status : {registry::Status::Passing, registry::Status::Warning, registry::Status::Critical}) {
      row.number(status_name(status), service.count(status));
    }
    row.problems(service.problems());
    if (!service.loss) continue;
    row.only_in_json(json_field("lost", name_of(service.loss->cause)));
    row.only_in_json(json_field("key", discovery::loss_key(service.name)));
  }
  if (!copy.has_losses && (name.empty() || rows.empty())) {
    print_error(fmt::format("witan: crashed services are left out, because you may not read {}", registry::kRoot));
  }
  return rows;
}

using LockId = std::pair<std::string, LockForm>;

// A lock or a group. Each client that holds, waits or belongs has one key.
struct Lock {
  inventory::LockKind kind;
  uint64_t clients = 0;
  Revision oldest = 0;  // the create revision of the key that the next two fields describe
  std::string session{};
  std::string value{};
};
using Locks = std::map<LockId, Lock>;

std::optional<LockId> lock_id_of(const client::KeyValue& key) {
  if (key.lease == 0 || is_of_registry(key)) return std::nullopt;
  const auto lock = inventory::lock_key_of(key.key, key.lease);
  return lock ? std::optional(LockId(lock->name, lock->form)) : std::nullopt;
}

Result<Locks> read_locks_and_groups(const Client& client, const std::string& prefix) {
  // Each range reaches from the first to the last key of a lock, because its folder may also have much other data.
  std::map<LockId, client::RangeRequest> ranges;
  TRY(scan_names(client, prefix, [&](const client::KeyValue& key) {
    const std::optional<LockId> id = lock_id_of(key);
    if (id) ranges.try_emplace(*id, client::RangeRequest{.key = key.key}).first->second.range_end = key.key + '\0';
  }));
  Locks locks;
  for (const auto& [id, range] : ranges) {
    TRY(scan_range(client, range, [&](const client::KeyValue& key) {
      if (lock_id_of(key) != id) return;
      Lock& lock = locks.try_emplace(id, Lock{inventory::LockKind(id.second)}).first->second;
      lock.kind.add_value(key.value);
      ++lock.clients;
      if (lock.clients > 1 && key.create_revision >= lock.oldest) return;
      lock.oldest = key.create_revision;
      lock.session = fmt::format("{:x}", key.lease);
      lock.value = key.value;
    }));
  }
  return locks;
}

// The session that holds a lock of Consul is not in the entry, but in a key of the registry with the entry's name.
Result<> add_consul_locks(const Client& client, const std::string& prefix, Locks& locks) {
  return scan_prefix(client, std::string(discovery::kAttributes) + prefix, [&](const client::KeyValue& key) {
    std::string session = discovery::decode_attributes(key.value).session;
    if (session.empty()) return;
    locks.emplace(LockId(key.key.substr(discovery::kAttributes.size()), LockForm::Entry),
                  Lock{.kind = inventory::LockKind(LockForm::Entry), .clients = 1, .session = std::move(session)});
  });
}

// Explains the record of a placement's controller. Returns an empty text for any other lock.
std::string controller_of(const std::string& lock, std::string_view value) {
  const std::string folder = lock + '/';
  if (!folder.ends_with(inventory::placement::kControllers)) return {};
  const std::string placement = folder.substr(0, folder.size() - inventory::placement::kControllers.size());
  const std::string name = wire::JsonDocument(value).root()["name"].text();
  return name.empty() ? "" : fmt::format("controller of {}: {}", placement, name);
}

Result<Rows> read_locks(const Client& client, const std::string& prefix) {
  Locks locks = TRY(read_locks_and_groups(client, prefix));
  if (const Result<> added = add_consul_locks(client, prefix, locks); !added) {
    if (added.error().code != Code::Refused) return added.error();
    print_error(
        fmt::format("witan: Consul's locks are left out, because you may not read {}/", discovery::kAttributes));
  }
  Rows rows;
  for (const auto& [id, lock] : locks) {
    if (lock.kind.is_group()) continue;
    Row& row = rows.emplace_back().text("name", id.first).text("kind", lock.kind.name());
    row.number("clients", lock.clients)
        .text("holder", lock.session)
        .value(lock.value, controller_of(id.first, lock.value));
  }
  return rows;
}

Result<Rows> read_groups(const Client& client, const std::string& prefix) {
  const Locks locks = TRY(read_locks_and_groups(client, prefix));
  Rows rows;
  for (const auto& [id, lock] : locks) {
    if (lock.kind.is_group()) rows.emplace_back().text("name", id.first).number("members", lock.clients);
  }
  return rows;
}

template <class Response>
Result<Response> ask_about_leases(const Client& client, const std::string& method, const std::string& request) {
  return parse_response<Response>(
      TRY(call_member(client, "/etcdserverpb.Lease/" + method, request, client::Api::Effect::Reads)));
}

Result<Rows> read_leases(const Client& client, const std::string& prefix) {
  struct Owned {
    uint64_t keys = 0;
    std::string first;
  };
  std::map<int64_t, Owned> leases;
  TRY(scan_names(client, prefix, [&](const client::KeyValue& key) {
    if (key.lease == 0) return;
    ++leases.try_emplace(key.lease, Owned{.first = key.key}).first->second.keys;
  }));
  if (prefix.empty()) {  // adds the leases without a key
    const auto all = TRY(ask_about_leases<etcdserverpb::LeaseLeasesResponse>(client, "LeaseLeases", ""));
    for (const auto& lease : all.leases()) leases.try_emplace(lease.id());
  }
  constexpr size_t kQuietLeases = 2000;  // each takes a round trip
  Progress progress;
  Rows rows;
  for (const auto& [id, owned] : leases) {
    if (leases.size() > kQuietLeases) progress.show("reading the leases", rows.size(), leases.size());
    etcdserverpb::LeaseTimeToLiveRequest request;
    request.set_id(id);
    const auto time = TRY(ask_about_leases<etcdserverpb::LeaseTimeToLiveResponse>(client, "LeaseTimeToLive",
                                                                                  request.SerializeAsString()));
    if (time.ttl() < 0) continue;  // the lease has ended meanwhile, or is a session that etcd's API does not show
    Row& row = rows.emplace_back().text("lease", fmt::format("{:x}", id));
    row.number("ttl_s", time.grantedttl()).number("remaining_s", time.ttl());
    row.number("keys", owned.keys).text("first_key", owned.first);
  }
  return rows;
}

// No lease expires during the hold after a restore, so the programs of the backup seem to run.
void warn_of_hold(const Client& client) {
  const Result<std::string> answer =
      call_member(client, "/etcdserverpb.Maintenance/Status", "", client::Api::Effect::Reads);
  if (!answer) return;  // etcd denies the call to an ordinary user, and has no hold
  const auto status = parse_response<etcdserverpb::StatusResponse>(*answer).value_or(etcdserverpb::StatusResponse());
  for (const std::string& error : status.errors()) {
    if (!error.contains(health::kWritesHeld)) continue;
    print_error(
        "witan: writes are held after a restore, so this list shows the backup, and the present state is unknown");
  }
}

int print_rows(const Client& client, const ClientCommand& command, const std::string& prefix,
               const Result<Rows>& rows) {
  if (!rows) {
    fail_reading(command, "read the list", rows.error());
    if (rows.error().code == Code::Refused) {
      print_error("witan: the list reads all keys below its PREFIX; name a prefix whose keys you may all read");
    }
    return kError;
  }
  warn_of_hold(client);
  if (command.json) {
    std::string lines;
    for (const Row& row : *rows) lines += row.json();
    return print_now(lines);
  }
  if (rows->empty()) {
    print_error(prefix.empty() ? "witan: there are none" : "witan: there are none below " + prefix);
    return kDone;
  }
  std::vector<std::vector<std::string>> lines = {rows->front().titles()};
  for (const Row& row : *rows) lines.push_back(row.cells());
  return print_now(table(lines));
}

constexpr std::string_view kHelp = R"(Examples:
  witan list queues
      prints each queue with its workers, its tasks by state, and its problems
  witan list locks /shop/
      reads only the keys below /shop/, and so needs only the permission to read those
  witan list placements --json
      prints one object of JSON for each placement

Of a placement, UNAVAILABLE counts partitions, and SERVING, MISSING and FAILED count replicas.
Of a lock, CLIENTS counts holders and waiters, and HOLDER is the lease or session of the oldest client.
`witan session end HOLDER` frees the lock.
)";

using ReadRows = Result<Rows> (*)(const Client&, const std::string&);

// The prefix /shop also selects /shopping, so a permission on /shop/ does not cover the prefix.
int print_list(const Client& client, const ClientCommand& command, const std::string& prefix, ReadRows read) {
  const Result<Rows> rows = read(client, prefix);
  const bool is_denied = !rows && client::error_kind(rows.error()) == client::ErrorKind::PermissionDenied;
  if (!is_denied || prefix.empty() || prefix.ends_with('/')) return print_rows(client, command, prefix, rows);
  const std::string folder = prefix + '/';
  const Result<Rows> in_folder = read(client, folder);
  if (in_folder) {
    print_error(fmt::format("witan: this list covers only {}, because you may not read all keys that begin with {}",
                            one_line_of(folder), one_line_of(prefix)));
  }
  return print_rows(client, command, folder, in_folder);
}

template <ReadRows Read>
Subcommand list_of(std::string_view name, std::string_view summary) {
  const auto run = [](const Client& client, const ClientCommand& command, const Arguments& arguments) {
    return print_list(client, command, arguments.text("PREFIX"), Read);
  };
  const Parameter prefix{.name = "PREFIX", .help = "the beginning of the keys to search (default: all keys)"};
  return {name, summary, kHelp, {prefix}, Subcommand::Program::None, run};
}

constexpr std::string_view kHelpOfServices = R"(Examples:
  witan list services
      prints each service with its instances by health, and also the services whose instances have all crashed

A crashed service is listed until it has an instance again, or for three days.
`witan del /witan/lost-services/NAME` clears the report of a service that you no longer run.
)";

Subcommand list_of_services() {
  const auto run = [](const Client& client, const ClientCommand& command, const Arguments& arguments) {
    const Result<Rows> rows = read_services(client, arguments.text("NAME"));
    return rows ? print_rows(client, command, "", rows) : fail_reading(command, "read the registry", rows.error());
  };
  const Parameter name{.name = "NAME", .help = "the service (default: all)"};
  return {"services", "Print the services with their problems.", kHelpOfServices, {name}, Subcommand::Program::None,
          run};
}

std::vector<Subcommand> all_lists() {
  return {list_of_services(),
          list_of<read_recipes<RecipeKind::Queue>>("queues", "Print the task queues with their workers and tasks."),
          list_of<read_recipes<RecipeKind::Placement>>("placements", "Print the placements with their replicas."),
          list_of<read_recipes<RecipeKind::Configuration>>("configurations",
                                                           "Print the configurations with their followers."),
          list_of<read_locks>("locks", "Print the locks, elections, semaphores and barriers with their holders."),
          list_of<read_groups>("groups", "Print the groups with the number of their members."),
          list_of<read_leases>("leases", "Print the leases with their remaining time and their keys.")};
}

}  // namespace
}  // namespace listing

CommandFamily list_commands() {
  return {"list", "List services, queues, placements, configurations, locks, groups or leases.", listing::all_lists()};
}

}  // namespace witan::cli
