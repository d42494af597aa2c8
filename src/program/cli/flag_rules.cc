#include "program/cli/flag_rules.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "program/settings/values.h"

namespace witan::cli {
namespace {

// A rule, and the state of its arguments in one command line.
struct MentionedRule {
  MentionedRule(const FlagRule& the_rule, const std::function<Mention(std::string_view)>& mention_of)
      : rule(the_rule), given(config::words_in(rule.flags)), others(config::words_in(rule.others)) {
    std::erase_if(given, [&](std::string_view flag) { return mention_of(flag) != Mention::Given; });
    for (const std::string_view other : others) {
      if (given_other.empty() && mention_of(other) == Mention::Given) given_other = other;
      is_other_off = is_other_off || mention_of(other) == Mention::Off;
    }
  }

  bool is_broken() const {
    using enum FlagRule::Kind;
    switch (rule.kind) {
      case Needs: return !given.empty() && given_other.empty();
      case NeedsSwitch: return !given.empty() && given_other.empty() && !is_other_off;
      case Excludes: return !given.empty() && !given_other.empty();
      case AtMostOne: return given.size() > 1;
      case AtLeastOne: return given.empty();
      case ExactlyOne: return given.size() != 1;
      default: return false;
    }
  }

  std::string refusal() const {
    if (!rule.refusal.empty()) return std::string(rule.refusal);
    if (rule.kind == FlagRule::Kind::Excludes) return fmt::format("{} does not go with {}", given.at(0), given_other);
    return fmt::format("{} needs {}", given.at(0), fmt::join(others, " or "));
  }

  // Why the given flags are idle; empty if they are not. Requires that the rule is not broken.
  std::string idleness() const {
    using enum FlagRule::Kind;
    if (rule.kind == IdleWith) return given_other.empty() ? "" : fmt::format("with {}", given_other);
    if ((rule.kind != IdleWithout && rule.kind != NeedsSwitch) || !given_other.empty()) return "";
    return others.empty() ? "in this command" : fmt::format("without {}", fmt::join(others, " or "));
  }

  const FlagRule& rule;
  std::vector<std::string_view> given;  // of its flags
  const std::vector<std::string_view> others;
  std::string_view given_other;  // the first one
  bool is_other_off = false;
};

}  // namespace

Result<std::vector<std::string>> check_flag_rules(std::span<const FlagRule> rules,
                                                  const std::function<Mention(std::string_view)>& mention_of) {
  std::vector<std::string> lines;
  for (const FlagRule& rule : rules) {
    const MentionedRule mentioned(rule, mention_of);
    if (mentioned.is_broken()) return fail(Code::Invalid, mentioned.refusal());
    const std::string reason = mentioned.idleness();
    if (reason.empty()) continue;
    for (const std::string_view flag : mentioned.given) {
      lines.push_back(fmt::format("witan: warning: {} has no effect {}", flag, reason));
    }
  }
  return lines;
}

}  // namespace witan::cli
