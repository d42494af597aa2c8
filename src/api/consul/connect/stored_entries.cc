#include "api/consul/connect/stored_entries.h"

#include <algorithm>

#include <fmt/format.h>

namespace witan::api::consul {
namespace {

constexpr size_t kMaxConfigEntries = 16'384;  // a secondary datacenter gets all of them in one answer

}  // namespace

Result<mesh::ConfigEntry> entry_of(const View::Keys::Item& item) {
  const store::Version& version = *item.second;
  return mesh::decode_config_entry(item.first, version.value,
                                   {version.create_revision.value, version.mod_revision.value});
}

Result<std::optional<mesh::ConfigEntry>> find_config_entry(const View& view, std::string_view kind,
                                                           std::string_view name) {
  const auto found = view.keys().find(mesh::entry_key(kind, name));
  if (found == view.keys().end()) return std::optional<mesh::ConfigEntry>();
  return std::optional(TRY(entry_of(*found)));
}

Result<std::vector<mesh::Intention>> intentions_to(const View& view, std::string_view destination) {
  std::vector<mesh::Intention> all;
  for (const std::string_view name : {destination, mesh::kAnyService}) {
    std::optional<mesh::ConfigEntry> entry = TRY(find_config_entry(view, mesh::kServiceIntentions, name));
    if (entry) std::ranges::move(entry->sources, std::back_inserter(all));
    if (destination == mesh::kAnyService) break;
  }
  return all;
}

Result<> put_config_entry(Draft& draft, mesh::ConfigEntry entry) {
  const std::string key = mesh::entry_key(entry.kind, entry.name);
  const Cell cell = draft.get(key);
  if (entry.kind == mesh::kServiceIntentions && entry.sources.empty()) {
    draft.erase(key);
    return {};
  }
  const mesh::ConfigEntry before = mesh::decode_config_entry(key, cell.value).value_or(mesh::ConfigEntry());
  for (mesh::Intention& one : entry.sources) {
    if (!one.id.empty()) continue;
    const auto old = std::ranges::find(before.sources, one.source, &mesh::Intention::source);
    const bool is_new = old == before.sources.end();
    const uint64_t high = draft.rng().next();
    one.id = is_new ? uuid_text(high, draft.rng().next()) : old->id;
    one.created_at = is_new ? draft.now() : old->created_at;
    const bool is_same = !is_new && old->allows == one.allows && old->description == one.description;
    one.updated_at = is_same ? old->updated_at : draft.now();
  }
  std::ranges::sort(entry.sources, {}, &mesh::Intention::source);
  const std::string value = encode(entry);
  if (value.size() > mesh::kMaxEntryBytes) {
    return fail(Code::OutOfRange, fmt::format("the config entry would exceed {} bytes", mesh::kMaxEntryBytes));
  }
  if (!cell && draft.view().keys().below(mesh::kConfigEntries).size() >= kMaxConfigEntries) {
    return fail(Code::OutOfRange, fmt::format("there are {} config entries; delete some first", kMaxConfigEntries));
  }
  // An operator must be able to deny a connection at the memory quota, too.
  if (value.size() <= cell.value.size() + 1) draft.keep_health();
  if (value != cell.value.view()) draft.put(key, value);
  return {};
}

Scope entries_scope(std::string_view kind) { return {prefix_range(topic_of(mesh::entry_key(kind, "")))}; }

}  // namespace witan::api::consul
