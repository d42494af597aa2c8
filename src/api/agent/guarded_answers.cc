#include "api/agent/guarded_answers.h"

#include <vector>

#include "services/dns/part.h"
#include "services/registry/absence.h"

namespace witan::agent {
namespace {

std::string joined_rows(const ListRows& rows) {
  wire::JsonWriter out;
  out.open('[');
  for (const auto& [name, row] : rows) out.raw(row.text);
  return out.close(']').take();
}

}  // namespace

// The member appends the facts to the list as its last element, which the caller must not get:
//   from the member  [ROW, ROW, {"witan-guard":FACTS}]
//   to the caller    [ROW, ROW], with the rows that the guard keeps
std::optional<GuardedAnswer> guard_http_list(GuardedLists& lists, const ListAnswer& answer) {
  const wire::JsonDocument document(answer.json);
  std::vector<wire::Json> items = document.root().items();
  const auto facts = items.empty() ? std::nullopt : api::consul::GuardFacts::read(items.back(), answer.rights_header);
  if (!facts) return {};
  items.pop_back();
  ListRows rows;
  for (const wire::Json& item : items) {
    const bool is_flat = !item["Service"];  // a row of the catalog
    const wire::Json node = is_flat ? item["Node"] : item["Node"]["Node"];
    const wire::Json id = is_flat ? item["ServiceID"] : item["Service"]["ID"];
    const wire::Json tags = is_flat ? item["ServiceTags"] : item["Service"]["Tags"];
    rows.emplace(registry::instance_name(node.text(), id.text()),
                 ListRow{item.encoded(), registry::has_leader_tag(tags.texts())});
  }
  if (!document.check()) return {};
  const size_t kept = lists.apply(answer.key, answer.service, *facts, rows);
  return GuardedAnswer{joined_rows(rows), kept};
}

// The facts are a field beside the records:
//   from the member  {"version":V, "datacenter":D, "records":[[KEY,VALUE], ...], "witan-guard":FACTS}
//   to the resolver  the same without the facts, and with the rows that the guard keeps
// The row of an instance is its record, and the record of its check if that follows.
std::optional<GuardedAnswer> guard_dns_part(GuardedLists& lists, const ListAnswer& answer) {
  const wire::JsonDocument document(answer.json);
  const wire::Json in = document.root();
  const auto facts = api::consul::GuardFacts::read(in, answer.rights_header);
  if (!facts) return {};
  ListRows rows;
  ListRow* last = nullptr;
  for (const wire::Json& record : in["records"].items()) {
    const wire::Texts pair = record.texts();
    if (pair.size() != 2) return {};
    if (const Result<registry::Service> service = registry::decode_service({pair[0]}, pair[1])) {
      const ListRow row{record.encoded(), registry::has_leader_tag(service->tags)};
      last = &rows.emplace(registry::instance_name(service->node, service->id), row)->second;
    } else if (last != nullptr) {
      last->text += ',' + record.encoded();
    }
  }
  // The head ends with `"records":`, and leaves the brace of the object open.
  const std::string head = dns::part_head(in["datacenter"].text(), in["version"].text());
  if (!document.check()) return {};
  const size_t kept = lists.apply(answer.key, answer.service, *facts, rows);
  return GuardedAnswer{head + joined_rows(rows) + '}', kept};
}

}  // namespace witan::agent
