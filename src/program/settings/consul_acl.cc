#include "program/settings/consul_acl.h"

#include <string>

namespace witan::config {

Result<> merge_acl_options(discovery::AclOptions& acl, const wire::Json& root) {
  const wire::Json block = root["acl"];
  const wire::Json tokens = block["tokens"];
  acl.enabled = block["enabled"].flag(acl.enabled || !root["acl_datacenter"].text().empty());
  acl.key_list_policy =
      block["enable_key_list_policy"].flag(root["acl_enable_key_list_policy"].flag(acl.key_list_policy));
  acl.initial_management =
      tokens["initial_management"].text(tokens["master"].text(root["acl_master_token"].text(acl.initial_management)));
  acl.agent_token = tokens["agent"].text(root["acl_agent_token"].text(acl.agent_token));
  acl.default_token = tokens["default"].text(root["acl_token"].text(acl.default_token));
  acl.replication_token = tokens["replication"].text(root["acl_replication_token"].text(acl.replication_token));
  acl.dns_token = tokens["dns"].text(acl.dns_token);
  acl.registration_token = tokens["config_file_service_registration"].text(acl.registration_token);
  acl.token_persistence = block["enable_token_persistence"].flag(acl.token_persistence);
  acl.token_ttl = block["token_ttl"].duration(root["acl_ttl"].duration(acl.token_ttl));
  const std::string down_policy = block["down_policy"].text(root["acl_down_policy"].text());
  if (!down_policy.empty()) acl.denies_when_down = down_policy == "deny";
  const std::string policy = block["default_policy"].text(root["acl_default_policy"].text());
  if (policy.empty()) return {};
  if (policy != "allow" && policy != "deny") return fail(Code::Invalid, "acl.default_policy must be allow or deny");
  acl.default_allow = policy == "allow";
  return {};
}

}  // namespace witan::config
