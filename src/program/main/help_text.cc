#include "program/main/help_text.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "program/cli/terminal.h"

namespace witan::server {
namespace {

constexpr size_t kFewestHelpColumns = 40;
constexpr size_t kUsualHelpColumns = 80;
constexpr size_t kMostHelpColumns = 120;
// The authors of the notes break a paragraph near column 120, and mark its end only by a short line. So a line ends its
// paragraph if the next word would have fitted before this column.
constexpr size_t kFullNoteLine = 110;
constexpr std::string_view kContinuation = " \\";

// Counts characters, because the help has a few that are not ASCII.
size_t width_of_text(std::string_view text) {
  const auto is_first_byte = [](char byte) { return (static_cast<unsigned char>(byte) & 0xc0U) != 0x80U; };
  return static_cast<size_t>(std::ranges::count_if(text, is_first_byte));
}

size_t indent_of_line(std::string_view line) { return std::min(line.find_first_not_of(' '), line.size()); }

enum class Wrapping : uint8_t {
  Prose,
  Command,  // stays valid for a shell: quoted texts stay whole, and a broken line ends with a backslash
};

std::vector<std::string> words_to_wrap(std::string_view text, Wrapping wrapping) {
  std::vector<std::string> words(1);
  char open_quote = 0;
  for (const char letter : text) {
    const bool is_quote = wrapping == Wrapping::Command && (letter == '"' || letter == '\'');
    if (is_quote && open_quote == 0) {
      open_quote = letter;
    } else if (letter == open_quote) {
      open_quote = 0;
    }
    const bool separates = open_quote == 0 && (letter == ' ' || letter == '\n');
    if (!separates) words.back() += letter;
    if (separates && !words.back().empty()) words.emplace_back();
  }
  if (words.back().empty()) words.pop_back();
  return words;
}

class HelpLayout {
 public:
  explicit HelpLayout(size_t columns) : columns_(columns) {}

  std::string take() && { return std::move(out_); }
  void add_blank_line() { out_ += '\n'; }

  // Adds `text` after `head`, which is the start of the first line. Further lines begin with `indent` spaces.
  void add_wrapped(std::string head, std::string_view text, size_t indent, Wrapping wrapping = Wrapping::Prose) {
    const std::string_view line_end = wrapping == Wrapping::Command ? kContinuation : "";
    const std::vector<std::string> words = words_to_wrap(text, wrapping);
    std::string line = std::move(head);
    for (size_t i = 0; i < words.size(); ++i) {
      const size_t reserved = i + 1 < words.size() ? line_end.size() : 0;
      const bool fits = width_of_text(line) + 1 + width_of_text(words[i]) + reserved <= columns_;
      if (i > 0 && fits) {
        line += ' ';
      } else if (i > 0) {
        out_ += fmt::format("{}{}\n", line, line_end);
        line.assign(indent, ' ');
      }
      line += words[i];
    }
    line.erase(line.find_last_not_of(' ') + 1);
    out_ += line + '\n';
  }

  // The texts begin at `column`. A term that reaches beyond it has a line of its own.
  void add_rows(std::span<const HelpPage::Row> rows, size_t column) {
    for (const HelpPage::Row& row : rows) {
      const bool shares_line = column_after(row) <= column;
      if (!shares_line) add_wrapped("  ", row.term, 4);
      const std::string head = shares_line ? "  " + row.term : "";
      add_wrapped(head + std::string(column - width_of_text(head), ' '), row.text, column);
    }
  }

  // Returns the column after the longest term that leaves three fifths of the line to its text.
  size_t column_of_texts(std::span<const HelpPage::Row> rows) const {
    size_t column = 6;  // for terms on lines of their own
    for (const HelpPage::Row& row : rows) {
      if (column_after(row) <= columns_ * 2 / 5) column = std::max(column, column_after(row));
    }
    return column;
  }

  // A line of the notes that is indented by two or three spaces is an example, or a row with two spaces after its term.
  // All other lines are prose.
  void add_note(std::string_view line) {
    const size_t indent = indent_of_line(line);
    const std::string head(indent, ' ');
    const size_t gap = line.find("  ", indent);
    if (width_of_text(line) <= columns_) {
      out_ += fmt::format("{}\n", line);
    } else if (!is_example(line)) {
      add_wrapped(head, line, indent);
    } else if (gap != std::string_view::npos) {
      add_wrapped(head, line.substr(0, gap), indent);
      add_wrapped("      ", line.substr(gap), 6);
    } else {
      const bool is_json = line[indent] == '{' || line[indent] == '"';
      add_wrapped(head, line, indent + 2, is_json ? Wrapping::Prose : Wrapping::Command);
    }
  }

  static bool is_example(std::string_view line) { return indent_of_line(line) == 2 || indent_of_line(line) == 3; }

 private:
  static size_t column_after(const HelpPage::Row& row) { return 2 + width_of_text(row.term) + 2; }

  const size_t columns_;
  std::string out_;
};

// Returns the lines of the notes, with each paragraph of prose as one line.
std::vector<std::string> joined_paragraphs(std::string_view notes) {
  std::vector<std::string> lines;
  std::string_view previous;
  while (!notes.empty()) {
    const std::string_view line = notes.substr(0, notes.find('\n'));
    notes.remove_prefix(std::min(line.size() + 1, notes.size()));
    const std::string_view text = line.substr(indent_of_line(line));
    const bool was_full = previous.size() + 1 + text.substr(0, text.find(' ')).size() >= kFullNoteLine;
    const bool continues = was_full && !text.empty() && !text.starts_with("Examples:") &&
                           !HelpLayout::is_example(line) && indent_of_line(line) == indent_of_line(previous);
    if (continues && !lines.empty()) {
      lines.back() += fmt::format(" {}", text);
    } else {
      lines.emplace_back(line);
    }
    previous = line;
  }
  return lines;
}

}  // namespace

size_t help_columns(const std::optional<std::string>& columns_variable) {
  size_t columns = 0;
  if (columns_variable) {
    std::from_chars(columns_variable->data(), columns_variable->data() + columns_variable->size(), columns);
  }
  if (columns == 0) columns = cli::terminal_columns();
  return columns == 0 ? kUsualHelpColumns : std::clamp(columns, kFewestHelpColumns, kMostHelpColumns);
}

std::string help_text(const HelpPage& page, size_t columns) {
  HelpLayout layout(columns);
  layout.add_wrapped("", page.summary, 0);
  layout.add_wrapped("Usage: ", page.usage, 4);
  size_t column = 0;
  for (const HelpPage::Section& section : page.sections)
    column = std::max(column, layout.column_of_texts(section.rows));
  for (const HelpPage::Section& section : page.sections) {
    layout.add_blank_line();
    layout.add_note(fmt::format("{}:", section.title));
    layout.add_rows(section.rows, column);
  }
  if (!page.notes.empty()) layout.add_blank_line();
  for (const std::string& line : joined_paragraphs(page.notes)) layout.add_note(line);
  if (!page.exit_codes.empty()) {
    layout.add_blank_line();
    layout.add_note("Exit codes:");
    layout.add_rows(page.exit_codes, layout.column_of_texts(page.exit_codes));
  }
  return std::move(layout).take();
}

}  // namespace witan::server
