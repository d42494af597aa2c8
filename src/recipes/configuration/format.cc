#include "recipes/configuration/format.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/crc32c.h"
#include "foundation/base/utf8.h"
#include "foundation/wire/json.h"

namespace witan::configuration {
namespace {

constexpr uint32_t kFormat = 1;
// A full history has 41 KiB if each byte of its texts needs an escape of six bytes.
constexpr size_t kMaxRecordBytes = size_t{64} << 10;

// Returns whole characters of `most` bytes at most. Bytes that are not UTF-8 become '?'.
std::string clipped(std::string_view text, size_t most) {
  std::string out;
  while (!text.empty()) {
    const size_t length = utf8_length(text);
    const std::string_view character = length == 0 ? "?" : text.substr(0, length);
    if (out.size() + character.size() > most) break;
    out += character;
    text.remove_prefix(character.size());
  }
  return out;
}

wire::JsonWriter begin_record() {
  wire::JsonWriter out;
  out.open('{').field("format", kFormat);
  return out;
}

wire::JsonWriter& write_id(wire::JsonWriter& out, const VersionId& id) {
  return out.field("version", id.number).field("crc32c", id.checksum);
}

// Numbers above the range of int64_t become its maximum.
int64_t signed_number(const wire::Json& json) {
  return static_cast<int64_t>(std::min<uint64_t>(json.number<uint64_t>(), INT64_MAX));
}

VersionId read_id(const wire::Json& json) {
  return {.number = signed_number(json["version"]), .checksum = json["crc32c"].number<uint32_t>()};
}

std::optional<VersionId> read_optional_id(const wire::Json& json) {
  return json ? std::optional(read_id(json)) : std::nullopt;
}

template <class Record>
Result<Record> decode_record(std::string_view value, Record (*read)(const wire::Json&)) {
  if (value.size() > kMaxRecordBytes) return fail(Code::Corrupt, "the value is too long for a record");
  const wire::JsonDocument document(value);
  const auto format = document.root()["format"].number<uint32_t>();
  Record record = read(document.root());
  if (auto checked = document.check(); !checked) {
    return fail(Code::Corrupt, clipped(checked.error().message, kMaxLabelBytes));
  }
  if (format != kFormat) return fail(Code::Corrupt, fmt::format("the format is {}, not {}", format, kFormat));
  return record;
}

History read_history_record(const wire::Json& json) {
  History history{.last = signed_number(json["last"]), .versions = {}};
  for (const wire::Json& each : json["versions"].items()) {
    history.versions.push_back({.id = read_id(each),
                                .size = each["size"].number<uint32_t>(),
                                .time = {signed_number(each["time_ms"])},
                                .author = clipped(each["author"].text(), kMaxLabelBytes),
                                .note = clipped(each["note"].text(), kMaxLabelBytes),
                                .restores = signed_number(each["restores"])});
  }
  return history;
}

Offer read_offer_record(const wire::Json& json) {
  return {.id = read_id(json),
          .last_canary = clipped(json["last_canary"].text(), kMaxLabelBytes),
          .chosen_at = signed_number(json["chosen_at"]),
          .confirm = json["confirm"].flag()};
}

Report read_report_record(const wire::Json& json) {
  Report report{.name = clipped(json["name"].text(), kMaxLabelBytes),
                .uses = read_optional_id(json["uses"]),
                .busy = json["busy"].flag(),
                .accepts = read_optional_id(json["accepts"]),
                .confirms = json["confirms"].flag(),
                .problem = {},
                .warning = clipped(json["warning"].text(), kMaxReasonBytes),
                .left = json["left"].flag()};
  if (const wire::Json problem = json["problem"]) {
    report.problem = {read_id(problem), clipped(problem["reason"].text(), kMaxReasonBytes)};
  }
  return report;
}

std::string cache_header(const Keys& keys, const VersionId& id) {
  wire::JsonWriter out = begin_record();
  return write_id(out.field("name", keys.name()), id).close('}').take();
}

}  // namespace

Result<Keys> Keys::of(std::string_view name) {
  while (name.ends_with('/')) name.remove_suffix(1);
  if (name.empty() || name.size() > kMaxNameBytes) {
    return fail(Code::Invalid,
                fmt::format("a configuration needs a name of 1 to {} bytes, such as /config/limits", kMaxNameBytes));
  }
  return Keys(name);
}

std::string Keys::version(int64_t number) const {
  return fmt::format("{}{}{:010}", name_, inventory::configuration::kVersions, number);
}

VersionId VersionId::of(int64_t number, std::string_view bytes) { return {number, crc32c(bytes)}; }

const Activation* History::find(int64_t number) const {
  const auto found = std::ranges::find(versions, number, [](const Activation& each) { return each.id.number; });
  return found == versions.end() ? nullptr : &*found;
}

bool History::contains(const VersionId& id) const {
  const Activation* found = find(id.number);
  return found != nullptr && found->id == id;
}

std::string encode(const History& history) {
  wire::JsonWriter out = begin_record();
  out.field("last", history.last).key("versions").open('[');
  for (const Activation& each : history.versions) {
    write_id(out.open('{'), each.id).field("size", each.size).field("time_ms", each.time.ms);
    out.optional("author", clipped(each.author, kMaxLabelBytes)).optional("note", clipped(each.note, kMaxLabelBytes));
    out.optional("restores", each.restores).close('}');
  }
  return out.close(']').close('}').take();
}

std::string encode(const Offer& offer) {
  wire::JsonWriter out = begin_record();
  write_id(out, offer.id).optional("last_canary", offer.last_canary).optional("chosen_at", offer.chosen_at);
  return out.optional("confirm", offer.confirm).close('}').take();
}

std::string encode(const Report& report) {
  wire::JsonWriter out = begin_record();
  out.optional("name", clipped(report.name, kMaxLabelBytes));
  if (report.uses) write_id(out.key("uses").open('{'), *report.uses).close('}');
  if (report.accepts) write_id(out.key("accepts").open('{'), *report.accepts).close('}');
  if (report.problem) {
    write_id(out.key("problem").open('{'), report.problem->id);
    out.field("reason", clipped(report.problem->reason, kMaxReasonBytes)).close('}');
  }
  out.optional("busy", report.busy).optional("confirms", report.confirms).optional("left", report.left);
  return out.optional("warning", clipped(report.warning, kMaxReasonBytes)).close('}').take();
}

Result<History> decode_history(std::string_view value) {
  History history = TRY(decode_record(value, read_history_record));
  if (history.last > kMaxNumber || history.versions.size() > kKeptVersions) {
    return fail(Code::Corrupt, "the history has too many versions");
  }
  int64_t highest = history.last;
  for (const Activation& each : history.versions) {
    if (each.id.number < 1 || each.id.number > highest) return fail(Code::Corrupt, "the versions are out of order");
    highest = each.id.number - 1;
  }
  return history;
}

Result<Offer> decode_offer(std::string_view value) {
  Offer offer = TRY(decode_record(value, read_offer_record));
  if (offer.id.number < 1 || offer.id.number > kMaxNumber) return fail(Code::Corrupt, "the offer names no version");
  return offer;
}

Result<Report> decode_report(std::string_view value) { return decode_record(value, read_report_record); }

Result<History> history_in(const client::KeyValue& kv) {
  if (kv.mod_revision == 0) return History();
  Result<History> history = decode_history(kv.value);
  if (history) return history;
  return fail(Code::Corrupt, fmt::format("the key {} is unreadable ({}): delete the key to begin a new history", kv.key,
                                         history.error().message));
}

Result<Report> report_in(const client::KeyValue& kv) {
  if (kv.lease == 0) return fail(Code::Corrupt, "the key has no lease");
  return decode_report(kv.value);
}

Result<std::string> version_in(client::RangeResponse response, const Keys& keys, const VersionId& id) {
  if (response.kvs.empty() || VersionId::of(id.number, response.kvs.front().value) != id) {
    return fail(Code::Corrupt, fmt::format("the key {} was {} after the push: push the version again",
                                           keys.version(id.number), response.kvs.empty() ? "deleted" : "changed"));
  }
  return std::move(response.kvs.front().value);
}

std::string encode_cache_file(const Keys& keys, const CachedVersion& version) {
  return fmt::format("{}\n{}", cache_header(keys, version.id), version.bytes);
}

Result<CachedVersion> decode_cache_file(const Keys& keys, std::string_view file) {
  const size_t end = file.find('\n');
  if (end == std::string_view::npos) return fail(Code::Corrupt, "the file has no header");
  const std::string_view header = file.substr(0, end);
  const std::string_view bytes = file.substr(end + 1);
  const VersionId id = VersionId::of(TRY(decode_record(header, read_id)).number, bytes);
  if (id.number == 0 || header != cache_header(keys, id)) {
    return fail(Code::Corrupt, "the file is damaged, or belongs to another configuration");
  }
  return CachedVersion{id, bytes};
}

}  // namespace witan::configuration
