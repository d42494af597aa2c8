// More calls for keys: pages of a large range, previous values, and the watch of a single key.
//
//   auto page = witan::list_page(client, {.prefix = "/users/"});
//   auto old = witan::swap_value(client, "/mode", "fast");
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "witan/client.h"
#include "witan/export.h"
#include "witan/result.h"

namespace witan {

struct PageQuery {
  std::string prefix{};
  std::string after{};    // the last key of the previous page; empty: the first page
  int64_t limit = 1000;   // keys; at least 1
  Revision revision = 0;  // that of the first page makes all pages one state; 0: the latest
};

struct Page {
  std::vector<Entry> entries;  // in the order of their keys
  Revision revision = 0;       // of the store that was read
  bool more = false;           // further keys follow
};

// Returns `limit` keys, or fewer at the end of the range. Errors: OutOfRange if the revision was compacted.
WITAN_API Result<Page> list_page(const Client& client, PageQuery query);
WITAN_API void list_page(const Client& client, PageQuery query, Callback<Page> done);

// As Client::put(), but returns the key as it was before; nothing if the key is new.
WITAN_API Result<std::optional<Entry>> swap_value(const Client& client, std::string key, std::string value);
WITAN_API void swap_value(const Client& client, std::string key, std::string value,
                          Callback<std::optional<Entry>> done);

// As Client::erase(), but returns the deleted key. Only one of several callers gets the key.
WITAN_API Result<std::optional<Entry>> pop_key(const Client& client, std::string key);
WITAN_API void pop_key(const Client& client, std::string key, Callback<std::optional<Entry>> done);

struct WatchQuery {
  std::string key{};
  bool is_prefix = false;
  Revision start = 0;     // as in Client::watch()
  bool previous = false;  // fills KeyChange::previous
};

struct KeyChange {
  Entry entry;  // of a deletion: only key and mod_revision are set
  bool deleted = false;
  std::optional<Entry> previous;  // empty for a new key, and if the history before the change is compacted
  bool ends_revision = false;     // the watched keys have no further change in this revision
};

struct KeyChanges {
  std::vector<KeyChange> changes;  // whole revisions, in their order
  Revision revision = 0;           // all changes up to this revision have been delivered
};

// As Client::watch(), also in its first call and its errors.
[[nodiscard]] WITAN_API Watch watch_keys(const Client& client, const WatchQuery& query,
                                         Callback<KeyChanges> on_changes);

}  // namespace witan
