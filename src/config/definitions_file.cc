#include "config/definitions_file.h"

#include <fmt/format.h>

#include "api/consul/server.h"
#include "wire/json.h"

namespace witan::config {

Result<> check_file_definitions(std::string_view path, const discovery::Options& options) {
  discovery::Options definitions;
  definitions.definitions.services = options.definitions.services;
  definitions.definitions.checks = options.definitions.checks;
  const Result<> valid = api::consul::check_definitions(definitions);
  if (valid) return {};
  return fail(Code::Invalid, fmt::format("{}: {}", path, valid.error().message));
}

Result<> read_definitions_file(std::string_view path, std::string_view contents, discovery::Options& options) {
  const wire::JsonDocument document(contents, wire::JsonDocument::UnknownFields::Refuse);
  const wire::Json root = document.root();
  if (root["service"]) options.definitions.services.push_back(root["service"].encoded());
  for (const wire::Json service : root["services"].items()) options.definitions.services.push_back(service.encoded());
  if (root["check"]) options.definitions.checks.push_back(root["check"].encoded());
  for (const wire::Json one : root["checks"].items()) options.definitions.checks.push_back(one.encoded());
  const Result<> valid = document.check();
  if (valid) return check_file_definitions(path, options);
  return fail(Code::Invalid, fmt::format("{}: {}; expected a JSON object with service, services, check or checks", path,
                                         valid.error().message));
}

}  // namespace witan::config
