#include "program/settings/go_flags.h"

#include <algorithm>

#include <absl/strings/numbers.h>
#include <fmt/format.h>

namespace witan::config {
namespace {

std::string_view flag_name(std::string_view word) { return word.substr(0, word.find('=')); }

Result<std::string> flag_value(std::string_view declared, const std::string& value) {
  if (declared.contains('=')) {
    if (uint64_t number = 0; !declared.ends_with("=N") || absl::SimpleAtoi(value, &number)) return value;
  } else if (bool on = false; absl::SimpleAtob(value, &on)) {
    return on ? "true" : "false";
  }
  return fail(Code::Invalid, fmt::format("invalid value \"{}\" for flag -{}: parse error", value, flag_name(declared)));
}

}  // namespace

std::vector<std::string_view> words_in(std::string_view text) {
  std::vector<std::string_view> out;
  while (!text.empty()) {
    const std::string_view word = text.substr(0, text.find(' '));
    if (!word.empty()) out.push_back(word);
    text.remove_prefix(std::min(word.size() + 1, text.size()));
  }
  return out;
}

Result<GoFlags> GoFlags::parse(std::span<const std::string> words, std::string_view known, const Refusals& refusals) {
  const std::vector<std::string_view> flags = words_in(known);
  GoFlags out;
  auto next = words.begin();
  while (next != words.end() && next->size() > 1 && next->starts_with('-')) {
    std::string_view word = *next++;
    if (word == "--") break;
    word.remove_prefix(word.starts_with("--") ? 2 : 1);
    const std::string name(flag_name(word));
    if (name == "h" || name == "help") return GoFlags{.help = true};
    const auto declared = std::ranges::find(flags, name, flag_name);
    if (declared == flags.end()) {
      TRY(refusals.note(fail(Code::Invalid, "flag provided but not defined: -" + name)));
      if (next != words.end() && !next->starts_with('-')) ++next;  // its value
      continue;
    }
    std::string value = "true";
    if (word.contains('=')) {
      value = word.substr(name.size() + 1);
    } else if (declared->contains('=')) {
      if (next == words.end()) return fail(Code::Invalid, "flag needs an argument: -" + name);
      value = *next++;
    }
    const Result<std::string> checked = flag_value(*declared, value);
    if (!checked) TRY(refusals.note(checked.error()));
    if (checked) out.given.emplace_back(name, *checked);
  }
  out.arguments.assign(next, words.end());
  return out;
}

std::string GoFlags::describe(std::string_view known) {
  std::string out;
  for (const std::string_view flag : words_in(known)) out += fmt::format("  -{}\n", flag);
  return out;
}

std::vector<std::string> GoFlags::all(std::string_view name) const {
  std::vector<std::string> out;
  for (const auto& [flag, value] : given) {
    if (flag == name) out.push_back(value);
  }
  return out;
}

std::string GoFlags::text(std::string_view name, std::string_view fallback) const {
  const std::vector<std::string> values = all(name);
  return values.empty() ? std::string(fallback) : values.back();
}

uint64_t GoFlags::number(std::string_view name, uint64_t fallback) const {
  uint64_t value = 0;
  return absl::SimpleAtoi(text(name), &value) ? value : fallback;
}

}  // namespace witan::config
