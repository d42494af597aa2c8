#include "client/connection/instance_file.h"

#include <algorithm>

#include <fmt/format.h>

#include "foundation/wire/json.h"

namespace witan::client {

Result<std::string> encode_instance_file(std::string_view service, const InstanceSet& instances) {
  wire::JsonWriter out;
  out.open('{').field("format", 1).field("service", service).key("instances").open('[');
  instances.usable().for_each({}, [&out](const Item& item) {
    const InstanceEntry entry = InstanceSet::entry_of(item);
    out.open('{')
        .field("address", entry.address)
        .field("port", entry.port)
        .field("node", entry.node)
        .field("id", entry.id);
    out.field("health", status_name(entry.status)).field("weight", entry.weight).field("zone", entry.zone);
    out.field("tags", entry.tags).key("meta").open('{');
    for (const auto& [name, value] : entry.meta) out.field(name, value);
    out.close('}').optional("kept_until_ms", entry.kept_until_ms).close('}');
    return true;
  });
  std::string text = out.close(']').close('}').take() + '\n';
  if (text.size() <= kMaxInstanceFileMiB << 20) return text;
  return fail(Code::Exhausted, fmt::format("the instances need more than {} MiB", kMaxInstanceFileMiB));
}

Result<std::vector<InstanceEntry>> decode_instance_file(std::string_view service, std::string_view text) {
  constexpr uint64_t kLatestMs = uint64_t{1} << 42;  // in the year 2109, so that differences do not overflow
  if (text.empty()) return fail(Code::Invalid, "it is empty");
  const wire::JsonDocument document(text);
  TRY(document.check());
  const wire::Json in = document.root();
  if (in["format"].number<uint32_t>() != 1 || !in["instances"].is_list()) {
    return fail(Code::Invalid, "it is no list of instances in format 1");
  }
  if (registry::segment(in["service"].text()) != registry::segment(service)) {
    return fail(Code::Exists, "it belongs to another service");
  }
  std::vector<InstanceEntry> entries;
  for (const wire::Json& each : in["instances"].items()) {
    const std::optional<registry::Status> status = registry::parse_status(each["health"].text("passing"));
    if (!status || !each["address"]) return fail(Code::Invalid, "an instance has no address, or an unknown health");
    InstanceEntry entry{.address = each["address"].text(),
                        .port = each["port"].number<uint16_t>(),
                        .zone = each["zone"].text(),
                        .tags = each["tags"].texts(),
                        .status = *status,
                        .weight = each["weight"].number<uint16_t>(1),
                        .kept_until_ms = std::min(each["kept_until_ms"].number<uint64_t>(), kLatestMs)};
    entry.node = each["node"].text(registry::node_of_address(entry.address));
    entry.id = each["id"].text(fmt::format("{}-{}", service, entry.port));
    for (const auto& [name, value] : each["meta"].text_map()) entry.meta.push_back({name, value});
    entries.push_back(std::move(entry));
  }
  TRY(document.check());
  return entries;
}

}  // namespace witan::client
