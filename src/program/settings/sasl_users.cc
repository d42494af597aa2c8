#include "program/settings/sasl_users.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "program/settings/values.h"

namespace witan::config {
namespace {

constexpr std::string_view kUser = "user_";

std::unexpected<Error> wrong_at(std::string_view path, size_t line, std::string_view what) {
  return fail(Code::Invalid, fmt::format("{}, line {}: {}", path, line, what));
}

struct Token {
  enum class Kind : uint8_t { Text, Mark, End, Unclosed };
  Kind kind = Kind::End;
  std::string text;
  size_t line = 1;
  bool is(char mark) const { return kind == Kind::Mark && text[0] == mark; }
};

// Splits a JAAS file into words, quoted texts and marks. Comments are those of Java.
class Tokens {
 public:
  explicit Tokens(std::string_view text) : rest_(text) {}

  Token next() {
    if (!skip_blanks()) return {.kind = Token::Kind::Unclosed, .text = {}, .line = line_};
    if (rest_.empty()) return {.kind = Token::Kind::End, .text = {}, .line = line_};
    const char first = rest_.front();
    if (first == '"' || first == '\'') return quoted(first);
    if (kMarks.find(first) != std::string_view::npos) {
      rest_.remove_prefix(1);
      return {.kind = Token::Kind::Mark, .text = std::string(1, first), .line = line_};
    }
    size_t size = 1;
    while (size < rest_.size() && static_cast<unsigned char>(rest_[size]) > ' ' &&
           kMarks.find(rest_[size]) == std::string_view::npos && rest_[size] != '"' && rest_[size] != '\'') {
      ++size;
    }
    Token out{.kind = Token::Kind::Text, .text = std::string(rest_.substr(0, size)), .line = line_};
    rest_.remove_prefix(size);
    return out;
  }

 private:
  static constexpr std::string_view kMarks = "{};=";

  // Returns false if a comment has no end.
  bool skip_blanks() {
    while (!rest_.empty()) {
      if (static_cast<unsigned char>(rest_.front()) <= ' ') {
        line_ += rest_.front() == '\n' ? 1 : 0;
        rest_.remove_prefix(1);
      } else if (rest_.starts_with("//")) {
        rest_.remove_prefix(std::min(rest_.find('\n'), rest_.size()));
      } else if (rest_.starts_with("/*")) {
        const size_t end = rest_.find("*/", 2);
        if (end == std::string_view::npos) return false;
        line_ += static_cast<size_t>(std::ranges::count(rest_.substr(0, end), '\n'));
        rest_.remove_prefix(end + 2);
      } else {
        return true;
      }
    }
    return true;
  }

  Token quoted(char quote) {
    Token out{.kind = Token::Kind::Text, .text = {}, .line = line_};
    rest_.remove_prefix(1);
    while (!rest_.empty() && rest_.front() != quote && rest_.front() != '\n') {
      if (rest_.front() == '\\') {
        escape(out.text);
      } else {
        out.text.push_back(rest_.front());
        rest_.remove_prefix(1);
      }
    }
    if (rest_.empty() || rest_.front() != quote) return {.kind = Token::Kind::Unclosed, .text = {}, .line = line_};
    rest_.remove_prefix(1);
    return out;
  }

  // Decodes a Java escape: \n and similar letters, up to three octal digits, or any other character itself.
  void escape(std::string& out) {
    rest_.remove_prefix(1);
    if (rest_.empty()) return;
    constexpr std::string_view kLetters = "abfnrtv";
    constexpr std::string_view kMeant = "\a\b\f\n\r\t\v";
    if (const size_t at = kLetters.find(rest_.front()); at != std::string_view::npos) {
      out.push_back(kMeant[at]);
      rest_.remove_prefix(1);
      return;
    }
    const auto is_octal = [&] { return !rest_.empty() && rest_.front() >= '0' && rest_.front() <= '7'; };
    if (!is_octal()) {
      if (rest_.front() == '\n') return;  // a text may not contain the end of a line
      out.push_back(rest_.front());
      rest_.remove_prefix(1);
      return;
    }
    const size_t most = rest_.front() <= '3' ? 3 : 2;
    unsigned value = 0;
    for (size_t digits = 0; digits < most && is_octal(); ++digits) {
      value = value * 8 + static_cast<unsigned>(rest_.front() - '0');
      rest_.remove_prefix(1);
    }
    // The number is a Unicode character, which is written as UTF-8.
    if (value < 0x80) return out.push_back(static_cast<char>(value));
    out.push_back(static_cast<char>(0xc0 | value >> 6));
    out.push_back(static_cast<char>(0x80 | (value & 0x3f)));
  }

  std::string_view rest_;
  size_t line_ = 1;
};

class JaasReader {
 public:
  JaasReader(std::string_view path, std::string_view contents, std::string_view section)
      : path_(path), section_(section), tokens_(contents), token_(tokens_.next()) {}

  Result<std::optional<JaasSection>> read() {
    while (token_.kind != Token::Kind::End) {
      const Token name = token_;
      TRY(take_text("the name of a section"));
      if (!names_.insert(name.text).second) {
        return wrong_at(path_, name.line, fmt::format("the section {} exists twice", name.text));
      }
      wanted_ = name.text == section_;
      if (wanted_) found_.emplace();
      TRY(take_mark('{'));
      while (!token_.is('}')) {
        TRY(take_module());
      }
      TRY(take_mark('}'));
      TRY(take_mark(';'));
    }
    return std::move(found_);
  }

 private:
  Result<> expected(std::string_view what) {
    if (token_.kind == Token::Kind::Unclosed)
      return wrong_at(path_, token_.line, "a quoted text or a comment has no end");
    return wrong_at(path_, token_.line, fmt::format("expected {}", what));
  }
  Result<> take_text(std::string_view what) {
    if (token_.kind != Token::Kind::Text) return expected(what);
    token_ = tokens_.next();
    return {};
  }
  Result<> take_mark(char mark) {
    if (!token_.is(mark)) return expected(fmt::format("'{}'", mark));
    token_ = tokens_.next();
    return {};
  }

  // "class flag name=value name=value ... ;"
  Result<> take_module() {
    const Token module = token_;
    TRY(take_text("the class of a login module"));
    is_kerberos_ = wanted_ && module.text.ends_with(".Krb5LoginModule");
    if (is_kerberos_) found_->kerberos.emplace();
    constexpr std::string_view kFlags[] = {"required", "requisite", "sufficient", "optional"};
    std::string flag = token_.text;
    for (char& c : flag) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
    if (std::ranges::find(kFlags, flag) == std::end(kFlags))
      return expected("required, requisite, sufficient or optional");
    TRY(take_text("required, requisite, sufficient or optional"));
    while (!token_.is(';')) {
      TRY(take_option());
    }
    return take_mark(';');
  }

  Result<> take_option() {
    const Token name = token_;
    TRY(take_text("an option, or ';'"));
    TRY(take_mark('='));
    const Token value = token_;
    TRY(take_text("a value"));
    if (is_kerberos_) (*found_->kerberos)[name.text] = value.text;
    if (!wanted_ || !name.text.starts_with(kUser)) return {};
    if (value.text.find("${") != std::string::npos) {
      return wrong_at(path_, value.line, fmt::format("{}: variables such as ${{...}} are not supported", name.text));
    }
    found_->users[name.text.substr(kUser.size())] = value.text;
    return {};
  }

  const std::string_view path_;
  const std::string_view section_;
  Tokens tokens_;
  Token token_;  // the next token
  std::set<std::string> names_;
  bool wanted_ = false;
  bool is_kerberos_ = false;  // of the current module
  std::optional<JaasSection> found_;
};

}  // namespace

Result<Passwords> parse_sasl_users(std::string_view path, std::string_view contents) {
  Passwords out;
  for (size_t line = 1; !contents.empty(); ++line) {
    const std::string_view text = contents.substr(0, contents.find('\n'));
    contents.remove_prefix(std::min(text.size() + 1, contents.size()));
    if (trimmed(text).empty() || trimmed(text).starts_with('#')) continue;
    const size_t colon = text.find(':');
    if (colon == 0 || colon == std::string_view::npos || colon + 1 == text.size()) {
      return wrong_at(path, line, "expected user:password");
    }
    if (!out.emplace(text.substr(0, colon), text.substr(colon + 1)).second) {
      return wrong_at(path, line, fmt::format("the user {} exists twice", text.substr(0, colon)));
    }
  }
  return out;
}

Result<std::optional<JaasSection>> parse_jaas(std::string_view path, std::string_view contents,
                                              std::string_view section) {
  return JaasReader(path, contents, section).read();
}

}  // namespace witan::config
