#include "dns/zone.h"

#include <algorithm>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "discovery/view.h"
#include "wire/url.h"

namespace witan::dns {
namespace {

using DnsLabels = std::span<const std::string>;

// Above this number of changed nodes, the reverse index is dropped until the next reverse query.
constexpr size_t kMaxOutdatedNodes = 10'000;

// RFC 2181 8 limits a TTL to 31 bits.
uint32_t dns_seconds(Duration ttl) {
  return static_cast<uint32_t>(std::clamp<int64_t>(ttl / seconds(1), 0, INT32_MAX));
}

// An exact name has priority over the longest prefix.
Duration service_ttl(const discovery::DnsOptions& options, std::string_view service) {
  Duration ttl{};
  size_t longest = 0;
  for (const auto& [key, value] : options.service_ttl) {
    const std::string pattern = absl::AsciiStrToLower(key);
    if (pattern == service) return value;
    if (pattern.size() > longest && pattern.ends_with('*') &&
        service.starts_with(pattern.substr(0, pattern.size() - 1))) {
      longest = pattern.size();
      ttl = value;
    }
  }
  return ttl;
}

std::string join_labels(DnsLabels labels) {
  std::string text;
  for (const std::string& label : labels) text.append(text.empty() ? "" : ".").append(label);
  return text;
}

std::string ip_from_hex(const std::string& hex) {
  const bool valid = (hex.size() == 8 || hex.size() == 32) && hex.find_first_not_of("0123456789abcdef") == hex.npos;
  return valid ? absl::HexStringToBytes(hex) : "";
}

// Checks the labels between the kind and the domain: a datacenter, or pairs such as "default.ns" and "dc1.dc".
bool names_this_datacenter(DnsLabels labels, std::string_view datacenter) {
  if (labels.size() == 1) return labels[0] == datacenter;
  for (; labels.size() >= 2; labels = labels.subspan(2)) {
    const bool is_default = labels[0] == "default" && (labels[1] == "ns" || labels[1] == "ap");
    if (!is_default && (labels[0] != datacenter || labels[1] != "dc")) return false;
  }
  return labels.empty();
}

bool is_rfc2782(DnsLabels labels) {
  return labels.size() == 2 && labels[0].starts_with('_') && labels[1].starts_with('_');
}

DnsSubject service_subject(DnsLabels labels) {
  constexpr auto kKind = DnsSubject::Kind::Service;
  if (is_rfc2782(labels)) return {kKind, labels[0].substr(1), labels[1] == "_tcp" ? "" : labels[1].substr(1)};
  return {kKind, labels.back(), join_labels(labels.first(labels.size() - 1))};
}

// Appends `item` unless `indexes` has its key. Returns the index of the item with this key.
template <class Item>
uint32_t add_once(std::vector<Item>& items, std::map<std::string, uint32_t>& indexes, std::string key,
                  const Item& item) {
  const auto [it, added] = indexes.try_emplace(std::move(key), static_cast<uint32_t>(items.size()));
  if (added) items.push_back(item);
  return it->second;
}

void remove_duplicates(DnsService::Selection& selection) {
  for (auto* list : {&selection.v4, &selection.v6, &selection.any, &selection.aliases, &selection.endpoints}) {
    std::sort(list->begin(), list->end());
    list->erase(std::unique(list->begin(), list->end()), list->end());
  }
}

}  // namespace

std::string reversed_ip(DnsLabels labels) {
  if (labels.size() == 6 && labels[4] == "in-addr") {
    return wire::parse_ip(fmt::format("{}.{}.{}.{}", labels[3], labels[2], labels[1], labels[0]));
  }
  if (labels.size() != 34 || labels[32] != "ip6") return {};
  std::string hex;
  for (size_t i = 32; i-- > 0;) hex += labels[i];
  return ip_from_hex(hex);
}

Result<> check_dns_domains(const discovery::Options& options) {
  const discovery::DnsOptions& dns = options.dns;
  for (const std::string& domain : {dns.domain, dns.alt_domain.empty() ? dns.domain : dns.alt_domain}) {
    if (!domain.empty() && wire::DnsName::parse(fmt::format("{:032}.addr.{}.{}", 0, options.datacenter, domain)))
      continue;
    return fail(Code::Invalid, fmt::format("the datacenter '{}' and the domain '{}' do not form a DNS name: a label is "
                                           "empty or too long",
                                           options.datacenter, domain));
  }
  return {};
}

DnsZone::DnsZone(const discovery::Options& options, std::string domain)
    : options_(options), domain_(std::move(domain)), name_(wire::DnsName::parse(domain_).value()),
      labels_(name_.labels()), soa_{.server = wire::DnsName::parse("ns." + domain_).value(),
                                    .mailbox = wire::DnsName::parse("hostmaster." + domain_).value(),
                                    .refresh_s = 3600,
                                    .retry_s = 600,
                                    .expire_s = 86400,
                                    .minimum_s = dns_seconds(options.dns.negative_ttl)} {}

bool DnsZone::contains(DnsLabels labels) const {
  return labels.size() >= labels_.size() && std::equal(labels_.rbegin(), labels_.rend(), labels.rbegin());
}

// The rightmost keyword decides, because a node, a service or a tag may have the name of a keyword.
DnsSubject DnsZone::subject_of(DnsLabels labels) const {
  labels = labels.first(labels.size() - labels_.size());
  for (size_t i = labels.size(); i-- > 1;) {
    if (!names_this_datacenter(labels.subspan(i + 1), options_.datacenter)) continue;
    if (labels[i] == "service") return service_subject(labels.first(i));
    if (labels[i] == "node") return {DnsSubject::Kind::Node, join_labels(labels.first(i))};
    if (labels[i] == "addr" && i == 1) return {DnsSubject::Kind::Address, ip_from_hex(labels[0])};
    if (is_rfc2782(labels.first(i + 1))) return service_subject(labels.first(i + 1));
  }
  return {};
}

bool DnsZone::has_names_below(DnsLabels labels) const {
  labels = labels.first(labels.size() - labels_.size());
  if (names_this_datacenter(labels, options_.datacenter)) return true;
  // "_tcp" is the parent of the names of RFC 2782.
  const bool is_kind = labels[0] == "service" || labels[0] == "node" || labels[0] == "addr" || labels[0] == "_tcp";
  return is_kind && names_this_datacenter(labels.subspan(1), options_.datacenter);
}

std::optional<wire::DnsName> DnsZone::name_of(std::string_view name, std::string_view kind) const {
  return wire::DnsName::parse(fmt::format("{}.{}.{}.{}", name, kind, options_.datacenter, domain_));
}

wire::DnsRecord DnsZone::soa(WallTime now) {
  soa_.serial = static_cast<uint32_t>(now.ms / 1000);
  return wire::DnsRecord::soa(soa_);
}

uint32_t DnsZone::node_ttl_s() const { return dns_seconds(options_.dns.node_ttl); }

DnsService* DnsZone::service(const registry::Catalog& catalog, std::string_view name) {
  std::string topic = discovery::topic_of(registry::Subject::Health, name);
  if (const auto it = services_.find(topic); it != services_.end()) return &it->second;
  std::vector<registry::Instance> instances = catalog.instances(name);
  std::erase_if(instances, [this](const registry::Instance& one) { return !reader_.sees(*one.service); });
  if (instances.empty()) return nullptr;
  return &(services_[std::move(topic)] = build(instances, dns_seconds(service_ttl(options_.dns, name))));
}

// Returns nothing if the address is neither an IP address nor a DNS name.
std::optional<DnsService::Host> DnsZone::host_of(const registry::Instance& instance, uint32_t ttl_s) const {
  const std::string ip = wire::parse_ip(instance.address());
  std::optional<wire::DnsName> name;
  if (ip.empty()) {
    name = wire::DnsName::parse(instance.address());
    return name ? std::optional(DnsService::Host{.name = std::move(*name)}) : std::nullopt;
  }
  if (instance.service->address.empty()) name = name_of(instance.node->name, "node");
  if (!name) name = name_of(absl::BytesToHexString(ip), "addr");
  return DnsService::Host{std::move(name.value()), ip, wire::DnsRecord::address(ttl_s, ip)};
}

DnsService DnsZone::build(std::span<const registry::Instance> instances, uint32_t ttl_s) const {
  using registry::Status;
  DnsService out{.ttl_s = ttl_s};
  std::map<std::string, uint32_t> addresses, hosts, endpoints;
  for (const registry::Instance& instance : instances) {
    const Status status = instance.status();
    if (status > (options_.dns.only_passing ? Status::Passing : Status::Warning)) continue;
    const std::optional<DnsService::Host> host = host_of(instance, ttl_s);
    if (!host) continue;
    const registry::Service& entry = *instance.service;
    const uint16_t weight = status == Status::Passing ? entry.weight : entry.warning_weight;
    const DnsService::Endpoint endpoint{
        add_once(out.hosts, hosts, host->name.bytes, *host),
        wire::DnsRecord::srv(ttl_s, {.priority = 1, .weight = weight, .port = entry.port}, host->name)};
    const uint32_t index =
        add_once(out.endpoints, endpoints, fmt::format("{}:{}", endpoint.host, entry.port), endpoint);
    const auto select = [&](DnsService::Selection& selection) {
      selection.endpoints.push_back(index);
      if (host->ip.empty()) return selection.aliases.push_back(endpoint.host);
      selection.any.push_back(add_once(out.addresses, addresses, host->ip, host->address));
      (host->ip.size() == 4 ? selection.v4 : selection.v6).push_back(selection.any.back());
    };
    select(out.by_tag[""]);
    for (const std::string& tag : entry.tags) select(out.by_tag[absl::AsciiStrToLower(tag)]);
  }
  for (auto& [tag, selection] : out.by_tag) remove_duplicates(selection);
  return out;
}

void DnsZone::index_node(const registry::Catalog& catalog, std::string_view name) {
  const std::string segment = registry::segment(name);
  const auto [first, last] = reverse_->by_node.equal_range(segment);
  for (auto it = first; it != last; ++it) reverse_->owners.erase(it->second);
  reverse_->by_node.erase(first, last);
  const auto add = [&](const std::string& address, std::string_view kind, const std::string& owner) {
    std::string ip = wire::parse_ip(address);
    if (!ip.empty()) reverse_->by_node.emplace(segment, reverse_->owners.emplace(std::move(ip), kind, owner));
  };
  if (const registry::NodePtr node = catalog.node(name); node && reader_.sees(*node))
    add(node->address, "node", node->name);
  for (const registry::ServicePtr& one : catalog.services_on(name)) {
    if (reader_.sees(*one)) add(one->address, "service", one->name);
  }
}

std::optional<wire::DnsName> DnsZone::name_at(const registry::Catalog& catalog, const std::string& ip) {
  if (!reverse_) {
    reverse_ = ReverseIndex{};
    for (const registry::NodePtr& node : catalog.nodes()) index_node(catalog, node->name);
  }
  for (const std::string& segment : std::exchange(reverse_->changed, {})) {
    index_node(catalog, wire::url_decode(segment).value());
  }
  // "node" sorts before "service".
  const auto it = reverse_->owners.lower_bound({ip, "", ""});
  if (it == reverse_->owners.end()) return std::nullopt;
  const auto& [address, kind, owner] = *it;
  return address == ip ? name_of(owner, kind) : std::nullopt;
}

void DnsZone::invalidate(const std::string& topic) {
  services_.erase(topic);
  if (!reverse_) return;
  const std::string nodes = discovery::topic_of(registry::Subject::Node);
  if (topic.starts_with(nodes)) reverse_->changed.insert(topic.substr(nodes.size()));
  if (reverse_->changed.size() > kMaxOutdatedNodes) reverse_.reset();
}

void DnsZone::set_reader(const discovery::Clearance& reader) {
  if (reader.sees_the_same(reader_)) return;
  reader_ = reader;
  clear();
}

void DnsZone::clear() {
  services_.clear();
  reverse_.reset();
}

}  // namespace witan::dns
