#include "program/main/switches.h"

#include <cstddef>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "program/settings/config.h"

namespace witan::server {
namespace {

// Accepts the words of Go's flags and those of CLI11.
Result<bool> value_of_switch(const std::string& word) {
  if (!word.contains('=')) return true;
  const std::string text = absl::AsciiStrToLower(word.substr(word.find('=') + 1));
  if (text == "on" || text == "enable") return true;
  if (text == "off" || text == "disable") return false;
  if (bool is_on = false; absl::SimpleAtob(text, &is_on)) return is_on;
  return fail(Code::Invalid, word + ": expected true or false");
}

bool is_switch_of_server(const CLI::Option& option) {
  const config::Setting* const setting = config::find_setting(option.get_single_name());
  return setting != nullptr && setting->value.empty();
}

// Follows the words through the tree of commands as CLI11 will, so that a value is never taken for a switch.
class SwitchReader {
 public:
  SwitchReader(CLI::App& app, std::vector<std::string> words) : command_(&app), words_(std::move(words)) {}

  Result<SettledWords> run() {
    for (; at_ < words_.size(); ++at_) {
      const std::string word = words_[at_];
      // CLI11 still finds a command after --, and then reads the flags of that command.
      if (word == "--" && command_->get_subcommands(nullptr).empty()) break;
      const bool is_flag = word.size() > 2 && word.starts_with("--");
      CLI::Option* const option = is_flag ? command_->get_option_no_throw(word.substr(0, word.find('='))) : nullptr;
      if (option == nullptr) {
        enter_command(word);
      } else {
        TRY(is_switch(*option) ? read_switch(*option) : pass_value(*option));
      }
    }
    SettledWords settled;
    for (size_t i = 0; i < words_.size(); ++i) {
      if (!switch_at_.contains(i) || is_on_.at(switch_at_.at(i))) {
        settled.words.push_back(std::move(words_[i]));
      } else {
        settled.switched_off.insert(words_[i]);
      }
    }
    return settled;
  }

 private:
  void enter_command(const std::string& word) {
    const auto parts = command_->get_subcommands([&](const CLI::App* part) { return part->check_name(word); });
    if (!parts.empty()) command_ = parts.front();
  }

  Result<> read_switch(CLI::Option& option) {
    if (is_switch_of_server(option)) return {};
    const std::string name = option.get_name();
    is_on_[name] = TRY(value_of_switch(words_[at_]));
    switch_at_[at_] = words_[at_] = name;
    return {};
  }

  // Moves to the value of a flag. CLI11 takes any next word for a value that is missing or empty, so an unset variable
  // in `--name=$NAME --dry-run` would start the real run.
  Result<> pass_value(const CLI::Option& option) {
    std::string& word = words_[at_];
    const bool has_empty_value = word.find('=') == word.size() - 1;
    const bool takes_next = option.get_items_expected_min() > 0 && (has_empty_value || !word.contains('='));
    if (!takes_next || at_ + 1 == words_.size()) return {};
    const std::string& next = words_[++at_];
    if (has_empty_value && next.starts_with("--")) {
      word.pop_back();
      words_.emplace(words_.begin() + static_cast<std::ptrdiff_t>(at_));
    } else if (next.starts_with("--dry-run") && command_->get_option_no_throw("--dry-run") != nullptr) {
      return fail(Code::Invalid, fmt::format("{} needs a value in front of {}", word, next));
    }
    return {};
  }

  CLI::App* command_;  // the innermost command in front of at_
  std::vector<std::string> words_;
  size_t at_ = 0;
  std::map<size_t, std::string> switch_at_;  // by the index in words_
  std::map<std::string, bool> is_on_;
};

}  // namespace

bool is_switch(const CLI::Option& option) { return option.get_items_expected_max() == 0; }

Result<SettledWords> settle_switches(CLI::App& app, std::vector<std::string> words) {
  return SwitchReader(app, std::move(words)).run();
}

}  // namespace witan::server
