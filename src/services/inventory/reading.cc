#include "services/inventory/reading.h"

#include <algorithm>

#include <fmt/format.h>

namespace witan::inventory {

bool has_format(const wire::JsonDocument& document, uint32_t newest) {
  const auto format = document.root()["format"].number<uint32_t>();
  return format >= 1 && format <= newest;
}

// There can be a million such records, so the parser runs only if a record does not begin as the library writes it.
std::string state_in(std::string_view value) {
  constexpr std::string_view kUsualStart = R"({"format":1,"state":")";
  if (value.starts_with(kUsualStart) && value.ends_with('}')) {
    const std::string_view rest = value.substr(kUsualStart.size());
    const std::string_view state = rest.substr(0, rest.find('"'));
    if (!state.contains('\\')) return std::string(state);
  }
  const wire::JsonDocument document(value);
  return has_format(document) ? document.root()["state"].text() : "";
}

void add_problem(Summary& summary, uint64_t count, std::string_view noun, std::string_view end) {
  if (count > 0) summary.problems.push_back(fmt::format("{} {}{}{}", count, noun, count == 1 ? "" : "s", end));
}

int64_t ms_in(const wire::Json& field, int64_t fallback) {
  constexpr uint64_t kMost_ms = uint64_t{1} << 48;
  return static_cast<int64_t>(std::min(field.number(static_cast<uint64_t>(fallback)), kMost_ms));
}

}  // namespace witan::inventory
