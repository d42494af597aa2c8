#include "api/etcd/check_status.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "core/auth/check_status.h"
#include "services/registry/absence.h"
#include "services/registry/records.h"

namespace witan::api::etcd {
namespace {

static_assert(auth::kCheckKeys == registry::kChecks);

// Keeps what a client needs for the health of an instance. An invalid value stays invalid, so that clients skip it.
std::string status_in_check(std::string_view key, std::string_view value) {
  const Result<registry::Check> check = registry::decode_check({std::string(key)}, value);
  if (!check) return "invalid";
  registry::Check shown{.node = check->node,
                        .id = check->id,
                        .node_address = check->node_address,
                        .service_id = check->service_id,
                        .status = check->status};
  if (!registry::is_silent(*check)) return encode(shown);
  // Guards keep an instance whose check is only silent, and tell that by these fields.
  if (check->origin == registry::kOriginAgent) shown.origin = check->origin;
  shown.agent_kind = check->agent_kind != registry::CheckKind::Manual ? check->agent_kind : check->probe.kind;
  if (shown.agent_kind == registry::CheckKind::Ttl) shown.output = "TTL expired";
  return encode(shown);
}

}  // namespace

CheckStatusFilter::CheckStatusFilter(auth::RightsPtr rights, node::Caller& caller) : rights_(std::move(rights)) {
  caller.principals.push_back(auth::kCheckStatusReader);
}

bool CheckStatusFilter::hides(const auth::Rights& rights, std::string_view key) {
  return key.starts_with(registry::kChecks) && !rights.allows(auth::Resource::Key, auth::Verb::Read, key);
}

store::VersionRef CheckStatusFilter::status_of(std::string_view key, const store::VersionRef& version) {
  if (!version) return {};
  store::Version* const shown = store::new_version(Blob(status_in_check(key, version->value)));
  shown->created = version->created;
  shown->modified = version->modified;
  shown->create_revision = version->create_revision;
  shown->mod_revision = version->mod_revision;
  shown->version = version->version;
  shown->lease = version->lease;
  return store::VersionRef(shown);
}

bool CheckStatusFilter::applies_to(const store::Range& range) {
  return range.range.begin.starts_with(registry::kChecks) && range.target != store::SortTarget::Value;
}

// The library reads an instance's checks together with other keys, as a list of ranges.
bool CheckStatusFilter::applies_to(const store::Txn& txn) {
  if (!txn.compares.empty() || !txn.failure.empty()) return false;
  bool reads_checks = false;
  for (const store::Operation& operation : txn.success) {
    const auto* const range = std::get_if<store::Range>(&operation.what);
    if (range == nullptr || range->target == store::SortTarget::Value) return false;
    reads_checks = reads_checks || applies_to(*range);
  }
  return reads_checks;
}

void CheckStatusFilter::apply(store::RangeResult& result) const {
  if (rights_ == nullptr) return;
  for (store::KeyVersion& item : result.items) {
    if (hides(*rights_, item.key)) item.version = status_of(item.key, item.version);
  }
}

void CheckStatusFilter::apply(store::TxnResult& result) const {
  if (rights_ == nullptr) return;
  for (store::OperationResult& operation : result.results) apply(std::get<store::RangeResult>(operation.what));
}

}  // namespace witan::api::etcd
