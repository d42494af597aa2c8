#include "client/connection/service_index.h"

#include <algorithm>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <fmt/format.h>

#include "client/connection/slices.h"
#include "foundation/base/check.h"

namespace witan::client {
namespace {

std::string_view first_segment(std::string_view path) { return path.substr(0, path.find('/')); }

registry::Source source_of(const Item& item) { return {.key = std::string(item.key())}; }

RangeRequest keys_below(const std::string& prefix) { return {.key = prefix, .range_end = prefix_end(prefix)}; }

enum class Failure : uint8_t { None, Warning, Silent, Critical };  // from best to worst

// Returns the worst status in Node::failures for `owner`, which is "<instance id>/", or "/" for the whole node.
Failure worst_failure(const std::set<std::string>& failures, const std::string& owner) {
  const auto worst = failures.lower_bound(owner);
  if (worst == failures.end() || !worst->starts_with(owner)) return Failure::None;
  const std::string_view status = std::string_view(*worst).substr(owner.size());
  if (status.starts_with("critical")) return Failure::Critical;
  return status.starts_with("silent") ? Failure::Silent : Failure::Warning;
}

}  // namespace

ServiceIndex::ServiceIndex(env::Loop& loop, std::string_view service, registry::Settings settings)
    : loop_(loop), service_(absl::AsciiStrToLower(std::string(service))), prefix_(registry::service_prefix(service)),
      settings_(std::move(settings)), outdated_({std::string()}) {}

ServiceIndex::~ServiceIndex() {
  discard(loop_, std::move(instances_));
  discard(loop_, std::move(foreign_paths_));
  discard(loop_, std::move(nodes_));
  discard(loop_, std::move(unread_nodes_));
  discard(loop_, std::move(outdated_));
}

// Service names ignore case, but other registries keep the case in their keys. For "web", the ranges "WEB/" to "Web/"
// and "wEB/" to "web/" contain all spellings. One range from "WEB/" to "web/" would contain most other services, too.
std::vector<RangeRequest> ServiceIndex::ranges() const {
  std::vector<RangeRequest> all = {keys_below(prefix_)};
  if (service_.empty()) return all;
  const std::string upper = absl::AsciiStrToUpper(service_);
  for (const registry::Texts* prefixes : {&settings_.curator, &settings_.endpoints}) {
    for (const std::string& prefix : *prefixes) {
      for (const char initial : std::set{upper[0], service_[0]}) {
        all.push_back({.key = fmt::format("{}{}{}/", prefix, initial, upper.substr(1)),
                       .range_end = prefix_end(fmt::format("{}{}{}/", prefix, initial, service_.substr(1)))});
      }
    }
  }
  return all;
}

std::vector<RangeRequest> ServiceIndex::take_ranges_of_node() {
  if (unread_nodes_.empty()) return {};
  const std::string name = std::move(unread_nodes_.extract(unread_nodes_.begin()).value());
  return {keys_below(fmt::format("{}{}/", registry::kChecks, name)), {.key = std::string(registry::kNodes) + name}};
}

// ---- Keys ---------------------------------------------------------------------------------------

void ServiceIndex::note_deletion(const Item& deleted) {
  if (deleted.mod_revision() != finder_revision_) end_revision();
  finder_revision_ = deleted.mod_revision();
  finder_.add_deletion(deleted.key());
  if (!deleted.key().starts_with(prefix_)) return;
  const auto last = instances_.find(std::string(deleted.key().substr(prefix_.size())) + '/');
  if (last == instances_.end()) return;
  if (auto service = decode_instance(last->second)) finder_.add_instance(*std::move(service), last->second.has_lease());
}

void ServiceIndex::end_revision() {
  for (const registry::Service& each : finder_.finish())
    deregistered_.put(Item(KeyValue{.key = InstanceSet::path_of(each.node, each.id)}));
}

void ServiceIndex::apply(const TableChange& change) {
  if (change.deleted) note_deletion(change.item);
  const std::string_view key = change.item.key();
  if (key.starts_with(prefix_)) {
    apply_own(key.substr(prefix_.size()), change);
  } else if (key.starts_with(registry::kChecks)) {
    apply_check(first_segment(key.substr(registry::kChecks.size())), change);
  } else if (key.starts_with(registry::kNodes)) {
    apply_node(key.substr(registry::kNodes.size()), change);
  } else if (!key.starts_with(registry::kRoot)) {
    apply_foreign(change);
  }
}

void ServiceIndex::apply_own(std::string_view names, const TableChange& change) {
  if (std::ranges::count(names, '/') != 1) return;
  const std::string path = std::string(names) + '/';
  change.deleted ? remove_instance(path) : add_instance(path, change.item);
}

// The node of a foreign instance is named after the address in the value. So a new value can change the path, and a
// deletion needs foreign_paths_ to find the path.
void ServiceIndex::apply_foreign(const TableChange& change) {
  const std::string key(change.item.key());
  const auto old = foreign_paths_.extract(key);
  std::string path;
  if (const auto service = change.deleted ? std::nullopt : decode_instance(change.item)) {
    path = fmt::format("{}~{}", InstanceSet::path_of(service->node, service->id), key);
    foreign_paths_.emplace(key, path);
    add_instance(path, change.item);
  }
  if (old && old.mapped() != path) remove_instance(old.mapped());
}

void ServiceIndex::apply_check(std::string_view node_name, const TableChange& change) {
  const auto found = nodes_.find(node_name);
  if (found == nodes_.end()) return;
  Node& node = found->second;
  const std::string key(change.item.key());
  std::string now;  // the check's new element of Node::failures; empty if the check passes, is invalid or is deleted
  if (!change.deleted) {
    const auto check = registry::decode_check(source_of(change.item), change.item.value());
    if (check && check->status != registry::Status::Passing) {
      now = fmt::format("{}/{}{}", registry::segment(check->service_id),
                        is_silent(*check) ? "silent" : status_name(check->status), key);
    }
  }
  const auto old = node.checks.find(key);
  const std::string before = old == node.checks.end() ? std::string() : old->second;
  if (before == now) return;
  const auto mark_owner = [&](std::string_view failure) {
    const std::string_view id = first_segment(failure);
    mark_outdated(id.empty() ? fmt::format("{}/", node_name) : fmt::format("{}/{}/", node_name, id));
  };
  if (!before.empty()) {
    node.checks.erase(old);
    node.failures.erase(before);
    mark_owner(before);
  }
  if (!now.empty()) {
    node.checks.emplace(key, now);
    node.failures.insert(now);
    mark_owner(now);
  }
}

void ServiceIndex::apply_node(std::string_view name, const TableChange& change) {
  const auto found = nodes_.find(name);
  if (found == nodes_.end()) return;
  std::optional<std::string> address;
  if (!change.deleted) {
    if (auto node = registry::decode_node(source_of(change.item), change.item.value())) address = node->address;
  }
  if (std::exchange(found->second.address, address) != address) mark_outdated(fmt::format("{}/", name));
}

void ServiceIndex::add_instance(const std::string& path, const Item& item) {
  instances_.insert_or_assign(path, item);
  const std::string node(first_segment(path));
  if (nodes_.try_emplace(node).second) unread_nodes_.insert(node);
  mark_outdated(path);
}

void ServiceIndex::remove_instance(const std::string& path) {
  if (instances_.erase(path) == 0) return;
  mark_outdated(path);
  const std::string name(first_segment(path));
  const auto next = instances_.lower_bound(name + '/');
  const bool node_has_instances = next != instances_.end() && first_segment(next->first) == name;
  if (node_has_instances) return;
  Node node = std::move(nodes_.extract(name).mapped());
  unread_nodes_.erase(name);
  discard(loop_, std::move(node.checks));
  discard(loop_, std::move(node.failures));
}

void ServiceIndex::mark_outdated(std::string prefix) {
  const bool all_outdated = !outdated_.empty() && outdated_.begin()->empty();
  if (!all_outdated) outdated_.insert(std::move(prefix));
}

// ---- The instance set ---------------------------------------------------------------------------------

// Returns nothing for a key that is invalid or belongs to another service. The first prefix of the settings that fits
// decides the format, as in registry::Catalog.
std::optional<registry::Service> ServiceIndex::decode_instance(const Item& item) const {
  const auto if_valid = [](Result<registry::Service> service) {
    return service ? std::optional(*std::move(service)) : std::nullopt;
  };
  const std::string_view key = item.key();
  if (key.starts_with(prefix_)) return if_valid(registry::decode_service(source_of(item), item.value()));
  for (const auto& [prefixes, read] : {std::pair(&settings_.curator, &registry::decode_curator),
                                       std::pair(&settings_.endpoints, &registry::decode_endpoint)}) {
    for (const std::string& prefix : *prefixes) {
      if (!key.starts_with(prefix) || !key.substr(prefix.size()).contains('/')) continue;
      const std::string_view names = key.substr(prefix.size());
      if (!absl::EqualsIgnoreCase(std::string(first_segment(names)), service_)) return std::nullopt;
      return if_valid(read(source_of(item), names, item.value()));
    }
  }
  return std::nullopt;
}

std::optional<InstanceEntry> ServiceIndex::entry_at(const std::string& path) const {
  const auto found = instances_.find(path);
  std::optional<registry::Service> service = found == instances_.end() ? std::nullopt : decode_instance(found->second);
  if (!service) return std::nullopt;
  const auto found_node = nodes_.find(first_segment(path));
  CHECK(found_node != nodes_.end());
  const Node& node = found_node->second;
  const Failure failure =
      std::max(worst_failure(node.failures, registry::segment(service->id) + '/'), worst_failure(node.failures, "/"));
  InstanceEntry entry{.node = std::move(service->node),
                      .id = std::move(service->id),
                      .address = std::move(service->address),
                      .port = service->port,
                      .zone = std::move(service->zone),
                      .tags = std::move(service->tags),
                      .weight = failure == Failure::Warning ? service->warning_weight : service->weight,
                      .silent = failure == Failure::Silent};
  if (failure != Failure::None)
    entry.status = failure == Failure::Warning ? registry::Status::Warning : registry::Status::Critical;
  if (entry.address.empty()) entry.address = node.address.value_or(service->node_address);
  for (const auto& [name, value] : service->meta) entry.meta.push_back({name, value});
  return entry;
}

// Walks the paths of each outdated prefix in ascending order. The walk merges the paths of the index and of
// `instances`, because a new instance is only in the index, and a removed instance is only in `instances`. The cursor
// lets the next slice resume, and skips the paths that an enclosing prefix has covered.
bool ServiceIndex::update(InstanceSet& instances) {
  for (size_t i = 0; i < kSliceKeys && !outdated_.empty(); ++i) {
    const std::string& prefix = *outdated_.begin();
    const std::string& from = std::max(prefix, cursor_);
    std::optional<std::string> path = instances.first_from(from);
    const auto known = instances_.lower_bound(from);
    if (known != instances_.end() && (!path || known->first < *path)) path = known->first;
    if (path && path->starts_with(prefix)) {
      instances.set(*path, entry_at(*path));
      cursor_ = *path + '\0';
    } else {
      outdated_.erase(outdated_.begin());
    }
  }
  if (!outdated_.empty()) return false;
  cursor_.clear();
  end_revision();
  instances.deregistered() = std::exchange(deregistered_, {});
  return true;
}

}  // namespace witan::client
