// Report: what a member tells the consoles about itself. docs/internals/formats/console.md has the JSON.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "api/console/call.h"
#include "services/status/cluster_status.h"

namespace witan::console {

// The time for which a report waits for the quorum's confirmation of a read.
inline constexpr Duration kConfirmationTimeout = milliseconds(700);

struct Report {
  health::MemberStatus status;  // without the fields of the list of members
  // Both are JSON for the pages.
  std::string charts = "null";
  std::string activity = "null";
};

// `done` runs later.
void make_report(Context& context, Function<void(Blob)> done);
// The times are those of this member's clock. Returns nullopt if the bytes are no report.
std::optional<Report> decode_report(std::string_view bytes, WallTime asked, WallTime received);

}  // namespace witan::console
