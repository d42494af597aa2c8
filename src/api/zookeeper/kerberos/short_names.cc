#include "api/zookeeper/kerberos/short_names.h"

#include <fmt/format.h>
#include <re2/re2.h>
#include <cstddef>
#include <optional>
#include <string_view>
#include <utility>
#include "foundation/base/text.h"

namespace witan::api::zookeeper {

namespace {

constexpr size_t kMaxNameRules = 1000;
constexpr size_t kMaxNameRuleBytes = 1024;  // also of a principal, so that a substitution has a bounded result

// Replaces $0 by the realm, and $1 and $2 by the components. Nullopt for another number.
std::optional<std::string> fill_name_format(std::string_view format, const std::vector<std::string>& parts) {
  std::string out;
  for (size_t i = 0; i < format.size(); ++i) {
    if (format[i] != '$') {
      out += format[i];
      continue;
    }
    ++i;
    const std::optional<size_t> number = whole_text_as<size_t>(format.substr(i, 1));
    if (!number || *number >= parts.size() || out.size() > kMaxNameRuleBytes) return std::nullopt;
    out += parts[*number];
  }
  return out;
}

// Java writes a group as $1 and escapes with a backslash. RE2 writes a group as \1.
std::string rewrite_of_java(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    const bool is_escape = text[i] == '\\' && i + 1 < text.size();
    if (is_escape) ++i;
    if (text[i] == '\\') out += '\\';
    out += text[i] == '$' && !is_escape ? '\\' : text[i];
  }
  return out;
}

}  // namespace

// One rule of Kerberos' auth_to_local. The condition and the substitution are optional:
//
//   RULE:[components:format](condition)s/replaced/rewrite/g
//
// RULE:[2:$1@$0](.*@CORP)s/@.*// formats the principal kafka/host1@CORP as kafka@CORP, and shortens that to kafka.
struct ShortNames::Rule {
  // `parts` are the realm and the components.
  std::optional<std::string> apply(const std::vector<std::string>& parts) const {
    if (parts.size() - 1 != components) return std::nullopt;
    std::optional<std::string> name = fill_name_format(format, parts);
    if (!name || (condition && !RE2::FullMatch(*name, *condition))) return std::nullopt;
    if (replaced && replaces_all) RE2::GlobalReplace(&*name, *replaced, rewrite);
    if (replaced && !replaces_all) RE2::Replace(&*name, *replaced, rewrite);
    return name;
  }

  // Removes a rule from the front of `rest`. Returns false if the rule is malformed.
  bool read(re2::StringPiece& rest) {
    static const RE2 head(R"(RULE:\[(\d):([^\]]*)\])");
    static const RE2 brackets(R"(\(([^)]*)\))");
    static const RE2 substitution("s/([^/]*)/([^/]*)/(g?)");
    const size_t before = rest.size();
    std::string pattern;
    std::string flag;
    const bool has_head = RE2::Consume(&rest, head, &components, &format);
    const bool has_condition = RE2::Consume(&rest, brackets, &pattern);
    if (has_condition) condition.emplace(pattern, RE2::Quiet);
    const bool substitutes = RE2::Consume(&rest, substitution, &pattern, &rewrite, &flag);
    if (substitutes) replaced.emplace(pattern, RE2::Quiet);
    rewrite = rewrite_of_java(rewrite);
    replaces_all = !flag.empty();
    std::string error;
    return has_head && before - rest.size() <= kMaxNameRuleBytes && (!condition || condition->ok()) &&
           (!replaced || (replaced->ok() && replaced->CheckRewriteString(rewrite, &error))) &&
           fill_name_format(format, std::vector<std::string>(components + 1)).has_value();
  }

  size_t components = 0;
  std::string format;
  std::optional<RE2> condition;
  std::optional<RE2> replaced;
  std::string rewrite;
  bool replaces_all = false;
};

Result<ShortNames> ShortNames::parse(NameSettings settings) {
  constexpr std::string_view kDefault = "DEFAULT";
  ShortNames names;
  for (std::string_view text = trimmed(settings.rules); !text.empty(); text = trimmed(text)) {
    if (names.rules_.size() == kMaxNameRules) return fail(Code::Invalid, "auth_to_local has more than 1000 rules");
    if (text.starts_with(kDefault)) {
      names.rules_.emplace_back();
      text.remove_prefix(kDefault.size());
      continue;
    }
    const auto rule = std::make_shared<Rule>();
    re2::StringPiece rest(text.data(), text.size());
    const bool is_valid = rule->read(rest);
    if (!is_valid) {
      return fail(Code::Invalid,
                  fmt::format("auth_to_local: expected DEFAULT or RULE:[N:FORMAT](PATTERN)s/PATTERN/TEXT/, without "
                              "look-arounds and back references, at '{}'",
                              text.substr(0, 80)));
    }
    names.rules_.push_back(rule);
    text = {rest.data(), rest.size()};
  }
  names.settings_ = std::move(settings);
  return names;
}

// A principal is name[/host]@REALM. The first rule that matches decides; a null rule is DEFAULT. The principal stays
// whole if no rule matches, or if the result is no simple name.
std::string ShortNames::id_of(const std::string& principal) const {
  static const RE2 form(R"(([^/@\\]+)(?:/([^/@\\]+))?@([^/@\\]+))");
  std::string first;
  std::string host;
  std::string realm;
  const bool is_usual = principal.size() <= kMaxNameRuleBytes && RE2::FullMatch(principal, form, &first, &host, &realm);
  if (!is_usual) return principal;
  std::vector<std::string> parts = {realm, first};
  if (!host.empty()) parts.push_back(host);
  for (const auto& rule : rules_) {
    std::optional<std::string> name;
    if (rule != nullptr) name = rule->apply(parts);
    if (rule == nullptr && realm == settings_.default_realm) name = first;
    if (!name) continue;
    if (name->empty() || name->find_first_of("/@") != std::string::npos) break;
    if (!settings_.removes_host && !host.empty()) *name += '/' + host;
    if (!settings_.removes_realm) *name += '@' + realm;
    return *name;
  }
  return principal;
}

}  // namespace witan::api::zookeeper
