#include "api/consul/acl/rules.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <tuple>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "foundation/base/json.h"
#include "foundation/base/text_input.h"
#include "foundation/wire/hcl.h"
#include "foundation/wire/json.h"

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
    {"key", Resource::Entry, true},
    {"service", Resource::Service, true},
    {"node", Resource::Node, true},
    {"session", Resource::Session, true},
    {"event", Resource::Event, true},
    {"agent", Resource::Agent, true},
    {"query", Resource::Query, true},
    {"acl", Resource::Acl, false},
    {"operator", Resource::Operator, false},
    {"keyring", std::nullopt, false},
    {auth::kMeshName, Resource::Operator, false},
    {"peering", std::nullopt, false},
};

Error rule_error(const HclValue& at, std::string_view what) {
  return {Code::Invalid, fmt::format("Failed to parse ACL rules: line {}: {}", at.line, what)};
}

// Consul accepts a level in any case, but only a level in lower case takes part when it merges rules.
struct WrittenLevel {
  Rule::Level level = Rule::Level::Deny;
  bool merges = true;  // also true for a denial in any case, which no rule should override
};
using MaybeLevel = std::optional<WrittenLevel>;

// Returns no level for a missing or empty value.
Result<MaybeLevel> level_of_rule(const HclValue* value, const RuleKind& kind) {
  if (value == nullptr || value->is_null() || value->json == R"("")") return MaybeLevel();
  const std::string written = wire::JsonDocument(value->json).root().text();
  const std::string text = absl::AsciiStrToLower(written);
  const bool has_lists = kind.resource == Resource::Entry;
  if (text == "deny") return MaybeLevel({Rule::Level::Deny, true});
  if (text == "read") return MaybeLevel({Rule::Level::Read, text == written});
  if (text == "write") return MaybeLevel({Rule::Level::Write, text == written});
  if (text == "list" && has_lists) return MaybeLevel({Rule::Level::List, text == written});
  return rule_error(*value, fmt::format(R"(Invalid {} policy: expected "read", {}"write" or "deny")", kind.name,
                                        has_lists ? R"("list", )" : ""));
}

// The last of several lines with one name counts, in any case. Null if there is no such line.
const HclValue* last_line_named(const HclValue& object, std::string_view name) {
  const HclValue* last = nullptr;
  for (const HclValue& line : object.children) {
    if (absl::AsciiStrToLower(line.name) == name) last = &line;
  }
  return last;
}

void merge_level(MaybeLevel& into, const MaybeLevel& next) {
  if (!next) return;
  if (!into || (next->merges && (!into->merges || next->level > into->level))) into = next;
}

// The merged levels of all blocks for one name.
struct BlockLevels {
  MaybeLevel policy;
  MaybeLevel intentions;  // of a service
};
// By the resource, the name, and whether the name is a prefix.
using NamedLevels = std::map<std::tuple<Resource, std::string, bool>, BlockLevels>;

// Reads `{ policy = "read" }`.
Result<> merge_block(BlockLevels& levels, const HclValue& block, const RuleKind& kind) {
  for (const HclValue& field : block.children) {
    const std::string name = absl::AsciiStrToLower(field.name);
    if (name == "policy" || (name == "intentions" && kind.resource == Resource::Service)) continue;
    return rule_error(
        field, fmt::format("a {} rule has a name and one policy, and no {:.60}", kind.name, json_string(field.name)));
  }
  const MaybeLevel policy = TRY(level_of_rule(last_line_named(block, "policy"), kind));
  if (!policy) return rule_error(block, fmt::format("the {} rule has no policy", kind.name));
  const MaybeLevel intentions = TRY(level_of_rule(last_line_named(block, "intentions"), kind));
  merge_level(levels.policy, policy);
  merge_level(levels.intentions, intentions);
  return {};
}

// Reads `key_prefix { "a" { policy = "read" } }`, and skips the lines of resources without names. JSON may have a list
// of objects in the place of each object.
Result<> merge_entry(NamedLevels& all, const HclValue& entry) {
  constexpr std::string_view kSuffix = "_prefix";
  std::string name = absl::AsciiStrToLower(entry.name);
  const bool prefix = name.ends_with(kSuffix);
  if (prefix) name.resize(name.size() - kSuffix.size());
  const auto* const kind = std::ranges::find(kRuleKinds, name, &RuleKind::name);
  if (kind == std::end(kRuleKinds) || (prefix && !kind->has_names)) {
    return rule_error(entry, fmt::format("unknown resource {:.60}", json_string(entry.name)));
  }
  if (!kind->has_names || !kind->resource) return {};
  for (const HclValue& names : entry.items()) {
    if (names.kind != HclValue::Kind::Object) return rule_error(names, fmt::format("a {} rule needs a name", name));
    for (const HclValue& named : names.children) {
      BlockLevels& levels = all[{*kind->resource, named.name, prefix}];
      for (const HclValue& block : named.items()) TRY(merge_block(levels, block, *kind));
    }
  }
  return {};
}

// As in Consul, a right on a service includes the reading of its intentions, unless a block names a level for them.
std::vector<Rule> rules_of_names(const NamedLevels& all) {
  std::vector<Rule> rules;
  for (const auto& [key, levels] : all) {
    const auto& [resource, name, prefix] = key;
    if (!levels.policy) continue;
    rules.push_back({resource, name, prefix, levels.policy->level});
    if (resource != Resource::Service) continue;
    const bool implies_read = levels.policy->merges && levels.policy->level != Rule::Level::Deny;
    const Rule::Level implied = implies_read ? Rule::Level::Read : Rule::Level::Deny;
    rules.push_back({Resource::Intention, name, prefix, levels.intentions ? levels.intentions->level : implied});
  }
  return rules;
}

Result<std::vector<Rule>> rules_of_document(const HclValue& root) {
  NamedLevels named;
  for (const HclValue& entry : root.children) TRY(merge_entry(named, entry));
  std::vector<Rule> rules = rules_of_names(named);
  for (const RuleKind& kind : kRuleKinds) {
    if (kind.has_names) continue;
    const MaybeLevel line = TRY(level_of_rule(last_line_named(root, kind.name), kind));
    if (!kind.resource || !line || !line->merges) continue;
    const bool is_mesh = kind.name == auth::kMeshName;
    rules.push_back({*kind.resource, is_mesh ? std::string(kind.name) : "", !is_mesh, line->level});
  }
  return rules;
}

}  // namespace

Result<std::vector<Rule>> parse_rules(std::string_view text) {
  // A comment ends only at LF, so the first comment would hide all later rules of a file whose lines end in CR.
  const Result<std::string> lines = normalize_text(text);
  if (!lines) return fail(Code::Invalid, "Failed to parse ACL rules: " + lines.error().message);
  text = *lines;
  const bool is_json = wire::hcl::skip_hcl_comments(text).starts_with('{');
  if (const Result<> valid = is_json ? wire::JsonDocument(text).check() : Result<>(); !valid) {
    return fail(Code::Invalid, "Failed to parse ACL rules: " + valid.error().message);
  }
  const auto root = parse_values(text, is_json ? wire::hcl::Syntax::Json : wire::hcl::Syntax::Hcl);
  if (!root) return fail(Code::Invalid, "Failed to parse ACL rules: " + root.error());
  return rules_of_document(*root);
}

}  // namespace witan::api::consul
