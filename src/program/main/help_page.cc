#include "program/main/help_page.h"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "program/main/command_table.h"
#include "program/main/help_groups.h"
#include "program/settings/values.h"

namespace witan::server {
namespace {

constexpr std::string_view kOptionsTitle = "Options";

// Returns the words after `witan`: "task submit".
std::string words_of(const CLI::App& command) {
  if (command.get_parent() == nullptr) return {};
  const std::string outer = words_of(*command.get_parent());
  return outer.empty() ? command.get_name() : outer + ' ' + command.get_name();
}

std::string usage_of(const CLI::App& command, const std::string& words) {
  std::string usage = words.empty() ? "witan" : "witan " + words;
  if (!command.get_subcommands(nullptr).empty()) return usage + " COMMAND";
  usage += " [OPTIONS]";
  for (const CLI::Option* option : command.get_options()) {
    if (option->get_positional()) usage += ' ' + CLI::Formatter().make_option_usage(option);
  }
  return usage;
}

HelpPage::Row row_of_option(const CLI::Option* option) {
  const CLI::Formatter formatter;
  return {formatter.make_option_name(option, option->get_positional()) + formatter.make_option_opts(option),
          option->get_description()};
}

HelpPage::Row row_of_command(const CLI::App* command) {
  std::vector<std::string> names = command->get_aliases();
  names.insert(names.begin(), command->get_name());
  return {fmt::format("{}", fmt::join(names, ", ")), command->get_description()};
}

// Appends the row to the section with this title, which is added at its first use.
void add_row(HelpPage& page, std::string_view title, HelpPage::Row row) {
  auto section = std::ranges::find(page.sections, title, &HelpPage::Section::title);
  if (section == page.sections.end())
    section = page.sections.insert(section, {.title = std::string(title), .rows = {}});
  section->rows.push_back(std::move(row));
}

// Adds the rows in the order of the groups. A row that no group lists follows under `other_title`.
void add_grouped_rows(HelpPage& page, const std::vector<std::pair<std::string, HelpPage::Row>>& named_rows,
                      std::span<const HelpGroup> groups, std::string_view other_title) {
  std::multimap<HelpPlace, HelpPage::Row> sorted;  // keeps the order of rows with the same place
  for (const auto& [name, row] : named_rows) sorted.emplace(place_in_groups(groups, name), row);
  for (const auto& [place, row] : sorted) {
    add_row(page, place.group < groups.size() ? groups[place.group].title : other_title, row);
  }
}

void add_commands(HelpPage& page, const CLI::App& command) {
  const bool is_program = command.get_parent() == nullptr;
  for (const CLI::App* part : command.get_subcommands(nullptr)) {
    add_row(page, is_program ? std::string_view(part->get_group()) : "Commands", row_of_command(part));
  }
}

// A code of the command's row replaces the usual meaning. Without words, returns the codes that all commands have.
std::vector<HelpPage::Row> exit_codes_of(std::string_view words) {
  std::vector<HelpPage::Row> codes = {{"0", "done"}, {"1", "an error, which is printed"}, {"2", "wrong usage"}};
  const std::string_view first = words.substr(0, words.find(' '));
  for (const Family& family : command_table()) {
    if (family.name != first) continue;
    const CommandRow* const row = family.find(words.substr(std::min(words.size(), first.size() + 1)));
    for (const cli::ExitMeaning& own : row->declared.exit_codes) {
      auto usual = std::ranges::find(codes, own.code, &HelpPage::Row::term);
      if (usual == codes.end()) usual = codes.insert(usual, {std::string(own.code), ""});
      usual->text = own.meaning;
    }
  }
  return codes;
}

void add_arguments(HelpPage& page, const CLI::App& command, const std::string& words) {
  std::vector<std::pair<std::string, HelpPage::Row>> flags;
  for (const CLI::Option* option : command.get_options()) {
    if (option->get_group().empty()) continue;  // hidden
    if (option->get_positional()) {
      add_row(page, "Arguments", row_of_option(option));
    } else {
      flags.emplace_back(option->get_single_name(), row_of_option(option));
    }
  }
  const bool has_all_settings = words == "serve" || words == "zookeeper";
  add_grouped_rows(page, flags, has_all_settings ? groups_of_settings() : std::span<const HelpGroup>(), kOptionsTitle);
}

}  // namespace

HelpPage help_page_of(const CLI::App& command) {
  const std::string words = words_of(command);
  HelpPage page;
  page.summary = command.get_description();
  page.usage = usage_of(command, words);
  add_commands(page, command);
  add_arguments(page, command, words);
  page.notes = CLI::detail::trim_copy(command.get_footer(), "\n");
  const bool is_family = !words.empty() && !command.get_subcommands(nullptr).empty();
  if (!is_family) page.exit_codes = exit_codes_of(words);
  return page;
}

std::string suggestion_for(std::string_view word, std::span<const std::string> names) {
  const std::string_view near = config::nearest_name(word, names);
  return near.empty() ? "" : fmt::format("; is {} meant?", near);
}

}  // namespace witan::server
