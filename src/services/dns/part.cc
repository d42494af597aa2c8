#include "services/dns/part.h"

#include <array>

#include <fmt/format.h>

#include "foundation/wire/json.h"
#include "foundation/wire/url.h"

namespace witan::dns {

std::string part_name(const DnsNeed& need) {
  constexpr std::array<std::string_view, 6> kParameters = {"exists", "node", "service", "address", "connect", "query"};
  return fmt::format("{}={}{}{}", kParameters.at(static_cast<size_t>(need.kind)), wire::url_encode(need.name),
                     need.datacenter.empty() ? "" : "&in=", wire::url_encode(need.datacenter));
}

std::string part_head(std::string_view datacenter, std::string_view version, const QueryResult& query) {
  wire::JsonWriter out;
  out.open('{').field("version", version).field("datacenter", datacenter).optional("service", query.service);
  if (query.ttl) out.field("ttl", *query.ttl);
  return out.key("records").take();  // the caller appends the list, and closes the object
}

std::optional<Part> Part::parse(std::string_view json) {
  const wire::JsonDocument document(json);
  const wire::Json in = document.root();
  Part part{registry::Catalog(), in["version"].text(), in["datacenter"].text(), {in["service"].text(), std::nullopt}};
  if (in["ttl"]) part.query.ttl = in["ttl"].duration();
  for (const wire::Json record : in["records"].items()) {
    if (const wire::Texts pair = record.texts(); pair.size() == 2) part.catalog.put({pair[0]}, pair[1]);
  }
  if (!document.check()) return std::nullopt;
  return part;
}

DnsPart Part::view() const {
  return {.catalog = &catalog,
          .exists = !datacenter.empty(),
          .datacenter = datacenter,
          .service = query.service,
          .ttl = query.ttl,
          .records = &records};
}

}  // namespace witan::dns
