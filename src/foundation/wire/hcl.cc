#include "foundation/wire/hcl.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "foundation/base/json.h"
#include "foundation/base/result.h"
#include "foundation/base/text.h"
#include "foundation/wire/json.h"

namespace witan::wire::hcl {
namespace {

template <class T>
using Parsed = std::expected<T, std::string>;

// ---- Tokens

// Names and numbers consist of these characters.
bool is_hcl_word_character(char c) {
  return absl::ascii_isalnum(c) || !absl::ascii_isascii(c) || std::string_view("_-+.").contains(c);
}

bool can_start_hcl_key(char c) { return absl::ascii_isalpha(c) || !absl::ascii_isascii(c) || c == '_'; }

// Converts a decimal, octal, hexadecimal or floating-point number to JSON.
std::optional<std::string> json_of_hcl_number(std::string_view word) {
  const std::string_view sign = word.starts_with('-') ? "-" : "";
  word.remove_prefix(sign.size());
  if (word.empty() || (!absl::ascii_isdigit(word[0]) && word[0] != '.')) return std::nullopt;
  const bool is_hex = word.starts_with("0x") || word.starts_with("0X");
  if (!is_hex && word.find_first_of(".eE") != std::string_view::npos) {
    const std::optional<double> real = whole_text_as<double>(word);
    return real ? std::optional(fmt::format("{}{}", sign, *real)) : std::nullopt;
  }
  const int base = is_hex ? 16 : word.starts_with('0') ? 8 : 10;
  const std::optional<uint64_t> whole = whole_text_as<uint64_t>(word.substr(is_hex ? 2 : 0), base);
  return whole ? std::optional(fmt::format("{}{}", sign, *whole)) : std::nullopt;
}

// Appends the character of the escape at the start of `text`, and returns the length of the escape; 0 if it is invalid.
// The forms are \n and its like (2 bytes), \xFF and \377 (4), \uFFFF (6), and \U0010FFFF (10).
size_t append_hcl_escape(std::string& out, std::string_view text) {
  const char kind = text.size() > 1 ? text[1] : '\0';
  size_t length = std::string_view("abfnrtv\\\"").contains(kind) ? 2 : 0;
  if (kind == 'x' || (kind >= '0' && kind <= '7')) length = 4;
  if (kind == 'u' || kind == 'U') length = kind == 'u' ? 6 : 10;
  if (length == 0 || length > text.size()) return 0;
  const std::string escape(text.substr(0, length));
  // CUnescape() would also accept fewer digits, as C does.
  if (length == 4 && !whole_text_as<uint8_t>(escape.substr(kind == 'x' ? 2 : 1), kind == 'x' ? 16 : 8)) return 0;
  std::string decoded;
  if (!absl::CUnescape(escape, &decoded)) return 0;
  out += decoded;
  return length;
}

// Returns the length of the `${...}` at the start of `text`, which HCL leaves as it is; 0 if it has no end.
size_t interpolation_length(std::string_view text) {
  size_t open = 0;
  for (size_t at = 1; at < text.size(); ++at) {
    if (text[at] == '{') ++open;
    if (text[at] == '}' && --open == 0) return at + 1;
  }
  return 0;
}

// Removes `indent` from all lines, or from none if any line lacks the indent. Each line must end with '\n'.
std::string without_indent(std::string_view lines, std::string_view indent) {
  std::string out;
  for (std::string_view rest = lines; !rest.empty();) {
    const std::string_view line = rest.substr(0, rest.find('\n') + 1);
    if (!line.starts_with(indent)) return std::string(lines);
    out += line.substr(indent.size());
    rest.remove_prefix(line.size());
  }
  return out;
}

// ---- Structure

// A recursive descent parser without a separate lexer. Blanks and comments may precede each token.
//
//   root   = { entry [","] }
//   entry  = key "=" value | key { key } object         the further keys are the labels of a block
//   key    = word | string
//   value  = scalar | object | list
//   object = "{" { entry [","] } "}"
//   list   = "[" [ value { "," value } [","] ] "]"
//   scalar = string | heredoc | number | "true" | "false"
//
// In JSON, the root is one value, and ":" replaces "=". The caller has validated JSON, so its scalars are only copied.
class HclParser {
 public:
  HclParser(std::string_view text, Syntax syntax) : rest_(text), is_json_(syntax == Syntax::Json) {}

  Parsed<Value> root() {
    if (is_json_) return value(0);
    Value out{.kind = Value::Kind::Object};
    while (peek() != kEnd) {
      out.children.push_back(TRY(entry(1)));
      skip(',');
    }
    return out;
  }

 private:
  static constexpr int kEnd = -1;

  static std::unexpected<std::string> error_in(size_t line, std::string_view what) {
    return std::unexpected(fmt::format("line {}: {}", line, what));
  }
  std::unexpected<std::string> expected(std::string_view what) const {
    if (rest_.starts_with("/*")) return error_in(line_, "the comment has no */");
    if (rest_.empty()) return error_in(line_, fmt::format("expected {} before the end of the file", what));
    const std::string_view found = rest_.substr(0, std::min<size_t>(rest_.find('\n'), 30));
    return error_in(line_, fmt::format("expected {} at {}", what, json_string(found)));
  }

  std::string_view take(size_t count) {
    const std::string_view taken = rest_.substr(0, count);
    line_ += static_cast<size_t>(std::ranges::count(taken, '\n'));
    rest_.remove_prefix(taken.size());
    return taken;
  }
  // Moves to the next token, and returns its first byte.
  int peek() {
    take(rest_.size() - skip_hcl_comments(rest_).size());
    return rest_.empty() ? kEnd : static_cast<unsigned char>(rest_[0]);
  }
  // Consumes the next token if it is `token`.
  bool skip(char token) { return peek() == token && !take(1).empty(); }
  // Returns the name or number at the present position without consuming it.
  std::string_view word() const { return {rest_.begin(), std::ranges::find_if_not(rest_, is_hcl_word_character)}; }

  // Consumes a string of JSON, and returns the string as written, with its quotes.
  std::string_view json_quoted() {
    size_t end = 1;
    while (end < rest_.size() && rest_[end] != '"') end += rest_[end] == '\\' ? 2 : 1;
    return take(end + 1);
  }

  // Consumes a string of HCL, and returns its decoded content.
  Parsed<std::string> hcl_quoted() {
    std::string out;
    for (take(1); !rest_.starts_with('"');) {
      if (rest_.empty() || rest_[0] == '\n') return error_in(line_, "the string has no closing quote");
      if (rest_[0] == '\\') {
        const size_t length = append_hcl_escape(out, rest_);
        if (length == 0) return expected(R"(an escape such as \n, \" or \\)");
        take(length);
        continue;
      }
      const size_t length = rest_.starts_with("${") ? interpolation_length(rest_) : 1;
      if (length == 0) return error_in(line_, "the ${ has no }");
      out += take(length);
    }
    take(1);
    return out;
  }

  // Consumes a string of several lines, and returns the lines between the markers:
  //   <<EOF
  //   text
  //   EOF
  // With `<<-EOF`, the indent of the closing marker is removed from the lines.
  Parsed<std::string> heredoc() {
    const bool is_indented = rest_.starts_with("<<-");
    take(is_indented ? 3 : 2);
    const std::string_view marker = take(word().size());
    if (marker.empty() || !rest_.starts_with('\n')) return expected("a marker such as <<EOF and then a new line");
    for (size_t begin = 1; begin < rest_.size();) {
      const std::string_view line = rest_.substr(begin, rest_.find('\n', begin) - begin);
      const std::string_view indent = line.substr(0, line.find_first_not_of(" \t"));
      if (trimmed(line) == marker) {
        const std::string_view lines = take(begin + line.size()).substr(1, begin - 1);
        return without_indent(lines, is_indented ? indent : "");
      }
      begin += line.size() + 1;
    }
    return error_in(line_, fmt::format("the heredoc has no line {:.30}", marker));
  }

  // Returns the scalar as JSON text.
  Parsed<std::string> scalar() {
    if (is_json_) return std::string(peek() == '"' ? json_quoted() : take(word().size()));
    if (peek() == '"') return json_string(TRY(hcl_quoted()));
    if (rest_.starts_with("<<")) return json_string(TRY(heredoc()));
    const std::string_view text = word();
    if (text == "true" || text == "false") return std::string(take(text.size()));
    std::optional<std::string> number = json_of_hcl_number(text);
    if (!number) return expected("a value (text needs double quotes)");
    take(text.size());
    return std::move(*number);
  }

  Parsed<std::string> key() {
    if (is_json_) {
      const wire::JsonDocument document(json_quoted());
      return document.root().text();
    }
    if (peek() == '"') return hcl_quoted();
    const std::string_view text = word();
    if (text.empty() || !can_start_hcl_key(text[0])) return expected("a key");
    return std::string(take(text.size()));
  }

  Parsed<void> count_value(size_t depth) {
    if (depth > kMaxValueDepth) return error_in(line_, fmt::format("the nesting is deeper than {}", kMaxValueDepth));
    if (++values_ > kMaxValues) return error_in(line_, fmt::format("a file has at most {} values", kMaxValues));
    return {};
  }

  // Parses `key = value`, `key { ... }`, or `key label ... { ... }`. A label is parsed as a nested entry that allows no
  // "=", so `a "b" {}` gives the same tree as `a { b {} }`.
  Parsed<Value> entry(size_t depth, bool is_label = false) {
    const size_t line = line_;
    std::string name = TRY(key());
    Value out{.kind = Value::Kind::Object};
    const bool is_assignment = !is_label && skip(is_json_ ? ':' : '=');
    if (is_assignment || peek() == '{') {
      out = TRY(value(depth));
    } else if (peek() == '"' || (!word().empty() && !absl::ascii_isdigit(rest_[0]))) {
      TRY(count_value(depth));
      out.children.push_back(TRY(entry(depth + 1, true)));
    } else if (is_label || line_ != line) {
      return error_in(
          line, fmt::format("expected = after a key, or {{ after the labels of a block, at {:.60}", json_string(name)));
    } else {
      return expected("= or { after the key");
    }
    out.line = line;
    out.name = std::move(name);
    return out;
  }

  Parsed<Value> value(size_t depth) {
    const int first = peek();
    TRY(count_value(depth));
    Value out{.line = line_};
    if (first != '{' && first != '[') {
      out.json = TRY(scalar());
      return out;
    }
    take(1);
    out.kind = first == '{' ? Value::Kind::Object : Value::Kind::List;
    const char closing = first == '{' ? '}' : ']';
    while (!skip(closing)) {
      if (rest_.empty()) return error_in(out.line, fmt::format("the {:c} has no {}", first, closing));
      out.children.push_back(TRY(first == '{' ? entry(depth + 1) : value(depth + 1)));
      // Only a list needs commas. The next iteration reports the end of the text.
      const bool has_comma = skip(',');
      if (!has_comma && first == '[' && peek() != ']' && peek() != kEnd) return expected(", or ]");
    }
    return out;
  }

  std::string_view rest_;
  const bool is_json_;
  size_t line_ = 1;  // of the start of `rest_`
  size_t values_ = 0;
};

}  // namespace

bool Value::has_name(std::string_view key) const { return plain_key(name) == key; }

std::span<const Value> Value::items() const {
  if (kind == Kind::List) return children;
  return {this, is_null() ? size_t{0} : size_t{1}};
}

std::string plain_key(std::string_view key) {
  std::string out;
  for (const char c : key) {
    if (c != '_') out += absl::ascii_tolower(c);
  }
  return out;
}

Parsed<Value> parse_values(std::string_view text, Syntax syntax) { return HclParser(text, syntax).root(); }

std::string_view skip_hcl_comments(std::string_view text) {
  while (!text.empty()) {
    if (absl::ascii_isspace(text[0])) {
      text.remove_prefix(1);
    } else if (text.starts_with('#') || text.starts_with("//")) {
      text.remove_prefix(std::min(text.find('\n'), text.size()));
    } else if (const size_t end = text.starts_with("/*") ? text.find("*/", 2) : std::string_view::npos;
               end != std::string_view::npos) {
      text.remove_prefix(end + 2);
    } else {
      break;
    }
  }
  return text;
}

}  // namespace witan::wire::hcl
