#include "recipes/placement/extension_fields.h"

#include <algorithm>

namespace witan::placement {

int64_t read_number(const wire::Json& json, int64_t fallback) {
  return static_cast<int64_t>(std::min<uint64_t>(json.number(static_cast<uint64_t>(fallback)), INT64_MAX));
}

Version read_version(const wire::Json& in) { return {read_number(in["token"]), read_number(in["sequence"])}; }

void write_version(wire::JsonWriter& out, std::string_view name, const Version& version) {
  out.key(name).open('{').field("token", version.token).field("sequence", version.sequence).close('}');
}

NamedAmounts read_amounts(const wire::Json& in) {
  NamedAmounts amounts;
  for (const auto& [name, amount] : in.fields()) amounts.emplace(name, read_number(amount));
  return amounts;
}

void write_amounts(wire::JsonWriter& out, std::string_view name, const NamedAmounts& amounts) {
  out.key(name).open('{');
  for (const auto& [dimension, amount] : amounts) out.field(dimension, amount);
  out.close('}');
}

Extensions read_extensions(const wire::Json& definition) {
  Extensions extensions{.compares_versions = definition["compares_versions"].flag(),
                        .trusts_holders = definition["trusts_holders"].flag(),
                        .holder_timeout = milliseconds(read_number(definition["holder_timeout_ms"]))};
  for (const wire::Json& each : definition["dimensions"].items()) {
    extensions.dimensions.push_back({each["name"].text(), read_number(each["weight"]), read_number(each["capacity"])});
  }
  extensions.tolerance_percent = read_number(definition["tolerance_percent"], extensions.tolerance_percent);
  return extensions;
}

void write_extensions(wire::JsonWriter& out, const Extensions& extensions) {
  out.optional("compares_versions", extensions.compares_versions);
  out.optional("trusts_holders", extensions.trusts_holders);
  out.optional("holder_timeout_ms", extensions.holder_timeout.count());
  out.field("tolerance_percent", extensions.tolerance_percent).key("dimensions").open('[');
  for (const Dimension& each : extensions.dimensions) {
    out.open('{').field("name", each.name).field("weight", each.weight).field("capacity", each.capacity).close('}');
  }
  out.close(']');
}

VersionRecord read_version_record(const wire::Json& in) {
  VersionRecord record{.eligible = in["eligible"].texts(),
                       .primary = in["primary"].text(),
                       .promoted = read_version(in["promoted"]),
                       .timeouts = read_number(in["timeouts"])};
  for (const auto& [id, incarnation] : in["confirmed"].fields()) record.confirmed.emplace(id, read_number(incarnation));
  for (const wire::Json& each : in["skipped"].items()) {
    record.skipped.push_back({{each["id"].text(), each["storage"].text()}, read_version(each["base"])});
    if (each["newer"]) record.skipped.back().newer = read_version(each["newer"]);
  }
  return record;
}

void write_version_record(wire::JsonWriter& out, const VersionRecord& record) {
  out.key("versions").open('{').key("confirmed").open('{');
  for (const auto& [id, incarnation] : record.confirmed) out.field(id, incarnation);
  out.close('}').optional("eligible", record.eligible).optional("primary", record.primary);
  write_version(out, "promoted", record.promoted);
  out.optional("timeouts", record.timeouts).key("skipped").open('[');
  for (const SkippedHolder& each : record.skipped) {
    out.open('{').field("id", each.holder.id).optional("storage", each.holder.storage);
    write_version(out, "base", each.base);
    if (each.newer) write_version(out, "newer", *each.newer);
    out.close('}');
  }
  out.close(']').close('}');
}

CeilingRecord read_ceilings(const wire::Json& in) {
  CeilingRecord record{.epoch = read_number(in["epoch"]), .compared = read_number(in["compared"])};
  for (const wire::Json& each : in["list"].items()) {
    record.list.push_back({read_number(each["since"]), read_number(each["until"]), read_version(each["version"])});
    for (const wire::Json& witness : each["witnesses"].items()) {
      record.list.back().witnesses.push_back({witness["id"].text(), witness["storage"].text()});
    }
  }
  return record;
}

void write_ceilings(wire::JsonWriter& out, const CeilingRecord& record) {
  out.key("ceilings").open('{').field("epoch", record.epoch).field("compared", record.compared).key("list").open('[');
  for (const Ceiling& each : record.list) {
    out.open('{').field("since", each.since).field("until", each.until);
    write_version(out, "version", each.version);
    out.key("witnesses").open('[');
    for (const Holder& witness : each.witnesses) {
      out.open('{').field("id", witness.id).optional("storage", witness.storage).close('}');
    }
    out.close(']').close('}');
  }
  out.close(']').close('}');
}

}  // namespace witan::placement
