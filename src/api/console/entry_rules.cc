#include "api/console/entry_rules.h"

#include <utility>

namespace witan::console {
namespace {

// Completes `need` with the name of the entry, and judges the result.
std::optional<auth::Need> if_met(const EntryRules& rules, std::string_view key, auth::Need need) {
  if (rules.rights == nullptr || !key.starts_with(rules.root)) return std::nullopt;
  need.resource = auth::Resource::Entry;
  need.name = key.substr(rules.root.size());
  need.root = rules.root;
  if (!need.is_met_by(*rules.rights)) return std::nullopt;
  return need;
}

}  // namespace

// Consul has no entry with the empty name.
std::optional<auth::Need> EntryRules::on_key(auth::Verb verb, std::string_view key) const {
  return key == root ? std::nullopt : if_met(*this, key, {.verb = verb});
}

std::optional<auth::Need> EntryRules::on_prefix(auth::Verb verb, std::string_view prefix) const {
  return if_met(*this, prefix, {.verb = verb == auth::Verb::Read ? listing : verb, .prefix = true});
}

std::optional<store::KeyRange> EntryRules::next_listed(std::string_view from) const {
  if (rights == nullptr) return std::nullopt;
  const bool is_inside = from.starts_with(root);
  if (!is_inside && from > root) return std::nullopt;
  const auto names = rights->next_allowed(auth::Resource::Entry, listing, is_inside ? from.substr(root.size()) : "");
  if (!names) return std::nullopt;
  std::string end = names->end.empty() ? auth::end_of_prefix(root) : root + std::string(names->end);
  return store::KeyRange{root + std::string(names->begin), std::move(end)};
}

}  // namespace witan::console
