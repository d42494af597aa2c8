#include "api/zookeeper/admin.h"

#include <utility>

#include <fmt/format.h>

#include "api/zookeeper/admin_commands.h"

namespace witan::api::zookeeper {
namespace {

std::string list_of_commands(std::string_view url) {
  std::string out;
  for (const AdminCommand& command : admin_commands()) {
    out += fmt::format("<a href=\"{0}/{1}\">{1}</a>\n<br/>\n", url, command.name);
  }
  return out;
}

}  // namespace

AdminServer::AdminServer(env::Loop& loop, Operators& operators, const AdminOptions& options, const Logger& log)
    : operators_(operators), options_(options),
      http_(loop, *this, {.idle = options.idle, .max_connections = options.max_connections, .log = log}) {}

HttpResponse AdminServer::on_malformed(unsigned status) {
  return {.status = status, .body = admin_error("", wire::http1_error_text(status))};
}

void AdminServer::on_request(HttpKey key, const wire::Http1Request& request) {
  if (request.method != "GET" && request.method != "HEAD") {
    return http_.answer(key,
                        {.status = 405, .allow = "GET, HEAD", .body = admin_error("", "only GET and HEAD are served")});
  }
  const std::string_view target = std::string_view(request.target).substr(0, request.target.find('?'));
  if (target.starts_with(options_.command_url)) {
    const std::string_view name = target.substr(options_.command_url.size());
    if (name.empty() || name == "/") {
      return http_.answer(key, {.content_type = "text/html", .body = list_of_commands(options_.command_url)});
    }
    if (name.starts_with('/')) return run(key, name.substr(1));
  }
  http_.answer(
      key, {.status = 404,
            .body = admin_error("", fmt::format("no such page; the commands are listed at {}", options_.command_url))});
}

void AdminServer::run(HttpKey key, std::string_view name) {
  const AdminCommand* const command = find_admin_command(name);
  if (command == nullptr) {
    return http_.answer(key, {.body = admin_error(name, fmt::format("Unknown command: {}", name))});
  }
  // The file and the properties of the member may contain passwords.
  const bool is_private =
      command->wanted.is_private() || command->name == "system_properties" || command->name == "initial_configuration";
  if (is_private && operators_.access().on_trial()) {
    const auth::TriedCaller caller{"zookeeper", subject_of_certificate(http_.peer(key)),
                                   std::string(http_.remote(key))};
    if (!operators_.access().standing_if_enabled(caller.subject).rights->is_root()) {
      operators_.access().note_missing(caller, {auth::kMissingRoot, std::string(command->name)});
    }
  }
  if (is_private && !operators_.access().standing(subject_of_certificate(http_.peer(key))).rights->is_root()) {
    operators_.access().audit({"zookeeper", command->name, subject_of_certificate(http_.peer(key)), http_.remote(key),
                               "", AuditRecord::Outcome::Denied});
    return http_.answer(
        key,
        {.status = 403,
         .body = admin_error(command->name, "access control is on, so this command needs the certificate of root")});
  }
  if (!command->when_not_serving && operators_.mode() == "null") {
    return http_.answer(
        key, {.body = admin_error(command->name, "This ZooKeeper instance is not currently serving requests")});
  }
  operators_.survey(command->wanted, guard_.wrap([this, key, command](const Report& report) {
    http_.answer(key, {.body = admin_answer(*command, operators_.info(), report)});
  }));
}

}  // namespace witan::api::zookeeper
