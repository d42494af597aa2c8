#include "services/registry/catalog.h"

#include <algorithm>
#include <initializer_list>
#include <tuple>

namespace witan::registry {
namespace {

std::string path_of(std::initializer_list<std::string_view> names) {
  std::string path;
  for (const std::string_view name : names) path.append(segment(name)).append("/");
  return path;
}

std::string path_or_all(std::string_view name) { return name.empty() ? "" : path_of({name}); }

std::string suffix_of(const Source& source) { return source.writable() ? "" : "~" + source.key; }

template <class Ptr>
Ptr first_below(const Catalog::Index<Ptr>& map, std::string_view prefix) {
  const auto it = map.lower_bound(prefix);
  return it != map.end() && it->first.starts_with(prefix) ? it->second : nullptr;
}

template <class Ptr>
std::vector<Ptr> all_below(const Catalog::Index<Ptr>& map, std::string_view prefix) {
  std::vector<Ptr> out;
  for (auto it = map.lower_bound(prefix); it != map.end() && it->first.starts_with(prefix); ++it) {
    out.push_back(it->second);
  }
  return out;
}

// The record that was read from `key`, in an index of the keys below `prefix`.
template <class Ptr>
Ptr stored_at(const Catalog::Index<Ptr>& map, std::string_view prefix, std::string_view key) {
  if (!key.starts_with(prefix)) return nullptr;
  const auto it = map.find(std::string(key.substr(prefix.size())) + '/');
  return it != map.end() && it->second->source.key == key ? it->second : nullptr;
}

template <class Ptr>
void set_or_erase(Catalog::Index<Ptr>& map, std::string path, const Ptr& record, bool present) {
  if (present) {
    map.insert_or_assign(std::move(path), record);
  } else {
    map.erase(path);
  }
}

template <class Counts, class Record>
void count_address(Counts& counts, const Record& record, bool present) {
  if (record.node_address.empty()) return;
  const auto it = counts.try_emplace({record.node_address, record.node}).first;
  if ((present ? ++it->second : --it->second) == 0) counts.erase(it);
}

bool has_segments(std::string_view key, std::string_view prefix, ptrdiff_t least) {
  return key.starts_with(prefix) && std::ranges::count(key.substr(prefix.size()), '/') + 1 >= least;
}

Instance derived_instance(const Member& member) {
  const std::string& host = member.address.host;
  Node node{.name = member.name, .id = member.id, .address = host, .tagged_addresses = {{"lan", host}, {"wan", host}}};
  Service service{.name = std::string(kMemberService),
                  .node = member.name,
                  .id = std::string(kMemberService),
                  .port = member.address.port};
  Check check{.node = member.name,
              .id = std::string(kMemberCheck),
              .name = "Serf Health Status",
              .status = Status::Passing,
              .output = "Agent alive and reachable"};
  return {std::make_shared<const Node>(std::move(node)),
          std::make_shared<const Service>(std::move(service)),
          {std::make_shared<const Check>(std::move(check))}};
}

}  // namespace

Status Instance::status() const {
  Status worst = Status::Passing;
  for (const CheckPtr& check : checks) worst = std::max(worst, check->status);
  return worst;
}

void Catalog::put(Source source, std::string_view value) {
  std::string key = source.key;
  remove(key);
  if (auto added = add(std::move(source), value); !added && added.error().code != Code::Refused) {
    problems_.emplace(std::move(key), std::move(added.error().message));
  }
  refresh_nodes();
}

void Catalog::erase(std::string_view key) {
  remove(key);
  refresh_nodes();
}

Result<> Catalog::add(Source source, std::string_view value) {
  const std::string key = source.key;
  if (has_segments(key, kServices, 3)) {
    index(std::make_shared<const Service>(TRY(decode_service(std::move(source), value))), true);
  } else if (has_segments(key, kChecks, 2)) {
    index(std::make_shared<const Check>(TRY(decode_check(std::move(source), value))), true);
  } else if (has_segments(key, kNodes, 1)) {
    const auto node = std::make_shared<const Node>(TRY(decode_node(std::move(source), value)));
    stored_nodes_.insert_or_assign(path_of({node->name}), node);
    changed_nodes_.insert(node->name);
  } else if (key == kSettings) {
    TRY(decode_settings(value));
  } else {
    for (const auto& [prefixes, decode] :
         {std::pair(&settings_.curator, &decode_curator), std::pair(&settings_.endpoints, &decode_endpoint)}) {
      const auto prefix = std::ranges::find_if(*prefixes, [&](const auto& one) { return has_segments(key, one, 2); });
      if (prefix == prefixes->end()) continue;
      Service service = TRY(decode(std::move(source), key.substr(prefix->size()), value));
      index(foreign_[key] = std::make_shared<const Service>(std::move(service)), true);
      break;
    }
  }
  return {};
}

void Catalog::remove(std::string_view key) {
  if (const auto problem = problems_.find(key); problem != problems_.end()) {
    problems_.erase(problem);
  } else if (const ServicePtr service = stored_at(services_, kServices, key)) {
    index(service, false);
  } else if (const CheckPtr check = check_at(key)) {
    index(check, false);
  } else if (const NodePtr node = stored_at(stored_nodes_, kNodes, key)) {
    stored_nodes_.erase(path_of({node->name}));
    changed_nodes_.insert(node->name);
  } else if (const auto foreign = foreign_.find(key); foreign != foreign_.end()) {
    index(foreign->second, false);
    foreign_.erase(foreign);
  }
}

void Catalog::set_members(std::span<const Member> members) {
  const auto index_members = [this](bool present) {
    for (const Instance& member : members_) {
      set_or_erase(member_nodes_, path_of({member.node->name}), member.node, present);
      index(member.service, present);
      index(member.checks.front(), present);
    }
  };
  index_members(false);
  members_.clear();
  for (const Member& member : members) members_.push_back(derived_instance(member));
  index_members(true);
  refresh_nodes();
}

void Catalog::index(const ServicePtr& service, bool present) {
  const std::string suffix = suffix_of(service->source);
  set_or_erase(services_, path_of({service->name, service->node, service->id}) + suffix, service, present);
  set_or_erase(services_by_node_, path_of({service->node, service->id, service->name}) + suffix, service, present);
  if (!service->node_address.empty()) {
    set_or_erase(addressed_, path_of({service->node, service->id, service->name}), service, present);
  }
  // The writer of a private node has no right on the destination of a proxy.
  const bool is_foreign_proxy = service->proxy && service->has_private_node();
  if (const std::string_view name = service->mesh_name(); !name.empty() && !is_foreign_proxy) {
    set_or_erase(mesh_, path_of({name, service->node, service->id, service->name}), service, present);
  }
  count_address(node_addresses_, *service, present);
  changed_nodes_.insert(service->node);
  notify(Subject::Services);
  notify(Subject::Service, *service);
  notify(Subject::Health, *service);
  if (first_below(checks_by_service_, path_of({service->node, service->id}))) notify(Subject::Checks);
}

void Catalog::index(const CheckPtr& check, bool present) {
  const std::string suffix = suffix_of(check->source);
  set_or_erase(checks_, path_of({check->node, check->id}) + suffix, check, present);
  set_or_erase(checks_by_service_, path_of({check->node, check->service_id, check->id}) + suffix, check, present);
  count_address(node_addresses_, *check, present);
  changed_nodes_.insert(check->node);
  notify(Subject::Checks);
  const std::string affected =
      check->service_id.empty() ? path_of({check->node}) : path_of({check->node, check->service_id});
  for (const ServicePtr& service : all_below(services_by_node_, affected)) notify(Subject::Health, *service);
}

// Runs after a whole change, so that an implied node does not vanish while its only entry is replaced.
void Catalog::refresh_nodes() {
  for (const std::string& name : std::exchange(changed_nodes_, {})) refresh_node(name);
}

void Catalog::refresh_node(const std::string& name) {
  notify(Subject::Node, name);
  const std::string path = path_of({name});
  const NodePtr before = first_below(nodes_, path);
  const auto implied = [&](const std::string& node, const std::string& address) {
    const bool was_implied = before && before->source.key.empty() && before->id.empty();
    if (was_implied && before->name == node && before->address == address) return before;
    return std::make_shared<const Node>(Node{.name = node, .address = address});
  };
  NodePtr after = first_below(stored_nodes_, path);
  if (!after) after = first_below(member_nodes_, path);
  // A stated address of the node comes first, so that a new instance does not move the other instances of the node.
  if (const ServicePtr service = first_below(addressed_, path); service && !after) {
    after = implied(service->node, service->node_address);
  }
  if (const ServicePtr service = first_below(services_by_node_, path); service && !after) {
    after = implied(service->node, service->address);
  }
  if (const CheckPtr check = first_below(checks_, path); check && !after) {
    after = implied(check->node, check->node_address);
  }
  if (after == before) return;
  set_or_erase(nodes_, path, after, after != nullptr);
  notify(Subject::Nodes);
  if (first_below(checks_, path)) notify(Subject::Checks);
  for (const ServicePtr& service : all_below(services_by_node_, path)) {
    notify(Subject::Services);
    notify(Subject::Service, *service);
    notify(Subject::Health, *service);
  }
}

void Catalog::notify(Subject subject, std::string_view name) {
  if (changed_) changed_(subject, name);
}

void Catalog::notify(Subject subject, const Service& service) {
  notify(subject, service.name);
  if (service.proxy) notify(subject, service.proxy->destination);
}

std::shared_ptr<const Catalog> Catalog::snapshot() const {
  auto copy = std::make_shared<Catalog>();
  copy->nodes_ = nodes_;
  copy->services_ = services_;
  copy->services_by_node_ = services_by_node_;
  copy->checks_ = checks_;
  copy->checks_by_service_ = checks_by_service_;
  return copy;
}

Catalog::Index<ServicePtr>::Cursor Catalog::service_cursor(std::string_view service) const {
  return services_.below(path_or_all(service));
}
Catalog::Index<ServicePtr>::Cursor Catalog::service_cursor_on(std::string_view node) const {
  return services_by_node_.below(path_or_all(node));
}
Catalog::Index<ServicePtr>::Cursor Catalog::mesh_cursor(std::string_view service) const {
  return mesh_.below(path_of({service}));
}
Catalog::Index<CheckPtr>::Cursor Catalog::check_cursor_on(std::string_view node) const {
  return checks_.below(path_or_all(node));
}

NodePtr Catalog::node(std::string_view name) const { return first_below(nodes_, path_of({name})); }
std::vector<NodePtr> Catalog::nodes() const { return all_below(nodes_, ""); }

std::vector<NodePtr> Catalog::nodes_at(std::string_view address) const {
  std::vector<NodePtr> found;
  auto it = node_addresses_.lower_bound({std::string(address), ""});
  for (; it != node_addresses_.end() && it->first.first == address; ++it) found.push_back(node(it->first.second));
  return found;
}

ServicePtr Catalog::service(std::string_view node, std::string_view id) const {
  return first_below(services_by_node_, path_of({node, id}));
}
std::vector<ServicePtr> Catalog::services() const { return all_below(services_, ""); }
std::vector<ServicePtr> Catalog::services_on(std::string_view node) const {
  return all_below(services_by_node_, path_of({node}));
}

std::vector<Instance> Catalog::instances(std::string_view service) const {
  std::vector<Instance> out;
  Instance base;
  for (const ServicePtr& one : all_below(services_, path_of({service}))) {
    if (base.node != node(one->node)) base = node_part(one->node);
    out.push_back(complete(base, one));
  }
  return out;
}

Instance Catalog::instance(const ServicePtr& service) const { return complete(node_part(service->node), service); }

std::vector<Instance> Catalog::mesh_instances(std::string_view service) const {
  std::vector<Instance> out;
  for (const ServicePtr& one : all_below(mesh_, path_of({service}))) out.push_back(mesh_instance(one));
  return out;
}

Instance Catalog::mesh_instance(const ServicePtr& service) const {
  Instance out = instance(service);
  const Proxy* const proxy = service->proxy.get();
  if (proxy == nullptr || proxy->destination_id.empty()) return out;
  const ServicePtr behind = this->service(service->node, proxy->destination_id);
  const bool exists = behind && segment(behind->name) == segment(proxy->destination);
  if (!exists && !proxy->is_sidecar) return out;
  const Status status =
      exists ? Instance{.checks = checks_of(service->node, proxy->destination_id)}.status() : Status::Critical;
  out.checks.push_back(std::make_shared<const Check>(Check{
      .node = service->node,
      .id = "service:" + service->id + ":alias",
      .name = "Connect Sidecar Aliasing " + proxy->destination_id,
      .service_id = service->id,
      .status = status,
      .output = exists ? "The service is " + std::string(status_name(status)) : "The service is not registered"}));
  return out;
}

// Each instance repeats the checks of its node, so their number is limited. The worst checks stay.
Instance Catalog::node_part(std::string_view name) const {
  constexpr size_t kMaxNodeChecks = 64;
  std::vector<CheckPtr> checks = checks_of(name, "");
  if (checks.size() > kMaxNodeChecks) {
    const auto worse = [](auto& a, auto& b) { return std::tie(b->status, a->id) < std::tie(a->status, b->id); };
    std::partial_sort(checks.begin(), checks.begin() + kMaxNodeChecks, checks.end(), worse);
    checks = std::vector(checks.begin(), checks.begin() + kMaxNodeChecks);
  }
  return {node(name), nullptr, std::move(checks)};
}

Instance Catalog::complete(Instance base, const ServicePtr& service) const {
  base.service = service;
  for (CheckPtr& check : checks_of(service->node, service->id)) base.checks.push_back(std::move(check));
  return base;
}

CheckPtr Catalog::check(std::string_view node, std::string_view id) const {
  return first_below(checks_, path_of({node, id}));
}
CheckPtr Catalog::check_at(std::string_view key) const { return stored_at(checks_, kChecks, key); }
std::vector<CheckPtr> Catalog::checks() const { return all_below(checks_, ""); }
std::vector<CheckPtr> Catalog::checks_on(std::string_view node) const { return all_below(checks_, path_of({node})); }
std::vector<CheckPtr> Catalog::checks_of(std::string_view node, std::string_view service_id) const {
  return all_below(checks_by_service_, path_of({node, service_id}));
}

}  // namespace witan::registry
