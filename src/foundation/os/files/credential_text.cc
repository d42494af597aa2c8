#include "foundation/os/files/credential_text.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/text.h"
#include "foundation/os/input_file.h"

namespace witan::os {
namespace {

constexpr std::string_view kCredentialsEnd = "end";

bool has_control_character(std::string_view text) {
  return std::ranges::any_of(text, [](unsigned char c) { return c < ' ' || c == 0x7f; });
}

class CredentialReader {
 public:
  CredentialReader(std::string_view text, const CredentialFormat& format) : rest_(text), format_(format) {}

  Result<CredentialText> read() {
    const auto [name, value] = split(next_line());
    if (name != "format" || value != format_.name)
      return error(fmt::format(R"(expected format = "{}": this is another kind of file, or one of a later release)",
                               format_.name));
    for (std::string_view line = next_line(); line != kCredentialsEnd; line = next_line()) {
      if (line.empty()) return error("the last line, `end`, is missing: copy the file again");
      TRY(line.starts_with("-----") ? read_block(line) : read_field(line));
    }
    if (!next_line().empty()) return error("text follows the line `end`");
    return std::move(out_);
  }

 private:
  Error error(std::string_view what) const { return {Code::Invalid, fmt::format("line {}: {}", number_, what)}; }

  // Skips blank lines, and collects comments. Empty at the end of the text.
  std::string_view next_line() {
    while (!rest_.empty()) {
      const std::string_view whole = rest_.substr(0, rest_.find('\n'));
      rest_.remove_prefix(std::min(rest_.size(), whole.size() + 1));
      ++number_;
      const std::string_view line = witan::trimmed(whole);
      if (!line.empty() && !line.starts_with('#')) return line;
      if (!line.empty()) out_.comments.emplace_back(line);
    }
    return {};
  }

  // The name is empty if the line is no field. A value has no escapes, because it ends at the last quote.
  static std::pair<std::string_view, std::string_view> split(std::string_view line) {
    const size_t equals = line.find('=');
    if (equals == std::string_view::npos) return {};
    const std::string_view value = witan::trimmed(line.substr(equals + 1));
    if (value.size() < 2 || value.front() != '"' || value.back() != '"' || has_control_character(value)) return {};
    return {witan::trimmed(line.substr(0, equals)), value.substr(1, value.size() - 2)};
  }

  Result<> read_field(std::string_view line) {
    const auto [name, value] = split(line);
    if (std::ranges::count(format_.fields, name) == 0)
      return error(
          fmt::format(R"(expected name = "value", with one of the names {})", fmt::join(format_.fields, ", ")));
    if (out_.fields.contains(name)) return error(fmt::format("{} is given twice", name));
    if (!value.empty()) out_.fields.emplace(name, value);
    return {};
  }

  Result<> read_block(std::string_view first) {
    constexpr std::string_view kBase64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=";
    const bool is_key = first == "-----BEGIN PRIVATE KEY-----";
    if (!is_key && first != "-----BEGIN CERTIFICATE-----") return error("expected a certificate or a private key");
    const std::string_view last = is_key ? "-----END PRIVATE KEY-----" : "-----END CERTIFICATE-----";
    std::string block = std::string(first) + '\n';
    for (std::string_view line = next_line(); line != last; line = next_line()) {
      if (line.empty() || line.find_first_not_of(kBase64) != std::string_view::npos)
        return error("a certificate or key is damaged: copy the file again");
      block.append(line).push_back('\n');
    }
    (is_key ? out_.keys : out_.certificates).push_back(block.append(last) + '\n');
    return {};
  }

  std::string_view rest_;
  const CredentialFormat& format_;
  size_t number_ = 0;
  CredentialText out_;
};

}  // namespace

std::string CredentialText::get(std::string_view name) const {
  const auto found = fields.find(name);
  return found == fields.end() ? "" : found->second;
}

Result<CredentialText> parse_credential_text(std::string_view bytes, const CredentialFormat& format) {
  const std::string text = TRY(normalize_text(bytes));
  if (witan::trimmed(text).empty()) return fail(Code::Invalid, "the file is empty: copy the file again");
  return CredentialReader(text, format).read();
}

Result<std::string> format_credential_text(const CredentialText& text, const CredentialFormat& format) {
  std::string out = fmt::format("format = \"{}\"\n", format.name);
  for (const std::string_view name : format.fields) {
    const std::string value = text.get(name);
    if (has_control_character(value)) return fail(Code::Invalid, fmt::format("{} has a control character", name));
    if (!value.empty()) out += fmt::format("{} = \"{}\"\n", name, value);
  }
  for (const std::string& comment : text.comments) out += comment + '\n';
  for (const std::string& block : text.certificates) out += block;
  for (const std::string& block : text.keys) out += block;
  return out.append(kCredentialsEnd) + '\n';
}

}  // namespace witan::os
