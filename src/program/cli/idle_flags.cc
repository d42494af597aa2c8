#include "program/cli/idle_flags.h"

#include "program/cli/flag_rules.h"

namespace witan::cli {
namespace {

constexpr auto kWith = FlagRule::Kind::IdleWith;
constexpr auto kWithout = FlagRule::Kind::IdleWithout;
constexpr auto kNeeds = FlagRule::Kind::Needs;
constexpr auto kExcludes = FlagRule::Kind::Excludes;

struct IdleFlags {
  std::string_view command;  // empty: every command
  FlagRule rule;
};

constexpr IdleFlags kIdleFlags[] = {
    {"", {"-token", kWith, "-token-file"}},
    {"", {"-accessor-id", kWith, "-id"}},
    {"", {"-var", kWithout, "-templated-policy"}},
    {"consul acl auth-method create", {"-no-merge", kWithout, ""}},
    {"consul acl binding-rule create", {"-no-merge", kWithout, ""}},
    {"consul acl policy delete", {"-name", kExcludes, "-id"}},
    {"consul acl policy read", {"-name", kWith, "-id"}},
    {"consul acl role delete", {"-name", kExcludes, "-id"}},
    {"consul acl role read", {"-name", kWith, "-id"}},
    {"consul acl token read", {"-id -accessor-id", kWith, "-self"}},
    {"consul config delete", {"-modify-index", kNeeds, "-cas"}},
    {"consul config write", {"-modify-index", kNeeds, "-cas"}},
    {"consul connect proxy", {"-register-id", kWithout, "-register"}},
    {"consul kv get", {"-base64 -detailed", kWith, "-keys"}},
    {"consul kv get", {"-separator", kWithout, "-keys"}},
    {"consul kv get", {"-separator", kWith, "-recurse"}},
    {"consul kv put", {"-modify-index", kNeeds, "-cas"}},
    {"consul kv put", {"-acquire -release -session", kExcludes, "-cas"}},
    {"consul kv put", {"-release", kExcludes, "-acquire"}},
    {"consul kv put", {"-session", kNeeds, "-acquire -release"}},
    {"consul lock", {"-try", kWith, "-timeout"}},
    {"consul services register", {"-id -address -port -tag -meta -kind", kNeeds, "-name"}},
    {"consul tls ca create", {"-additional-name-constraint", kNeeds, "-name-constraint"}},
};

}  // namespace

Result<std::vector<std::string>> check_idle_flags(std::string_view command,
                                                  const std::function<bool(std::string_view)>& is_given) {
  std::vector<FlagRule> rules;
  for (const IdleFlags& row : kIdleFlags) {
    if (row.command.empty() || row.command == command) rules.push_back(row.rule);
  }
  return check_flag_rules(rules,
                          [&](std::string_view flag) { return is_given(flag) ? Mention::Given : Mention::None; });
}

}  // namespace witan::cli
