#include "client/connection/instance_set.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/check.h"
#include "foundation/base/message_codec.h"
#include "services/registry/absence.h"

namespace witan::client {
namespace {

// Entries are encoded, so that each entry takes one allocation. The bytes never leave the process.
struct InstanceSetFormat : MessageFormat {
  static void fields(auto& v, Is<InstanceEntry::Meta> auto& m) {
    v.field(1, m.name);
    v.field(2, m.value);
  }
  static void fields(auto& v, Is<InstanceEntry> auto& m) {
    v.field(1, m.node);
    v.field(2, m.id);
    v.field(3, m.address);
    v.field(4, m.port);
    v.field(5, m.zone);
    v.field(6, m.tags);
    v.field(7, m.meta);
    v.field(8, m.status, registry::Status::Critical);
    v.field(9, m.weight);
    v.field(10, m.silent);
    v.field(11, m.kept_until_ms);
  }
};

Item encoded_entry(const std::string& path, const InstanceEntry& entry) {
  return Item(KeyValue{.key = path, .value = std::string(MessageCodec<InstanceSetFormat>::encode(entry).view())});
}

// Returns the key of an instance in InstanceSet::zoned(); empty if the instance is not in that table.
std::string zoned_key(const std::string& path, const InstanceEntry& entry) {
  if (entry.zone.empty() || entry.status == registry::Status::Critical) return {};
  return InstanceSet::prefix_of_zone(entry.zone) + path;
}

}  // namespace

std::string InstanceSet::path_of(std::string_view node, std::string_view id) {
  return registry::instance_name(node, id);
}

// The length keeps the prefix of a zone from being the start of another prefix.
std::string InstanceSet::prefix_of_zone(std::string_view zone) { return fmt::format("{}:{}", zone.size(), zone); }

InstanceEntry InstanceSet::entry_of(const Item& item) {
  InstanceEntry entry;
  const bool valid = MessageCodec<InstanceSetFormat>::decode(item.value(), entry);
  CHECK(valid, "an entry of an instance set is damaged");
  return entry;
}

std::optional<InstanceEntry> InstanceSet::find(std::string_view path) const {
  const Item* item = usable_.find(path);
  if (item == nullptr) item = critical_.find(path);
  return item == nullptr ? std::nullopt : std::optional(entry_of(*item));
}

void InstanceSet::set(const std::string& path, const std::optional<InstanceEntry>& entry) {
  const Item* old = usable_.find(path);
  if (old == nullptr) old = critical_.find(path);
  const std::optional<Item> item = entry ? std::optional(encoded_entry(path, *entry)) : std::nullopt;
  if (item ? old != nullptr && *old == *item : old == nullptr) return;
  ++version_;

  const std::string zoned_before = old != nullptr ? zoned_key(path, entry_of(*old)) : std::string();
  const std::string zoned_now = entry ? zoned_key(path, *entry) : std::string();
  if (zoned_before != zoned_now) {
    zoned_.erase(zoned_before);
    if (!zoned_now.empty()) zoned_.put(Item(KeyValue{.key = zoned_now}));
  }
  const bool critical = entry && entry->status == registry::Status::Critical;
  item && !critical ? usable_.put(*item) : usable_.erase(path);
  item&& critical ? critical_.put(*item) : critical_.erase(path);
}

std::optional<std::string> InstanceSet::first_from(std::string_view path) const {
  std::optional<std::string> first;
  for (const Table* table : {&usable_, &critical_}) {
    table->for_each(path, [&first](const Item& item) {
      if (!first || item.key() < *first) first = item.key();
      return false;
    });
  }
  return first;
}

std::vector<InstanceEntry> InstanceSet::entries() const {
  const std::string_view no_end("\0", 1);
  std::vector<Item> items;
  std::ranges::merge(usable_.list({}, no_end), critical_.list({}, no_end), std::back_inserter(items), {}, &Item::key,
                     &Item::key);
  std::vector<InstanceEntry> all;
  all.reserve(items.size());
  for (const Item& item : items) all.push_back(entry_of(item));
  return all;
}

void discard(env::Loop& loop, InstanceSet instances) {
  for (Table* table : {&instances.usable_, &instances.critical_, &instances.zoned_}) discard(loop, std::move(*table));
}

}  // namespace witan::client
