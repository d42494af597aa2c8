#include "recipes/placement/routes.h"

#include <algorithm>
#include <tuple>

#include "recipes/messaging/format.h"

namespace witan::placement {

PartitionId partition_of(std::string_view key, uint32_t partitions) {
  return static_cast<PartitionId>(messaging::rank(0, messaging::hash_of(key)) % partitions);
}

Routes::Routes(Keys keys, std::optional<Definition> earlier)
    : keys_(std::move(keys)), definition_(no_such_placement(keys_)), earlier_(std::move(earlier)) {}

void Routes::apply(const client::Event& change) {
  const ParsedKey key = keys_.parse(change.kv.key);
  if (key.kind == ParsedKey::Kind::Definition) apply_definition(change);
  if (key.kind == ParsedKey::Kind::Live) apply_registration(key, change);
  if (key.kind == ParsedKey::Kind::Report) apply_report(key, change);
}

void Routes::apply_definition(const client::Event& change) {
  if (change.type == client::EventType::Delete) {
    definition_ = no_such_placement(keys_);
    earlier_.reset();
    return;
  }
  if (definition_) return;  // A router needs only the fields that cannot change.
  definition_ = decode<Definition>(change.kv.value);
  if (!definition_)
    definition_ = earlier_ ? Result<Definition>(*earlier_) : unreadable_definition(keys_, definition_.error());
}

void Routes::apply_registration(const ParsedKey& key, const client::Event& change) {
  if (change.type == client::EventType::Put) incarnations_[change.kv.key] = change.kv.create_revision;
  const auto known = incarnations_.find(change.kv.key);
  if (known == incarnations_.end()) return;
  const Revision incarnation = known->second;
  Host& host = hosts_[incarnation];
  changed_.insert(host.partitions.begin(), host.partitions.end());
  host.id = key.id;
  host.live = change.type == client::EventType::Put;
  if (const Result<Profile> profile = decode<Profile>(change.kv.value)) host.address = profile->address;
  if (host.live) return;
  incarnations_.erase(known);
  forget_if_unused(incarnation);
}

void Routes::apply_report(const ParsedKey& key, const client::Event& change) {
  const Result<Report> report = decode<Report>(change.kv.value);
  if (!report && change.type == client::EventType::Put) return;
  const std::optional<StateId> state = report && definition_ ? definition_->model.find(report->state) : std::nullopt;
  const std::pair name(key.partition, key.incarnation);
  if (!state || !definition_->model.serves(*state)) {
    const size_t erased = replicas_.erase(name);
    if (erased == 0) return;
    hosts_.at(key.incarnation).partitions.erase(key.partition);
    forget_if_unused(key.incarnation);
  } else {
    const Replica replica{*state, report->token};
    const auto [found, added] = replicas_.try_emplace(name, replica);
    if (!added && found->second == replica) return;
    found->second = replica;
    hosts_[key.incarnation].partitions.insert(key.partition);
  }
  changed_.insert(key.partition);
}

void Routes::forget_if_unused(Revision incarnation) {
  const Host& host = hosts_.at(incarnation);
  if (!host.live && host.partitions.empty()) hosts_.erase(incarnation);
}

std::vector<Route> Routes::find(PartitionId partition, StateId worst) const {
  const Model& model = definition_->model;
  std::vector<Route> all;
  for (auto each = replicas_.lower_bound({partition, 0}); each != replicas_.end() && each->first.first == partition;
       ++each) {
    const Host& host = hosts_.at(each->first.second);
    const Replica& replica = each->second;
    if (host.live && replica.state <= worst && model.serves(replica.state))
      all.push_back({host.id, host.address, replica.state, replica.token});
  }
  std::ranges::sort(all, [](const Route& a, const Route& b) {
    return std::tie(a.state, b.token, a.id) < std::tie(b.state, a.token, b.id);
  });
  // A replica that has lost its slot reports the old state until it has stepped down.
  std::vector<Route> routes;
  for (Route& route : all) {
    const auto same = std::ranges::count(routes, route.state, &Route::state);
    if (!model.is_bounded(route.state) || same < model.states()[route.state].bound) routes.push_back(std::move(route));
  }
  return routes;
}

}  // namespace witan::placement
