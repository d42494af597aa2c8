#include "foundation/http/consul_error.h"

#include <charconv>
#include <cstddef>

#include <fmt/format.h>

namespace witan::http {
namespace {

// Consul's own commands print these words, and scripts search for them.
constexpr std::string_view kStatusLabel = "Unexpected response code: ";

struct ConsulErrorText {
  // Start: the text begins the body or follows a context such as "rpc error making call: ". A key or name in the middle
  // of a sentence therefore does not match.
  enum class Place : uint8_t { Start, Anywhere };

  ConsulErrorKind kind;
  std::string_view text;
  Place place = Place::Start;
};

// The first matching row decides. No row names a status, because the statuses differ between releases of Consul.
constexpr ConsulErrorText kConsulErrorTexts[] = {
    // The quote ends a string of JSON. A quote inside a key has a backslash, and so does not match.
    {ConsulErrorKind::KeyNotFound, "doesn't exist\"", ConsulErrorText::Place::Anywhere},
    {ConsulErrorKind::NoLeader, "No cluster leader"},
    {ConsulErrorKind::AclsDisabled, "ACL support disabled"},
    {ConsulErrorKind::AclNotFound, "ACL not found"},
    {ConsulErrorKind::MeshDisabled, "Connect must be enabled"},
    {ConsulErrorKind::QuotaExceeded, "the memory quota is exceeded"},
    {ConsulErrorKind::QuotaExceeded, "the quota of a prefix is exceeded"},
    {ConsulErrorKind::UnknownEntryKind, "config entry kind", ConsulErrorText::Place::Anywhere},
};

bool has_error_text(std::string_view body, const ConsulErrorText& row) {
  if (row.place == ConsulErrorText::Place::Anywhere) return body.contains(row.text);
  return body.starts_with(row.text) || body.contains(fmt::format(": {}", row.text));
}

// Returns an empty text if `marker` is missing.
std::string_view after_first(std::string_view text, std::string_view marker) {
  const size_t at = text.find(marker);
  return at == std::string_view::npos ? "" : text.substr(at + marker.size());
}

}  // namespace

Error consul_error(unsigned status, std::string_view body) {
  return {status == 404 ? Code::NotFound : Code::Refused, fmt::format("{}{} ({})", kStatusLabel, status, body)};
}

unsigned consul_status(const Error& error) {
  const std::string_view answer = after_first(error.message, kStatusLabel);
  unsigned status = 0;
  std::from_chars(answer.data(), answer.data() + answer.size(), status);
  return status;
}

ConsulErrorKind consul_error_kind(const Error& error) {
  const std::string_view body = after_first(after_first(error.message, kStatusLabel), " (");
  for (const ConsulErrorText& row : kConsulErrorTexts) {
    if (has_error_text(body, row)) return row.kind;
  }
  return ConsulErrorKind::Other;
}

}  // namespace witan::http
