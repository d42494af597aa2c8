// `consul kv`.
#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "core/auth/tables.h"
#include "foundation/base/crc32c.h"
#include "foundation/http/consul_error.h"
#include "foundation/os/input_file.h"
#include "foundation/wire/json.h"
#include "program/cli/consul_actions.h"
#include "program/cli/import/consul_sight.h"
#include "program/cli/terminal.h"

namespace witan::cli {
namespace {

constexpr char kQueryFailed[] = "Error querying Consul agent";
constexpr char kImportFailed[] = "Error! Failed writing data for key ";
constexpr size_t kMaxKvValueMiB = 64;  // more than any server accepts
constexpr size_t kMaxKvImportMiB = 1024;

Result<std::string> key_argument(const GoFlags& flags, bool may_be_empty) {
  std::string key = flags.arguments.empty() ? "" : flags.arguments[0];
  if (key.starts_with('/')) key.erase(0, 1);
  if (key.empty() && !may_be_empty) return fail(Code::Invalid, "Error! Missing KEY argument");
  return key;
}

Result<std::string> data_argument(const std::string& word, size_t max_mib) {
  if (word.starts_with('@')) return read_input(word.substr(1), max_mib);
  return word == "-" ? read_input(word, max_mib) : word;
}

Result<std::string> decoded_base64(const std::string& text, std::string_view key) {
  if (std::string bytes; absl::Base64Unescape(text, &bytes)) return bytes;
  return fail(Code::Invalid, fmt::format("Error! Cannot base 64 decode data for key {}", key));
}

void print_pair(const KvPair& pair, const GoFlags& flags) {
  const std::string value = flags.is_on("base64") ? absl::Base64Escape(pair.value) : pair.value;
  if (!flags.is_on("detailed")) {
    print_text(flags.is_on("recurse") ? shown(pair.key) + ':' + value : value);
    return;
  }
  const auto row = [](std::string_view name, const auto& field) { print_text(fmt::format("{:17}{}", name, field)); };
  row("CreateIndex", pair.create_index);
  row("Flags", pair.flags);
  row("Key", shown(pair.key));
  row("LockIndex", pair.lock_index);
  row("ModifyIndex", pair.modify_index);
  row("Session", pair.session.empty() ? "-" : shown(pair.session));
  row("Value", value);
}

Result<int> print_key_names(const ConsulClient& client, ConsulUrl url, const GoFlags& flags) {
  url.with("keys");
  if (!flags.is_on("recurse")) url.with("separator", flags.text("separator", "/"));
  const wire::JsonDocument document(TRY(client.call("GET", url)).body);
  for (const std::string& key : document.root().texts()) print_line(key);
  TRY(document.check());
  return 0;
}

// prove_administrator() cannot examine a user without a token. Only a caller who may write ACLs sees their secrets.
bool sees_secrets(const ConsulClient& client) {
  const Result<ConsulAnswer> token = client.call("GET", ConsulUrl("acl/token/" + std::string(auth::kAnonymousToken)));
  return token && wire::JsonDocument(token->body).root()["SecretID"].text() != "<hidden>";
}

// A listing omits the entries that the caller may not read, but the read of one such entry is denied. So a name that
// only a rule for the whole prefix covers shows whether the caller has such a rule.
Result<> check_export_is_whole(const ConsulClient& client, const std::string& prefix) {
  const Result<ConsulAnswer> probe = client.call("GET", ConsulUrl("kv/" + prefix + "~export"));
  if (!probe && http::consul_status(probe.error()) == 403) {
    return fail(
        Code::Refused,
        fmt::format("Error! You may not read all entries with the prefix '{}', so the export may be incomplete: "
                    "export a prefix that you may read",
                    prefix));
  }
  if (const Result<bool> has_acls = prove_administrator(client); !has_acls || (*has_acls && !sees_secrets(client))) {
    // No answer shows a denial inside the prefix.
    print_error("witan: note: it is unknown whether a narrower rule hides entries from you");
  }
  return {};
}

// Asks whether all entries fit the quotas of their prefixes. A real Consul and earlier releases lack the route.
Result<> check_room_for_import(const ConsulClient& client, const std::vector<KvPair>& pairs) {
  constexpr size_t kPageEntries = 256;
  constexpr size_t kPageKeyBytes = 64 << 10;  // JSON may need six bytes for each, and a request has 512 KiB
  std::string growth = "[]";
  for (size_t next = 0; next < pairs.size();) {
    wire::JsonWriter out;
    out.open('{').key("Growth").raw(growth).key("Entries").open('[');
    for (size_t count = 0, bytes = 0; next < pairs.size() && count < kPageEntries && bytes < kPageKeyBytes; ++count) {
      const KvPair& pair = pairs[next++];
      out.open('{').field("Key", pair.key).field("Size", pair.value.size());
      out.field("Checksum", crc32c(pair.value)).close('}');
      bytes += pair.key.size();
    }
    const auto page = client.call("PUT", ConsulUrl("kv-forecast"), out.close(']').close('}').take());
    if (!page && (page.error().code == Code::NotFound || http::consul_status(page.error()) == 404)) return {};
    growth = TRY(in_context("Error! Nothing was imported", page)).body;
  }
  return {};
}

// Lets the server judge the name of each entry, the right to write it, and the largest value. The condition of these
// writes is never true.
Result<> rehearse_import(const ConsulClient& client, const std::vector<KvPair>& pairs) {
  const auto largest = std::ranges::max_element(pairs, {}, [](const KvPair& pair) { return pair.value.size(); });
  for (const KvPair& pair : pairs) {
    const ConsulUrl url = ConsulUrl("kv/" + pair.key).with("cas", uint64_t{INT64_MAX});
    TRY(in_context(kImportFailed + pair.key, client.change("PUT", url, &pair == &*largest ? pair.value : "")));
  }
  return {};
}

}  // namespace

Result<int> consul_kv_get(const ConsulClient& client, const GoFlags& flags) {
  const bool recurse = flags.is_on("recurse");
  const std::string key = TRY(key_argument(flags, recurse || flags.is_on("keys")));
  ConsulUrl url("kv/" + key);
  if (flags.is_on("keys")) return in_context(kQueryFailed, print_key_names(client, url, flags));
  if (recurse) url.with("recurse");
  const KvPairs found = TRY(in_context(kQueryFailed, client.read(url)));
  if (found.pairs.empty() && !recurse) return fail(Code::NotFound, "Error! No key exists at: " + key);
  for (const KvPair& pair : found.pairs) {
    if (flags.is_on("detailed") && &pair != &found.pairs.front()) print_line("");
    print_pair(pair, flags);
  }
  return 0;
}

Result<int> consul_kv_put(const ConsulClient& client, const GoFlags& flags) {
  const std::string key = TRY(key_argument(flags, false));
  std::string value = TRY(data_argument(flags.arguments.size() > 1 ? flags.arguments[1] : "", kMaxKvValueMiB));
  if (flags.is_on("base64")) value = TRY(decoded_base64(value, key));
  ConsulUrl url("kv/" + key);
  url.with("flags", flags.number("flags"));
  std::string success = "Data written to";
  std::string failure = "write to " + key;
  if (flags.is_on("cas")) {
    if (flags.text("modify-index").empty()) return fail(Code::Invalid, "Must specify -modify-index with -cas!");
    url.with("cas", flags.number("modify-index"));
    failure += ": CAS failed";
  } else if (flags.is_on("acquire") || flags.is_on("release")) {
    const std::string session = flags.text("session");
    if (session.empty()) return fail(Code::Invalid, "Error! Missing -session (required with -acquire and -release)");
    const std::string verb = flags.is_on("acquire") ? "acquire" : "release";
    url.with(verb, session);
    success = "Lock " + verb + "d on";
    failure = verb + " lock";
  }
  const bool done = TRY(in_context("Error! Failed writing data", client.change("PUT", url, value)));
  if (!done) return fail(Code::Refused, "Error! Did not " + failure);
  return print_line(fmt::format("Success! {}: {}", success, key));
}

Result<int> consul_kv_delete(const ConsulClient& client, const GoFlags& flags) {
  const bool recurse = flags.is_on("recurse");
  const bool cas = flags.is_on("cas");
  const uint64_t index = flags.number("modify-index");
  const std::string key = TRY(key_argument(flags, recurse));
  if (cas && index == 0) return fail(Code::Invalid, "Must specify -modify-index with -cas!");
  if (!cas && index != 0) return fail(Code::Invalid, "Cannot specify -modify-index without -cas!");
  if (cas && recurse) return fail(Code::Invalid, "Cannot specify both -cas and -recurse!");
  ConsulUrl url("kv/" + key);
  if (recurse) url.with("recurse");
  if (cas) url.with("cas", index);
  const std::string failure = fmt::format("Error! Did not delete {} {}", recurse ? "prefix" : "key", key);
  if (!TRY(in_context(failure, client.change("DELETE", url)))) return fail(Code::Refused, failure + ": CAS failed");
  return print_line(fmt::format("Success! Deleted {}: {}", recurse ? "keys with prefix" : "key", key));
}

Result<int> consul_kv_export(const ConsulClient& client, const GoFlags& flags) {
  const std::string prefix = TRY(key_argument(flags, true));
  const KvPairs found = TRY(in_context(kQueryFailed, client.read(ConsulUrl("kv/" + prefix).with("recurse"))));
  TRY(check_export_is_whole(client, prefix));
  if (found.pairs.empty()) return print_line("[]");
  print_line("[");
  for (const KvPair& pair : found.pairs) {
    print_text(fmt::format("\t{{\n\t\t\"key\": {},\n\t\t\"flags\": {},\n\t\t\"value\": \"{}\"\n\t}}{}",
                           wire::JsonWriter().value(pair.key).take(), pair.flags, absl::Base64Escape(pair.value),
                           &pair == &found.pairs.back() ? "" : ","));
  }
  return print_line("]");
}

// Judges the whole input first, so that a malformed or forbidden entry changes nothing.
Result<int> consul_kv_import(const ConsulClient& client, const GoFlags& flags) {
  if (flags.arguments.empty()) return fail(Code::Invalid, "Error! Missing DATA argument");
  const std::string& source = flags.arguments[0];
  const std::string malformed = "Cannot unmarshal data" + (source.starts_with('@') ? ": " + source.substr(1) : "");
  std::string text = TRY(data_argument(source, kMaxKvImportMiB));
  text = TRY(in_context(malformed, os::normalize_text(text)));
  const wire::JsonDocument document(std::exchange(text, {}));
  std::string prefix = flags.text("prefix");
  if (!prefix.empty() && !prefix.ends_with('/')) prefix += '/';
  std::vector<KvPair> pairs;
  for (const wire::Json in : document.root().items()) {
    pairs.push_back({.key = prefix + in["key"].text(), .flags = in["flags"].number<uint64_t>()});
    pairs.back().value = TRY(decoded_base64(in["value"].text(), pairs.back().key));
  }
  TRY(in_context(malformed, document.check()));
  const ConsulClient writer = client.with_one_connection();
  TRY(rehearse_import(writer, pairs));
  TRY(check_room_for_import(writer, pairs));
  for (const KvPair& pair : pairs) {
    const ConsulUrl url = ConsulUrl("kv/" + pair.key).with("flags", pair.flags);
    const Result<bool> written = in_context(kImportFailed + pair.key, writer.change("PUT", url, pair.value));
    if (!written) {
      return fail(written.error().code,
                  fmt::format("{}; {} of {} entries are imported: repeat the command to complete the import",
                              written.error().message, &pair - pairs.data(), pairs.size()));
    }
    print_line("Imported: " + pair.key);
  }
  return 0;
}

}  // namespace witan::cli
