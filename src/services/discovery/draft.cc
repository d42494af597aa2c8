#include "services/discovery/draft.h"

#include <algorithm>
#include <utility>

namespace witan::discovery {
namespace {

// Heartbeats have plain leases, because there may be too many for a checkpoint each second (core L3b).
store::LeaseKind lease_kind_of(std::string_view key) {
  return key.starts_with(kSessions) ? store::LeaseKind::Consul : store::LeaseKind::Etcd;
}

}  // namespace

Cell cell_of(const store::VersionRef& version) {
  if (!version) return {};
  return {version->value, version->create_revision.value, version->mod_revision.value, version->lease};
}

// The state of a key that this draft has changed.
std::optional<Cell> Draft::own(std::string_view key) const {
  if (const auto it = cells_.find(key); it != cells_.end()) return it->second;
  if (std::ranges::any_of(erased_prefixes_, [&](const auto& prefix) { return key.starts_with(prefix); })) return Cell();
  return std::nullopt;
}

Cell Draft::get(std::string_view key) {
  if (const std::optional<Cell> cell = own(key)) return *cell;
  Cell cell = cell_of(view_.find(key));
  read_.emplace(key, cell.modified);
  return cell;
}

std::vector<std::string> Draft::list(std::string_view prefix) {
  std::vector<std::string> keys = written(prefix);
  for (const auto& [key, version] : view_.keys_in(listed_.emplace_back(prefix_range(prefix)))) {
    // The compare of the range does not notice a deletion, so each key is read, too.
    if (!own(key) && get(key)) keys.emplace_back(key.view());
  }
  std::ranges::sort(keys);
  return keys;
}

std::vector<std::string> Draft::written(std::string_view prefix) const {
  std::vector<std::string> keys;
  for (auto it = cells_.lower_bound(prefix); it != cells_.end() && it->first.starts_with(prefix); ++it) {
    if (it->second) keys.push_back(it->first);
  }
  return keys;
}

void Draft::add_put(Write::Kind kind, std::string_view key, Blob value, store::LeaseId lease) {
  const Cell before = own(key).value_or(cell_of(view_.find(key)));
  cells_[std::string(key)] = {value, before ? before.created : kPendingRevision, kPendingRevision, lease};
  least_urgency_ = std::min(least_urgency_, current_urgency_);
  writes_.push_back({kind, {std::string(key), {}}, std::move(value), lease});
}

void Draft::put(std::string_view key, std::string_view value, Duration ttl) {
  store::LeaseId lease;
  if (ttl > Duration::zero()) {
    lease = store::LeaseId(rng_.between(int64_t{1} << 48, std::numeric_limits<int64_t>::max()));
    leases_.grants.push_back({lease, lease_kind_of(key), std::chrono::ceil<milliseconds>(ttl).count()});
  }
  add_put(Write::Kind::Put, key, Blob(value), lease);
}

void Draft::update(std::string_view key, std::optional<std::string_view> value) {
  const Cell before = get(key);
  add_put(value ? Write::Kind::Update : Write::Kind::Touch, key, value ? Blob(*value) : before.value, before.lease);
}

void Draft::put_if_different(std::string_view key, std::string_view value) {
  least_urgency_ = std::min(least_urgency_, current_urgency_);
  writes_.push_back({Write::Kind::PutIfDifferent, {std::string(key), {}}, Blob(value)});
}

void Draft::erase(std::string_view key) {
  cells_[std::string(key)] = {};
  writes_.push_back({Write::Kind::Erase, store::KeyRange::single(key)});
}

void Draft::erase_prefix(std::string_view prefix) {
  for (const std::string& key : written(prefix)) cells_.erase(key);
  erased_prefixes_.emplace_back(prefix);
  writes_.push_back({Write::Kind::Erase, prefix_range(prefix)});
}

bool Draft::renew(std::string_view key) {
  const store::LeaseId lease = get(key).lease;
  if (lease == store::LeaseId(0) || std::ranges::count(ended_, lease) > 0) return false;
  // A lease of this draft does not exist yet, and will start with its full time.
  if (std::ranges::count(leases_.grants, lease, &store::LeaseGrant::id) == 0)
    leases_.renewals.push_back({lease, lease_kind_of(key)});
  return true;
}

void Draft::erase_with_lease(std::string_view key) {
  const Cell cell = get(key);
  if (cell) erase(key);
  if (cell.lease != store::LeaseId(0)) leases_.revocations.push_back({cell.lease, lease_kind_of(key)});
}

store::Txn Draft::txn() const {
  using store::CompareTarget;
  using store::Relation;
  store::Txn txn;
  for (const auto& [key, modified] : read_) {
    txn.compares.push_back({{.begin = key, .single = true}, CompareTarget::ModRevision, Relation::Equal, modified});
  }
  for (const store::KeyRange& range : listed_) {
    txn.compares.push_back({{range.begin, range.end}, CompareTarget::ModRevision, Relation::Less, read_at_.value + 1});
  }
  for (const Write& write : writes_) {
    const std::string_view key = write.range.begin;
    const store::Put put{.key = key, .value = write.value, .lease = write.lease, .lease_kind = lease_kind_of(key)};
    const store::Compare same{
        .range = {.begin = key, .single = true}, .target = CompareTarget::Value, .value = put.value};
    auto& operation = txn.success.emplace_back().what;
    switch (write.kind) {
      case Write::Kind::Put: operation = put; break;
      case Write::Kind::Update: operation = store::Put{.key = key, .value = put.value, .ignore_lease = true}; break;
      case Write::Kind::Touch: operation = store::Put{.key = key, .ignore_value = true, .ignore_lease = true}; break;
      case Write::Kind::PutIfDifferent: operation = store::Txn{.compares = {same}, .failure = {{put}}}; break;
      case Write::Kind::Erase: operation = store::DeleteRange{{key, write.range.end}}; break;
    }
  }
  return txn;
}

}  // namespace witan::discovery
