// Copies the KV entries in batches, so that only the keys of all entries are in memory.
#include <absl/strings/escaping.h>
#include <fmt/format.h>
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include "foundation/http/consul_error.h"
#include "foundation/wire/json_object.h"
#include "program/cli/import/consul_copy.h"

namespace witan::cli {

namespace {

constexpr size_t kEntriesInBatch = 64;       // the limit of a transaction in older releases of Consul
constexpr size_t kBytesInBatch = 256 << 10;  // half of the limit of a request

using EntryKeys = std::span<const std::string>;

struct CopiedEntry {
  std::string value;  // in base64
  uint64_t flags = 0;
  friend bool operator==(const CopiedEntry&, const CopiedEntry&) = default;
};
using CopiedEntries = std::map<std::string, CopiedEntry>;

Result<wire::Texts> sorted_keys_of(const ConsulClient& client) {
  const wire::JsonDocument document(TRY(get_from(client, ConsulUrl("kv/").with("keys").with("consistent"))));
  wire::Texts keys = document.root().texts();
  TRY(document.check());
  std::ranges::sort(keys);
  return keys;
}

// Transactions also reach the keys that no URL can name, such as "a//b". Only the verb `set` has `values`.
std::string entry_transaction(std::string_view verb, EntryKeys keys, const CopiedEntries& values = {}) {
  wire::JsonWriter out;
  out.open('[');
  for (const std::string& key : keys) {
    out.open('{').key("KV").open('{').field("Verb", verb).field("Key", key);
    if (values.contains(key)) out.field("Value", values.at(key).value).field("Flags", values.at(key).flags);
    out.close('}').close('}');
  }
  return out.close(']').take();
}

// Omits the keys that do not exist. One such key fails a whole transaction, which is then divided.
Result<CopiedEntries> read_entries(const ConsulClient& client, EntryKeys keys) {
  CopiedEntries entries;
  if (keys.empty()) return entries;
  const Result<ConsulAnswer> answer = send_to(client, "PUT", ConsulUrl("txn"), entry_transaction("get", keys));
  if (!answer && answer.error().code == Code::Refused && keys.size() > 1) {
    entries = TRY(read_entries(client, keys.first(keys.size() / 2)));
    entries.merge(TRY(read_entries(client, keys.subspan(keys.size() / 2))));
    return entries;
  }
  if (!answer && http::consul_error_kind(answer.error()) == http::ConsulErrorKind::KeyNotFound) return entries;
  if (!answer) return answer.error();
  const wire::JsonDocument document(answer->body);
  for (const wire::Json result : document.root()["Results"].items()) {
    entries[result["KV"]["Key"].text()] = {result["KV"]["Value"].text(), result["KV"]["Flags"].number<uint64_t>()};
  }
  TRY(document.check());
  return entries;
}

// Returns the keys that were written. A batch that is large or refused is divided.
Result<wire::Texts> write_entries(ConsulCopy& copy, EntryKeys keys, const CopiedEntries& values) {
  if (keys.empty()) return wire::Texts();
  const std::string body = entry_transaction("set", keys, values);
  Result<ConsulAnswer> written = fail(Code::Refused, "the batch is too large");
  if (body.size() <= kBytesInBatch) {
    written = send_to(copy.target, "PUT", ConsulUrl("txn"), body);
  } else if (keys.size() == 1) {
    std::string bytes;  // the largest values fit into a request only without base64
    absl::Base64Unescape(values.at(keys[0]).value, &bytes);
    written = send_to(copy.target, "PUT", ConsulUrl("kv/" + keys[0]).with("flags", values.at(keys[0]).flags), bytes);
  }
  if (written) return wire::Texts(keys.begin(), keys.end());
  if (keys.size() == 1) {
    TRY(copy.excuse("KV entry " + keys[0], written.error()));
    return wire::Texts();
  }
  if (written.error().code == Code::Unknown) return written.error();
  wire::Texts done = TRY(write_entries(copy, keys.first(keys.size() / 2), values));
  std::ranges::move(TRY(write_entries(copy, keys.subspan(keys.size() / 2), values)), std::back_inserter(done));
  return done;
}

// Returns the number of written entries. `present` are all keys of the target.
Result<size_t> copy_batch(ConsulCopy& copy, EntryKeys keys, const wire::Texts& present) {
  const CopiedEntries wanted = TRY(read_entries(copy.source, keys));
  wire::Texts common;
  std::ranges::copy_if(keys, std::back_inserter(common),
                       [&](const std::string& key) { return std::ranges::binary_search(present, key); });
  CopiedEntries stored = TRY(read_entries(copy.target, common));
  const auto is_stored = [&](const std::string& key) {
    return stored.contains(key) && stored.at(key) == wanted.at(key);
  };
  wire::Texts different;
  for (const std::string& key : keys) {
    if (!wanted.contains(key)) {
      copy.not_carried.push_back(fmt::format("KV entry {}: it was deleted meanwhile, or its key is not UTF-8", key));
    } else if (!is_stored(key)) {
      different.push_back(key);
    }
  }
  if (copy.command.dry_run) return different.size();
  const wire::Texts written = TRY(write_entries(copy, different, wanted));
  stored = TRY(read_entries(copy.target, written));
  for (const std::string& key : written) {
    if (!is_stored(key)) copy.not_carried.push_back(fmt::format("KV entry {}: Witan returns it differently", key));
  }
  return written.size();
}

EntryKeys batch_at(EntryKeys keys, size_t first) {
  return keys.subspan(first, std::min(kEntriesInBatch, keys.size() - first));
}

}  // namespace

Result<> copy_entries(ConsulCopy& copy) {
  const wire::Texts keys = TRY(sorted_keys_of(copy.source));
  const wire::Texts present = TRY(sorted_keys_of(copy.target));
  wire::Texts surplus;
  std::ranges::set_difference(present, keys, std::back_inserter(surplus));
  CopyCount count{.kind = "KV entries", .found = keys.size(), .surplus = surplus.size()};
  for (size_t i = 0; i < std::min(surplus.size(), kListedSurplus); ++i)
    copy.surplus.push_back("KV entry " + surplus[i]);
  const bool prunes = copy.command.prunes && !copy.command.dry_run;
  for (size_t first = 0; prunes && first < surplus.size(); first += kEntriesInBatch) {
    copy.progress.show("deleting KV entries", first, surplus.size());
    TRY(send_to(copy.target, "PUT", ConsulUrl("txn"), entry_transaction("delete", batch_at(surplus, first))));
  }
  for (size_t first = 0; first < keys.size(); first += kEntriesInBatch) {
    copy.progress.show(count.kind, first, keys.size());
    count.written += TRY(copy_batch(copy, batch_at(keys, first), present));
  }
  copy.counts.push_back(count);
  return {};
}

}  // namespace witan::cli
