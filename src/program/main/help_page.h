// HelpPage: the help of one command, before it is laid out for a terminal or written as JSON.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace CLI {
class App;
}

namespace witan::server {

struct HelpPage {
  // A command, an argument or an exit code, with its explanation.
  struct Row {
    std::string term;
    std::string text;
  };
  struct Section {
    std::string title;
    std::vector<Row> rows;  // never empty
  };
  std::string summary;
  std::string usage;  // "witan get [OPTIONS] KEY"
  std::vector<Section> sections;
  std::string notes;  // examples and explanations, in lines of at most 120 columns
  std::vector<Row> exit_codes;
};

// Collects the help of a command from its declaration, its row in the command table, and help_groups.h.
HelpPage help_page_of(const CLI::App& command);

// Returns "; is NAME meant?" if one of the names is near `word`, and otherwise an empty text.
std::string suggestion_for(std::string_view word, std::span<const std::string> names);

}  // namespace witan::server
