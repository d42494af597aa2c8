// `witan services`.
#include <cstdio>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "foundation/wire/json.h"
#include "program/cli/actions.h"
#include "program/cli/follow_service.h"
#include "program/cli/inventory/registry_copy.h"
#include "program/cli/keep_trying.h"
#include "program/cli/key_text.h"
#include "program/cli/status.h"
#include "services/registry/catalog.h"

namespace witan::cli {
namespace {

constexpr std::string_view kServicesHelp = R"(Examples:
  witan services
      prints each instance with its address, its health, and the members that run its checks
  witan services --json
      prints an object for each instance, which also has its tags, its key and the output of its checks
  witan services --problems
      prints each key of the registry that readers skip, a tab and the reason
  witan services web --follow web.json --guard --reload 'date >> changes.log'
      keeps the usable instances in a file of JSON until a signal, also if most of them expire or vanish at once
)";

// The member that runs the check; empty if there is none.
std::string_view runner_of(const registry::Check& check, const RegistryCopy& copy) {
  if (check.probe.kind == registry::CheckKind::Script) return check.node;
  return check.probe.uses_network() ? registry::checker_of(check, copy.checkers) : std::string_view();
}

std::string check_summary(const registry::Check& check, const RegistryCopy& copy) {
  const std::string_view status = status_name(check.status);
  if (check.origin == registry::kOriginAgent) return fmt::format("{} ({} of the agent)", status, check.id);
  if (check.probe.kind == registry::CheckKind::Manual) return fmt::format("{} (set by a client)", status);
  if (check.probe.kind == registry::CheckKind::Ttl) return fmt::format("{} (ttl)", status);
  const std::string_view member = runner_of(check, copy);
  return fmt::format("{} ({} by {})", status, kind_name(check.probe.kind), member.empty() ? "no member" : member);
}

std::string instance_table(const std::vector<registry::Instance>& instances, const RegistryCopy& copy) {
  std::vector<std::vector<std::string>> rows = {{"SERVICE", "NODE", "ID", "ADDRESS", "HEALTH", "CHECKS"}};
  for (const registry::Instance& instance : instances) {
    const registry::Service& service = *instance.service;
    std::vector<std::string> checks;
    for (const registry::CheckPtr& check : instance.checks) checks.push_back(check_summary(*check, copy));
    rows.push_back({service.name, service.node, service.id, env::Address{instance.address(), service.port}.text(),
                    std::string(status_name(instance.status())),
                    checks.empty() ? "none" : fmt::format("{}", fmt::join(checks, ", "))});
    for (std::string& cell : rows.back()) cell = one_line_of(cell);
  }
  return table(rows);
}

std::string instance_json(const registry::Instance& instance, const RegistryCopy& copy) {
  const registry::Service& service = *instance.service;
  wire::JsonWriter out;
  out.open('{').field("service", service.name).field("node", service.node).field("id", service.id);
  out.field("address", instance.address()).field("port", service.port).field("zone", service.zone);
  out.field("tags", service.tags).field("meta", service.meta).field("key", service.source.key);
  if (service.weight != 1) out.field("weight", service.weight);
  out.field("health", status_name(instance.status())).key("checks").open('[');
  for (const registry::CheckPtr& check : instance.checks) {
    out.open('{').field("id", check->id).field("status", status_name(check->status)).field("output", check->output);
    out.optional("kind", kind_name(check->probe.kind)).optional("target", check->probe.target);
    out.optional("checker", runner_of(*check, copy)).close('}');
  }
  return out.close(']').close('}').take();
}

int print_unreadable(const registry::Catalog& catalog, bool json) {
  std::string lines;
  for (const auto& [key, reason] : catalog.problems()) {
    lines += json ? fmt::format("{{{},{}}}\n", json_field("key", key), json_field("problem", reason))
                  : fmt::format("{}\t{}\n", one_line_of(key), one_line_of(reason));
  }
  if (print_now(lines) != kDone) return kError;
  return lines.empty() ? kDone : kUnreadable;
}

// Writes to standard error, because scripts take each line of the output for an instance.
void warn_of_lost_services(const RegistryCopy& copy, std::string_view name) {
  for (const discovery::ServiceHealth& service : copy.health()) {
    const std::string key = discovery::loss_key(service.name);
    if (!service.loss || (!name.empty() && key != discovery::loss_key(name))) continue;
    std::fprintf(stderr, "witan: %s has %s; start an instance, or clear this report with `witan del %s`\n",
                 one_line_of(service.name).c_str(), service.problems().front().c_str(), key.c_str());
  }
}

int list_services(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const std::string name = arguments.text("NAME");
  const Result<RegistryCopy> copy =
      arguments.has("--problems") ? read_whole_registry(client) : read_registry_for(client, name);
  if (!copy) return fail_reading(command, "read the registry", copy.error());
  const registry::Catalog& catalog = copy->catalog;
  if (arguments.has("--problems")) return print_unreadable(catalog, command.json);
  if (const size_t count = catalog.problems().size(); count > 0) {
    std::fprintf(stderr, "witan: unreadable keys in the registry: %zu; see `witan services --problems`\n", count);
  }
  warn_of_lost_services(*copy, name);
  std::vector<registry::Instance> instances;
  if (name.empty()) {
    for (const registry::ServicePtr& service : catalog.services()) instances.push_back(catalog.instance(service));
  } else if (instances = catalog.instances(name); instances.empty()) {
    std::fprintf(stderr, "witan: the service %s has no instance\n", one_line_of(name).c_str());
    return kMissing;
  }
  if (!command.json) return print_now(instance_table(instances, *copy));
  std::string lines;
  for (const registry::Instance& instance : instances) lines += instance_json(instance, *copy) + "\n";
  return print_now(lines);
}

int run_services(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  if (arguments.has("--follow")) {
    if (arguments.text("NAME").empty()) return fail_usage("--follow needs the name of a service");
    return follow_service_file(client, command, arguments);
  }
  return list_services(client, command, arguments);
}

}  // namespace

CommandFamily services_command() {
  using enum Parameter::Kind;
  const Subcommand only{
      .name = "",
      .summary = "Print the instances of services and their health.",
      .help = kServicesHelp,
      .parameters = {{"NAME", Text, "the service (default: all)"},
                     {"--problems", Switch, "print the unreadable keys of the registry"},
                     {"--follow", Name, "keep the usable instances in this file", "FILE"},
                     {"--reload", Name, "a shell command that runs after each change of the file", "COMMAND"},
                     {"--limit", Duration, "longest time of that command (default 10s)", "DURATION", false, 1},
                     {"--guard", Switch, "keep instances if too many are lost at once; the next flags imply it"},
                     {"--guard-share", Number, "the guard acts above this share (default 50)", "PERCENT", false, 0, 99},
                     {"--guard-window", Duration, "time within which losses count together (default 30s)", "DURATION"},
                     {"--guard-limit", Duration, "time for which an instance is kept (default 5m)", "DURATION"},
                     kKeepTrying},
      .run = run_services,
      .exit_codes = {{"3", "with --problems: a key is unreadable"}, {"4", "the service has no instance"}},
      .rules = {{"NAME", Subcommand::Rule::Excludes, "--problems", "NAME excludes --problems"},
                {"--guard --guard-limit --guard-share --guard-window --keep-trying --limit --reload",
                 Subcommand::Rule::Needs, "--follow"},
                {"--limit", Subcommand::Rule::IdleWithout, "--reload"}}};
  return {.name = "services", .summary = only.summary, .subcommands = {only}};
}

}  // namespace witan::cli
