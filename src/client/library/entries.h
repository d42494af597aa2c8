// Converts the keys and events of the protocol to those of include/witan.
#pragma once

#include <optional>
#include <utility>

#include "client/connection/messages.h"
#include "witan/client.h"

namespace witan::library {

inline Entry to_entry(client::KeyValue kv) {
  return {std::move(kv.key), std::move(kv.value), kv.create_revision, kv.mod_revision, kv.version};
}

inline std::optional<Entry> to_entry(std::optional<client::KeyValue> kv) {
  return kv ? std::optional(to_entry(*std::move(kv))) : std::nullopt;
}

// A batch has whole revisions, so each change ends its revision until another change of that revision follows.
inline void add_event(Changes& batch, client::Event event) {
  if (!batch.changes.empty()) {
    Change& last = batch.changes.back();
    last.ends_revision = last.entry.mod_revision != event.kv.mod_revision;
  }
  batch.changes.push_back({.entry = to_entry(std::move(event.kv)),
                           .deleted = event.type == client::EventType::Delete,
                           .previous = to_entry(std::move(event.prev_kv)),
                           .ends_revision = true});
}

}  // namespace witan::library
