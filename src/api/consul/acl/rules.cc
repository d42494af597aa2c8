#include "api/consul/acl/rules.h"

#include <algorithm>
#include <optional>
#include <string>

#include <fmt/format.h>

#include "base/json.h"
#include "wire/hcl.h"
#include "wire/json.h"

namespace witan::api::consul {
namespace {

using auth::Resource;
using auth::Rule;
using HclValue = wire::hcl::Value;

struct RuleKind {
  std::string_view name;
  std::optional<Resource> resource;  // none: the rule has no effect
  bool has_names = false;
};

constexpr RuleKind kRuleKinds[] = {
    {"key", Resource::Entry, true},       {"service", Resource::Service, true}, {"node", Resource::Node, true},
    {"session", Resource::Session, true}, {"event", Resource::Event, true},     {"agent", Resource::Agent, true},
    {"query", Resource::Query, true},     {"acl", Resource::Acl, false},        {"operator", Resource::Operator, false},
    {"keyring", std::nullopt, false},     {"mesh", std::nullopt, false},        {"peering", std::nullopt, false},
};

Error rule_error(const HclValue& at, std::string_view what) {
  return {Code::Invalid, fmt::format("Failed to parse ACL rules: line {}: {}", at.line, what)};
}

Result<Rule::Level> level_of_rule(const HclValue& value, const RuleKind& kind) {
  const std::string text = wire::JsonDocument(value.json).root().text();
  const bool has_lists = kind.resource == Resource::Entry;
  if (text == "read") return Rule::Level::Read;
  if (text == "write") return Rule::Level::Write;
  if (text == "deny") return Rule::Level::Deny;
  if (text == "list" && has_lists) return Rule::Level::List;
  return rule_error(value, fmt::format(R"(Invalid {} policy: expected "read", {}"write" or "deny")", kind.name,
                                       has_lists ? R"("list", )" : ""));
}

struct BlockLevels {
  Rule::Level policy = Rule::Level::Deny;
  Rule::Level intentions = Rule::Level::Deny;  // of a service
};

// Reads `{ policy = "read" }`. As in Consul, every right on a service includes the reading of its intentions.
Result<BlockLevels> levels_of_block(const HclValue& block, const RuleKind& kind) {
  std::optional<Rule::Level> level;
  std::optional<Rule::Level> intentions;
  for (const HclValue& field : block.children) {
    if (field.has_name("policy") && !level) {
      level = TRY(level_of_rule(field, kind));
    } else if (field.has_name("intentions") && kind.resource == Resource::Service) {
      intentions = TRY(level_of_rule(field, kind));
    } else {
      return rule_error(
          field, fmt::format("a {} rule has a name and one policy, and no {:.60}", kind.name, json_string(field.name)));
    }
  }
  if (!level) return rule_error(block, fmt::format("the {} rule has no policy", kind.name));
  return BlockLevels{*level, intentions.value_or(*level == Rule::Level::Deny ? *level : Rule::Level::Read)};
}

// Reads `{ "a" { policy = "read" } }`. JSON may have a list of objects in the place of each object.
Result<> add_named_rules(const HclValue& names, const RuleKind& kind, bool prefix, std::vector<Rule>& rules) {
  if (names.kind != HclValue::Kind::Object) return rule_error(names, fmt::format("a {} rule needs a name", kind.name));
  for (const HclValue& named : names.children) {
    for (const HclValue& block : named.items()) {
      const BlockLevels levels = TRY(levels_of_block(block, kind));
      if (kind.resource) rules.push_back({*kind.resource, named.name, prefix, levels.policy});
      if (kind.resource != Resource::Service) continue;
      rules.push_back({Resource::Intention, named.name, prefix, levels.intentions});
    }
  }
  return {};
}

Result<> add_rules(const HclValue& entry, std::vector<Rule>& rules) {
  constexpr std::string_view kSuffix = "_prefix";
  const bool prefix = entry.name.ends_with(kSuffix);
  const std::string name = entry.name.substr(0, entry.name.size() - (prefix ? kSuffix.size() : 0));
  const auto* const kind = std::ranges::find(kRuleKinds, name, &RuleKind::name);
  if (kind == std::end(kRuleKinds) || (prefix && !kind->has_names)) {
    return rule_error(entry, fmt::format("unknown resource {:.60}", json_string(entry.name)));
  }
  if (kind->has_names) {
    for (const HclValue& names : entry.items()) TRY(add_named_rules(names, *kind, prefix, rules));
  } else if (!entry.is_null() && entry.json != R"("")") {
    const Rule::Level level = TRY(level_of_rule(entry, *kind));
    if (kind->resource) rules.push_back({*kind->resource, "", true, level});
  }
  return {};
}

}  // namespace

Result<std::vector<Rule>> parse_rules(std::string_view text) {
  if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);  // the byte order mark of UTF-8
  const bool is_json = wire::hcl::skip_hcl_comments(text).starts_with('{');
  if (const Result<> valid = is_json ? wire::JsonDocument(text).check() : Result<>(); !valid) {
    return fail(Code::Invalid, "Failed to parse ACL rules: " + valid.error().message);
  }
  const auto root = parse_values(text, is_json ? wire::hcl::Syntax::Json : wire::hcl::Syntax::Hcl);
  if (!root) return fail(Code::Invalid, "Failed to parse ACL rules: " + root.error());
  std::vector<Rule> rules;
  for (const HclValue& entry : root->children) TRY(add_rules(entry, rules));
  return rules;
}

}  // namespace witan::api::consul
