#include "program/cli/import/import_consul.h"

#include <fmt/format.h>
#include <cstddef>
#include <string_view>
#include <vector>
#include "core/auth/tables.h"
#include "foundation/base/printable.h"
#include "foundation/http/consul_error.h"
#include "foundation/os/files/contexts.h"
#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/consul_actions.h"
#include "program/cli/import/consul_copy.h"
#include "program/cli/import/consul_sight.h"
#include "program/cli/status.h"
#include "program/cli/terminal.h"

namespace witan::cli {

namespace {

constexpr int kNotAllCarried = 3;

Result<ConsulClient> client_of_side(const ImportConsul& command, const std::string& address,
                                    const std::string& token_file) {
  GoFlags flags{.given = {{"http-addr", address}}};
  for (const auto& [name, value] : command.client_flags) {
    if (!value.empty()) flags.given.emplace_back(name, value);
  }
  if (!token_file.empty()) flags.given.emplace_back("token-file", token_file);
  return read_consul_client(flags);
}

// The flag -context overrides all variables, so that Consul's token and certificates do not replace those of the
// context.
Result<ConsulClient> client_of_target(const ImportConsul& command) {
  if (!command.uses_context()) return client_of_side(command, command.target, command.target_token_file);
  std::string context = command.target_context;
  if (context.empty()) context = TRY(os::Contexts::of_process().selected());
  GoFlags flags{.given = {{"context", context}}};
  if (!command.target.empty()) flags.given.emplace_back("http-addr", command.target);
  if (!command.target_token_file.empty()) flags.given.emplace_back("token-file", command.target_token_file);
  return read_consul_client(flags);
}

// Returns whether Consul has ACLs.
Result<bool> check_sides(const ConsulCopy& copy) {
  const bool source_has_acls = TRY(prove_full_sight(copy.source, "--token-file"));
  const bool target_has_acls = TRY(copy.command.uses_context() ? prove_administrator(copy.target)
                                                               : prove_full_sight(copy.target, "--to-token-file"));
  const wire::JsonDocument source(TRY(get_from(copy.source, ConsulUrl("agent/self"))));
  const wire::JsonDocument target(TRY(get_from(copy.target, ConsulUrl("agent/self"))));
  if (target.root()["Config"]["Revision"].text() != "witan") return fail(Code::Invalid, "--to names no Witan");
  const std::string datacenter = source.root()["Config"]["Datacenter"].text();
  if (target.root()["Config"]["Datacenter"].text() != datacenter) {
    return fail(
        Code::Invalid,
        fmt::format("start Witan as the datacenter {}, because rights and queries name it: see --consul-datacenter",
                    datacenter));
  }
  if (source_has_acls && !target_has_acls) {
    return fail(Code::Invalid,
                "Consul has ACLs, and Witan would show its data to everybody: start Witan with the same block `acl`");
  }
  return source_has_acls;
}

Result<> compare_default_policies(ConsulCopy& copy, bool with_acls) {
  const bool source_denies = with_acls && TRY(denies_by_default(copy.source));
  const bool target_denies = TRY(denies_by_default(copy.target));
  if (!source_denies && target_denies)
    copy.notes.emplace_back("the access without a token, which Witan denies: run `witan grant` for each client");
  if (!source_denies || target_denies) return {};
  return fail(Code::Invalid,
              "Consul denies by default and Witan allows, so every client could read and change the data: start Witan "
              "with acl.default_policy = deny");
}

// The rights of the token may change during the import. The code Unknown ends the import, as after an outage.
Result<ConsulAnswer> unless_filtered(Result<ConsulAnswer> answer) {
  if (!answer || !answer->is_filtered) return answer;
  return fail(Code::Unknown, "the answer is filtered by ACLs: use a token with only the policy global-management");
}

Result<> note_living_state(ConsulCopy& copy) {
  const wire::JsonDocument sessions(TRY(get_from(copy.source, ConsulUrl("session/list"))));
  if (const size_t count = sessions.root().items().size(); count > 0) {
    copy.notes.push_back(
        fmt::format("sessions and their locks ({}): stop the holders before clients use Witan", count));
  }
  copy.notes.emplace_back("the services of agents: their files or their programs register them again");
  const wire::JsonDocument roots(get_from(copy.source, ConsulUrl("connect/ca/roots")).value_or("{}"));
  if (!roots.root()["Roots"].is_blank()) copy.notes.emplace_back("the authority of the mesh: Witan makes a new root");
  return {};
}

std::string json_of_copy(const ConsulCopy& copy) {
  const auto json_of_count = [](const CopyCount& count) {
    wire::JsonObject out;
    return out.field("kind", count.kind)
        .field("found", count.found)
        .field("written", count.written)
        .field("surplus", count.surplus)
        .text();
  };
  wire::JsonObject out;
  out.field("dry_run", copy.command.dry_run).list("kinds", copy.counts, json_of_count);
  return out.field("not_carried", copy.not_carried).field("surplus", copy.surplus).field("notes", copy.notes).line();
}

std::string text_of_copy(const ConsulCopy& copy) {
  const bool is_dry = copy.command.dry_run;
  const bool has_pruned = copy.command.prunes && !is_dry;
  std::vector<std::vector<std::string>> rows = {
      {"KIND", "IN CONSUL", is_dry ? "DIFFERENT" : "WRITTEN", has_pruned ? "DELETED" : "ONLY IN WITAN"}};
  for (const CopyCount& count : copy.counts) {
    rows.push_back({std::string(count.kind), std::to_string(count.found), std::to_string(count.written),
                    std::to_string(count.surplus)});
  }
  std::string text = table(rows);
  for (const std::string& record : copy.surplus) {
    text += fmt::format("{}: {}\n", has_pruned ? "deleted" : "only in Witan", printable(record));
  }
  for (const std::string& note : copy.notes) text += fmt::format("never carried: {}\n", note);
  for (const std::string& record : copy.not_carried) text += fmt::format("not carried: {}\n", printable(record));
  if (is_dry) return text + "Nothing was written.\n";
  return text + fmt::format("All {}records were read back from Witan, and are equal.\n",
                            copy.not_carried.empty() ? "" : "other ");
}

Result<int> run_consul_import(const ImportConsul& command) {
  ConsulCopy copy{.command = command};
  copy.source = TRY(client_of_side(command, command.source, ""));
  copy.target = TRY(client_of_target(command));
  const bool with_acls = TRY(check_sides(copy));
  TRY(compare_default_policies(copy, with_acls));
  const std::string incomplete = "the import is incomplete, and can be repeated";
  TRY(note_living_state(copy));
  TRY(in_context(incomplete, copy_records(copy, with_acls)));
  TRY(in_context(incomplete, copy_entries(copy)));
  copy.progress.clear();
  const int printed = print_now(command.json ? json_of_copy(copy) : text_of_copy(copy));
  return copy.not_carried.empty() ? printed : kNotAllCarried;
}

}  // namespace

Result<std::string> get_from(const ConsulClient& client, const ConsulUrl& url) {
  return TRY(in_context(client.servers.front().text() + url.text(), unless_filtered(client.call("GET", url)))).body;
}

Result<ConsulAnswer> send_to(const ConsulClient& client, std::string_view method, const ConsulUrl& url,
                             std::string_view body) {
  Result<ConsulAnswer> answer = unless_filtered(client.call(method, url, body));
  if (answer || answer.error().code != Code::Unknown) return answer;
  return in_context(client.servers.front().text(), std::move(answer));
}

Result<> ConsulCopy::excuse(std::string_view record, const Error& error) {
  if (error.code == Code::Unknown || http::consul_error_kind(error) == http::ConsulErrorKind::NoLeader) return error;
  not_carried.push_back(fmt::format("{}: {}", record, error.message));
  return {};
}

int import_consul(const ImportConsul& command) {
  if (command.target.empty() && command.target_context.empty()) {
    const Result<std::string> selected = os::Contexts::of_process().selected();
    if (selected && selected->empty())
      return fail_usage("--to or --to-context is required, because no context is selected");
  }
  const Result<int> code = run_consul_import(command);
  if (!code) print_error("witan: " + code.error().message);
  return code.value_or(kError);
}

}  // namespace witan::cli
