#include "services/dns/zone.h"

#include <algorithm>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "foundation/base/text.h"
#include "foundation/wire/url.h"
#include "services/discovery/view.h"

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
  std::string ip;
  for (size_t i = 0; valid && i < hex.size(); i += 2)
    ip += static_cast<char>(*whole_text_as<int>(hex.substr(i, 2), 16));
  return ip;
}

// Reads the labels between the kind and the domain: a datacenter, or pairs such as "default.ns" and "dc1.dc". The
// result is empty for the datacenter `own`.
std::optional<std::string> datacenter_in(DnsLabels labels, std::string_view own) {
  std::string datacenter = labels.size() == 1 ? labels[0] : "";
  for (size_t i = 0; labels.size() > 1 && i < labels.size(); i += 2) {
    const std::string_view kind = i + 1 < labels.size() ? std::string_view(labels[i + 1]) : "";
    if (kind == "dc" && (datacenter.empty() || datacenter == labels[i])) {
      datacenter = labels[i];
    } else if (labels[i] != "default" || (kind != "ns" && kind != "ap")) {
      return std::nullopt;
    }
  }
  return datacenter == own ? "" : datacenter;
}

bool is_rfc2782(DnsLabels labels) {
  return labels.size() == 2 && labels[0].starts_with('_') && labels[1].starts_with('_');
}

DnsSubject service_subject(DnsLabels labels, DnsSubject::Kind kind = DnsSubject::Kind::Service) {
  if (is_rfc2782(labels)) return {kind, labels[0].substr(1), labels[1] == "_tcp" ? "" : labels[1].substr(1)};
  if (kind == DnsSubject::Kind::Query) return {kind, join_labels(labels)};
  return {kind, labels.back(), join_labels(labels.first(labels.size() - 1))};
}

// The last label is the keyword.
DnsSubject subject_before_datacenter(DnsLabels labels) {
  const DnsLabels name = labels.first(labels.size() - 1);
  if (labels.back() == "service") return service_subject(name);
  if (labels.back() == "connect") return service_subject(name, DnsSubject::Kind::Mesh);
  if (labels.back() == "query") return service_subject(name, DnsSubject::Kind::Query);
  if (labels.back() == "node") return {DnsSubject::Kind::Node, join_labels(name)};
  if (labels.back() == "addr" && name.size() == 1) return {DnsSubject::Kind::Address, ip_from_hex(labels[0])};
  return is_rfc2782(labels) ? service_subject(labels) : DnsSubject();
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
    std::optional<std::string> datacenter = datacenter_in(labels.subspan(i + 1), options_.datacenter);
    DnsSubject subject = datacenter ? subject_before_datacenter(labels.first(i + 1)) : DnsSubject();
    if (subject.kind == DnsSubject::Kind::Unknown) continue;
    subject.datacenter = std::move(*datacenter);
    return subject;
  }
  return {};
}

std::optional<std::string> DnsZone::datacenter_above_names(DnsLabels labels) const {
  // "_tcp" is the parent of the names of RFC 2782.
  constexpr std::string_view kKinds[] = {"service", "node", "addr", "connect", "query", "_tcp"};
  labels = labels.first(labels.size() - labels_.size());
  const bool has_kind = !labels.empty() && std::ranges::count(kKinds, labels[0]) > 0;
  return datacenter_in(labels.subspan(has_kind ? 1 : 0), options_.datacenter);
}

std::optional<wire::DnsName> DnsZone::name_of(std::string_view name, std::string_view kind,
                                              std::string_view datacenter) const {
  return wire::DnsName::parse(
      fmt::format("{}.{}.{}.{}", name, kind, datacenter.empty() ? options_.datacenter : datacenter, domain_));
}

uint32_t DnsZone::ttl_s(std::string_view service, std::optional<Duration> of_query) const {
  return dns_seconds(of_query.value_or(service_ttl(options_.dns, absl::AsciiStrToLower(std::string(service)))));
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
  return &(services_[std::move(topic)] = build(instances, {}, ttl_s(name)));
}

DnsService DnsZone::service_in_part(const registry::Catalog& part, std::string_view datacenter, uint32_t ttl_s) const {
  std::vector<registry::Instance> instances;
  instances.reserve(part.service_count());
  for (const registry::ServicePtr& one : part.services()) instances.push_back(part.instance(one));
  return build(instances, datacenter, ttl_s);
}

// Returns nothing if the address is neither an IP address nor a DNS name.
std::optional<DnsService::Host> DnsZone::host_of(const registry::Instance& instance, std::string_view datacenter,
                                                 uint32_t ttl_s) const {
  const std::string ip = wire::parse_ip(instance.address());
  std::optional<wire::DnsName> name;
  if (ip.empty()) {
    name = wire::DnsName::parse(instance.address());
    return name ? std::optional(DnsService::Host{.name = std::move(*name)}) : std::nullopt;
  }
  if (instance.service->address.empty()) name = name_of(instance.node->name, "node", datacenter);
  if (!name) name = name_of(absl::BytesToHexString(ip), "addr", datacenter);
  if (!name) return std::nullopt;
  return DnsService::Host{std::move(name.value()), ip, wire::DnsRecord::address(ttl_s, ip)};
}

DnsService DnsZone::build(std::span<const registry::Instance> instances, std::string_view datacenter,
                          uint32_t ttl_s) const {
  using registry::Status;
  DnsService out{.ttl_s = ttl_s};
  std::map<std::string, uint32_t> addresses, hosts, endpoints;
  for (const registry::Instance& instance : instances) {
    const Status status = instance.status();
    if (status > (options_.dns.only_passing ? Status::Passing : Status::Warning)) continue;
    const std::optional<DnsService::Host> host = host_of(instance, datacenter, ttl_s);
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
