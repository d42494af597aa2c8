#include "api/consul/link/guard_facts.h"

#include <utility>

#include "services/registry/absence.h"

namespace witan::api::consul {

std::optional<GuardFacts> GuardFacts::read(const wire::Json& object) {
  const wire::Json in = object[kGuardFacts];
  if (!in) return {};
  const wire::Texts listed = in["usable"].texts();
  const wire::Texts out = in["withdrawn"].texts();
  return GuardFacts{{listed.begin(), listed.end()}, {out.begin(), out.end()}, in["rights"].text()};
}

std::string guard_facts_field(const View& view, std::string_view service, const Clearance& clearance) {
  wire::Texts usable;
  wire::Texts withdrawn;
  const auto add = [&](wire::Texts& names, const registry::Service& one) {
    if (clearance.sees(one)) names.push_back(registry::instance_name(one.node, one.id));
  };
  for (const registry::Instance& instance : view.catalog().instances(service)) {
    if (!is_silent(instance))
      add(instance.status() == registry::Status::Critical ? withdrawn : usable, *instance.service);
  }
  for (const registry::Service& gone : view.deregistrations().of(service)) add(withdrawn, gone);
  wire::JsonWriter out;
  out.key(kGuardFacts).open('{').field("usable", usable).field("withdrawn", withdrawn);
  if (clearance.enforced()) out.field("rights", clearance.rights->digest());
  return out.close('}').take();
}

Result<Reply> with_guard_facts(const Request& request, const View& view, Result<Reply> list) {
  if (!list || !request.target.has(kGuardFacts)) return list;
  std::string facts = '{' + guard_facts_field(view, request.argument, request.clearance) + '}';
  list->row = [rows = list->rows, row = std::move(list->row), facts = std::move(facts)](size_t& i) mutable {
    return i < rows ? row(i) : Result<std::string>(facts);
  };
  ++list->rows;
  return list;
}

}  // namespace witan::api::consul
