#include "program/cli/key_text.h"

#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "foundation/base/json.h"
#include "foundation/base/printable.h"
#include "foundation/base/utf8.h"

namespace witan::cli {

std::string json_field(std::string_view name, std::string_view bytes) {
  if (is_utf8(bytes)) return fmt::format(R"("{}":{})", name, json_string(bytes));
  return fmt::format(R"("{}_base64":"{}")", name, absl::Base64Escape({bytes.data(), bytes.size()}));
}

std::string json_of(const Entry& entry) {
  return fmt::format(R"({{{},{},"create_revision":{},"mod_revision":{},"version":{}}})", json_field("key", entry.key),
                     json_field("value", entry.value), entry.create_revision, entry.mod_revision, entry.version);
}

std::string json_of(const Change& change) {
  if (!change.deleted) return R"({"type":"put",)" + json_of(change.entry).substr(1);
  return fmt::format(R"({{"type":"delete",{},"mod_revision":{}}})", json_field("key", change.entry.key),
                     change.entry.mod_revision);
}

std::string json_of(const Leader& leader) {
  return fmt::format(R"({{{},"fencing_token":{}}})", json_field("value", leader.value), leader.fencing_token);
}

std::string one_line_of(std::string_view bytes) {
  const bool text = is_utf8(bytes);
  std::string out;
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '\\') {
      out += "\\\\";
    } else if (c == '\t') {
      out += "\\t";
    } else if (byte >= 0x80 && !text) {
      out += fmt::format("\\x{:02x}", byte);
    } else {
      out += c;
    }
  }
  return printable(out);
}

std::string counted(size_t count, std::string_view one, std::string_view many) {
  if (count == 1) return fmt::format("1 {}", one);
  return many.empty() ? fmt::format("{} {}s", count, one) : fmt::format("{} {}", count, many);
}

}  // namespace witan::cli
