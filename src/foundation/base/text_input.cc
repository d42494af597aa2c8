#include "foundation/base/text_input.h"

#include <algorithm>
#include <iterator>

#include <fmt/format.h>
#include <utf8cpp/utf8.h>

namespace witan {
namespace {

bool has_byte_order_mark(std::string_view bytes) { return utf8::starts_with_bom(bytes.begin(), bytes.end()); }

}  // namespace

Result<std::string> normalize_lines(std::string_view bytes) {
  if (bytes.starts_with("\xff\xfe") || bytes.starts_with("\xfe\xff")) {
    return fail(Code::Invalid, "line 1 has the byte order mark of UTF-16 or UTF-32: save the file as UTF-8");
  }
  std::string out;
  out.reserve(bytes.size());
  for (size_t number = 1; !bytes.empty(); ++number) {
    // Files that were joined with `cat` also have marks in later lines.
    while (has_byte_order_mark(bytes)) bytes.remove_prefix(std::size(utf8::bom));
    const std::string_view line(bytes.begin(),
                                std::ranges::find_if(bytes, [](char c) { return c == '\r' || c == '\n'; }));
    if (line.contains('\0')) {
      return fail(
          Code::Invalid,
          fmt::format("line {} has a NUL byte, as UTF-16 and binary files do: save the file as UTF-8 text", number));
    }
    out += line;
    bytes.remove_prefix(line.size());
    if (bytes.empty()) break;
    out += '\n';
    bytes.remove_prefix(bytes.starts_with("\r\n") ? 2 : 1);
  }
  return out;
}

// The error does not show the byte, because the text may be a password.
Result<std::string> normalize_text(std::string_view bytes) {
  std::string text = TRY(normalize_lines(bytes));
  const auto invalid = utf8::find_invalid(text.begin(), text.end());
  if (invalid == text.end()) return text;
  return fail(Code::Invalid, fmt::format("line {} is not valid UTF-8: save the file as UTF-8",
                                         std::count(text.begin(), invalid, '\n') + 1));
}

std::string encoding_problem(std::string_view bytes) {
  if (has_byte_order_mark(bytes)) return "line 1 has a byte order mark: save the file as UTF-8 without the mark";
  const Result<std::string> text = normalize_text(bytes);
  return text ? "" : text.error().message;
}

}  // namespace witan
