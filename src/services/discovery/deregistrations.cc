#include "services/discovery/deregistrations.h"

#include <utility>

#include "foundation/base/check.h"

namespace witan::discovery {

void Deregistrations::on_put(std::string_view key) { forget(key); }

void Deregistrations::forget(std::string_view key) {
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) return;
  by_age_.erase(found->second.number);
  by_key_.erase(found);
}

void Deregistrations::on_deleted(std::string_view key, const store::Version& last) {
  finder_.add_deletion(key);
  if (!key.starts_with(registry::kServices)) return;
  Result<registry::Service> service = registry::decode_service({std::string(key)}, last.value);
  if (service) finder_.add_instance(*std::move(service), last.lease != store::LeaseId(0));
}

void Deregistrations::end_revision() {
  for (const registry::Service& each : finder_.finish()) {
    forget(each.source.key);
    by_key_[each.source.key] = {each.name, each.node, each.id, ++last_number_};
    by_age_[last_number_] = each.source.key;
    if (by_age_.size() > kMaxRemembered) by_key_.erase(by_age_.extract(by_age_.begin()).mapped());
  }
  CHECK(by_key_.size() == by_age_.size(), "the two indexes have the same instances");
}

std::vector<registry::Service> Deregistrations::of(std::string_view service) const {
  const std::string prefix = registry::service_prefix(service);
  std::vector<registry::Service> found;
  for (auto next = by_key_.lower_bound(prefix); next != by_key_.end() && next->first.starts_with(prefix); ++next) {
    found.push_back({.name = next->second.name, .node = next->second.node, .id = next->second.id});
  }
  return found;
}

}  // namespace witan::discovery
