// How other processes report to their cluster (docs/internals/formats/registry.md#reports-of-other-processes).
#pragma once

#include <string_view>

namespace witan::wire {

// An archive and a copy each have a *folder* of keys: one of these prefixes, an encoded name, and kFolderEnd.
inline constexpr std::string_view kArchiverFolders = "/witan/archivers/";
inline constexpr std::string_view kMirrorFolders = "/witan/mirrors/";
inline constexpr std::string_view kFolderEnd = "*/";

// In a folder: a key without a lease. Its value is the hexadecimal id of the cluster that expects reports, a space,
// and perhaps a host name.
inline constexpr std::string_view kExpectedKey = "expected";
// In a folder: the prefix of a key with a lease for each running process. The value is one of the next two.
inline constexpr std::string_view kReportKeys = "reports/";
inline constexpr std::string_view kReportOfWork = "working";
inline constexpr std::string_view kReportOfWarning = "failing";
// In the folder of a copy that was promoted, and so needs no mirror.
inline constexpr std::string_view kPromotedKey = "election/promoted";
// In the folder of a copy (docs/internals/formats/mirror.md).
inline constexpr std::string_view kCheckpointKey = "checkpoint";
// The prefix of the values that mirrors have set aside. It sorts before all folders, because no encoded name has a '!'.
inline constexpr std::string_view kMirrorConflicts = "/witan/mirrors/!conflicts/";

// Precedes the names of lasting warnings in the output of an agent's or a proxy's check.
inline constexpr std::string_view kWarningsInOutput = "Lasting warnings: ";

}  // namespace witan::wire
