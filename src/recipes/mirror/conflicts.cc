#include "recipes/mirror/conflicts.h"

#include <fmt/format.h>

#include "foundation/wire/report_keys.h"
#include "recipes/mirror/clusters.h"

namespace witan::mirror {

std::string_view name_of(Conflict::Kind kind) {
  switch (kind) {
    case Conflict::Kind::Written: return "written";
    case Conflict::Kind::Leased: return "leased";
    case Conflict::Kind::Uncertain: return "uncertain";
  }
  return "?";
}

std::optional<Conflict> Conflict::of_record(const client::KeyValue& record) {
  if (!record.key.starts_with(wire::kMirrorConflicts)) return std::nullopt;
  const std::string_view name = std::string_view(record.key).substr(wire::kMirrorConflicts.size());
  const size_t mark = name.rfind('@');
  if (mark == std::string_view::npos) return std::nullopt;
  for (const Kind kind : {Kind::Written, Kind::Leased, Kind::Uncertain}) {
    if (!name.substr(mark + 1).starts_with(name_of(kind))) continue;
    return Conflict{.key = std::string(name.substr(0, mark)), .value = record.value, .kind = kind};
  }
  return std::nullopt;
}

// A client's later write to a key replaces the record, as that write would have replaced the value. So a busy key has
// one record. An uncertain value may be a mirror's, and therefore replaces no record.
client::PutRequest Conflict::record(client::Revision revision) const {
  std::string name = fmt::format("{}{}@{}", wire::kMirrorConflicts, key, name_of(kind));
  if (kind == Kind::Uncertain) name += fmt::format("-{}", revision);
  return {.key = std::move(name), .value = value};
}

client::RangeRequest conflicts_range(const std::string& prefix) {
  return range_of(std::string(wire::kMirrorConflicts) + prefix);
}

}  // namespace witan::mirror
