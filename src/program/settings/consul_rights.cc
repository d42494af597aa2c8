#include "program/settings/consul_rights.h"

#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "api/consul/link/process_tokens.h"

namespace witan::config {

// A missing file is normal, and an unreadable file needs a warning, so the directory is listed first. The whole file is
// checked before any token is taken, so that a damaged file leaves all tokens of the settings in force.
void adopt_persisted_tokens(Config& config, const AgentSettings& agent, const ConfigSources& sources) {
  discovery::AclOptions& acl = config.consul.options.acl;
  if (!acl.token_persistence || agent.data_dir.empty()) return;
  if (std::ranges::count(sources.list(agent.data_dir).value_or(wire::Texts()), "acl-tokens.json") == 0) return;
  const std::string path = agent.data_dir + "/acl-tokens.json";
  const Result<std::string> text = sources.read_file(path);
  const wire::JsonDocument document(text.value_or(""));
  const wire::TextMap tokens = document.root().text_map();
  if (!document.check()) {
    const std::string why = text ? "expected a JSON object of texts" : text.error().message;
    return config.warnings.push_back(fmt::format("the tokens in {} are ignored: {}", path, why));
  }
  for (const auto& [name, token] : tokens) {
    if (token.empty()) continue;
    const api::consul::ProcessToken* const kind = api::consul::find_process_token(name);
    if (kind == nullptr) {
      config.warnings.push_back(fmt::format("the {:.40} token in {} has no effect", name, path));
      continue;
    }
    std::string& configured = acl.*kind->value;
    if (!configured.empty() && configured != token) {
      config.warnings.push_back(fmt::format("the {} token in {} replaces the token of the settings", name, path));
    }
    configured = token;
  }
}

Result<> compare_rights_with_consul(Config& config, const AgentSettings& agent) {
  if (!agent.server) return {};  // a client agent gets both defaults from the servers
  const discovery::AclOptions& acl = config.consul.options.acl;
  if (acl.enabled && !acl.default_allow) {
    config.warnings.emplace_back(
        "without acl.default_policy, Consul allows and a new cluster of Witan denies: set it to allow or deny");
  }
  if (agent.intention_policy.empty()) return {};
  const std::string where = agent.where("default_intention_policy");
  if (agent.intention_policy != "allow" && agent.intention_policy != "deny")
    return fail(Code::Invalid, where + " must be allow or deny");
  const bool allows = !acl.enabled || acl.default_allow.value_or(false);
  if (allows == (agent.intention_policy == "allow")) return {};
  std::string problem = fmt::format(
      "{} has no effect, because intentions follow acl.default_policy: run `consul intention create -{} '*' '*'`, and "
      "remove the setting",
      where, agent.intention_policy);
  if (allows) return fail(Code::Invalid, std::move(problem));
  config.warnings.push_back(std::move(problem));
  return {};
}

}  // namespace witan::config
