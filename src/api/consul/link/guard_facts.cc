#include "api/consul/link/guard_facts.h"

#include <utility>

#include <absl/strings/ascii.h>
#include <fmt/ranges.h>

#include "foundation/base/digest.h"
#include "services/registry/absence.h"

namespace witan::api::consul {
namespace {

// Returns the lowest name from `bound` on that differs from `name` only in its case; empty if there is none.
std::string first_spelling_from(std::string_view bound, const std::string& name) {
  std::string spelling = absl::AsciiStrToLower(name);  // the highest one
  if (spelling < bound) return {};
  for (char& letter : spelling) {
    const char lower = std::exchange(letter, absl::ascii_toupper(static_cast<unsigned char>(letter)));
    if (spelling < bound) letter = lower;
  }
  return spelling;
}

// Returns the names at which the right to read begins and ends, in turn.
wire::Texts readable_bounds(const auth::Rights& rights, auth::Resource resource) {
  wire::Texts bounds;
  auto names = rights.next_allowed(resource, auth::Verb::Read, "");
  while (names) {
    bounds.emplace_back(names->begin);
    if (names->end.empty()) break;
    bounds.emplace_back(names->end);
    names = rights.next_allowed(resource, auth::Verb::Read, names->end);
  }
  return bounds;
}

}  // namespace

// A list has the instances of all spellings of its service, but rules tell "web" from "Web". So each bound moves up to
// the next spelling. Two bounds that meet there enclose only other services, and cancel each other.
std::string sight_of(const auth::Rights& rights, std::string_view service) {
  const std::string lowest = absl::AsciiStrToUpper(std::string(service));
  wire::Texts spellings;
  for (const std::string& bound : readable_bounds(rights, auth::Resource::Service)) {
    std::string spelling = first_spelling_from(bound, lowest);
    if (spelling.empty()) break;
    if (!spellings.empty() && spellings.back() == spelling) {
      spellings.pop_back();
    } else {
      spellings.push_back(std::move(spelling));
    }
  }
  const wire::Texts nodes = readable_bounds(rights, auth::Resource::Node);
  if (spellings == wire::Texts{lowest} && nodes == wire::Texts{""}) return std::string(kSeesAll);
  return fmt::format("{:02x}", fmt::join(sha1(wire::JsonWriter().value(spellings).value(nodes).take()), ""));
}

std::optional<GuardFacts> GuardFacts::read(const wire::Json& object, std::string_view rights_header) {
  const wire::Json in = object[kGuardFacts];
  if (!in) return {};
  const wire::Texts listed = in["usable"].texts();
  const wire::Texts out = in["withdrawn"].texts();
  return GuardFacts{
      {listed.begin(), listed.end()}, {out.begin(), out.end()}, std::string(rights_header), in["sight"].text()};
}

std::string guard_facts_field(const View& view, std::string_view service, const Request& request) {
  const Clearance& clearance = request.clearance;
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
  out.field("sight", clearance.limited() ? sight_of(*clearance.rights, service) : std::string(kSeesAll));
  return out.close('}').take();
}

Result<Reply> with_guard_facts(const Request& request, const View& view, Result<Reply> list) {
  if (!list || !request.target.has(kGuardFacts)) return list;
  std::string facts = '{' + guard_facts_field(view, request.argument, request) + '}';
  list->row = [rows = list->rows, row = std::move(list->row), facts = std::move(facts)](size_t& i) mutable {
    return i < rows ? row(i) : Result<std::string>(facts);
  };
  ++list->rows;
  return list;
}

}  // namespace witan::api::consul
