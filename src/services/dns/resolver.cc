#include "services/dns/resolver.h"

#include <algorithm>
#include <utility>

#include "foundation/base/check.h"

namespace witan::dns {
namespace {

using wire::DnsCode;
using wire::DnsName;
using wire::DnsRecord;
using wire::DnsType;
using wire::DnsWriter;

// The limits of Consul.
constexpr size_t kMaxTcpResponse = 65523;
constexpr size_t kMaxUdpPacket = 65467;
constexpr size_t kUdpHeader = 8;
constexpr size_t kMaxSrvRecords = 1024;
constexpr size_t kMaxClassicChain = 5;  // records of an answer with a CNAME, over UDP without EDNS
constexpr size_t kMaxAliasDepth = 3;
constexpr size_t kMaxNameServers = 3;

size_t max_response_size(const wire::DnsQuery& query, DnsTransport transport) {
  if (transport == DnsTransport::Tcp) return kMaxTcpResponse;
  return std::clamp<size_t>(query.udp_size.value_or(0), DnsWriter::kClassicSize + kUdpHeader, kMaxUdpPacket) -
         kUdpHeader;
}

// Formats one entry of a node's metadata as in RFC 1464.
std::string txt_attribute(std::string_view key, const std::string& value) {
  if (key.starts_with("rfc1035-")) return value;
  std::string text;
  for (size_t i = 0; i < key.size(); ++i) {
    const bool outer_space = key[i] == ' ' && (i < key.find_first_not_of(' ') || i > key.find_last_not_of(' '));
    if (key[i] == '`' || key[i] == '=' || outer_space) text += '`';
    text += key[i];
  }
  text += '=';
  for (const char c : value) text.append(c == '`' ? 2 : 1, c);
  return text;
}

}  // namespace

// Builds the response to one valid query. The methods find_*() return false if the name does not exist.
class DnsResolver::Lookup {
 public:
  Lookup(DnsResolver& resolver, DnsSource& source, const wire::DnsQuery& query, size_t max_bytes)
      : resolver_(resolver), options_(resolver.options_), source_(source), query_(query), writer_(query, max_bytes),
        max_answers_(max_bytes == DnsWriter::kClassicSize ? options_.udp_answer_limit : SIZE_MAX) {}

  std::string run(WallTime now) {
    const std::vector<std::string> labels = query_.name.labels();
    DnsZone* zone = resolver_.zone_of(labels);
    bool found = true;
    if (zone == nullptr) {
      if (labels.empty() || labels.back() != "arpa") return writer_.finish({DnsCode::Refused});
      zone = &resolver_.zones_.front();
      found = find_reverse(*zone, reversed_ip(labels));
    } else if (query_.type == DnsType::Axfr || query_.type == DnsType::Ixfr) {
      return writer_.finish({DnsCode::NotImp});
    } else if (query_.type == DnsType::Soa) {
      shortened_ = !writer_.add(Section::Answer, zone->name(), zone->soa(now));
      add_name_servers(*zone, Section::Authority);
    } else if (query_.type == DnsType::Ns) {
      add_name_servers(*zone, Section::Answer);
    } else {
      found = find(*zone, labels);
    }
    if (unknown_) return DnsWriter(query_, DnsWriter::kClassicSize).finish({DnsCode::ServFail});
    const bool empty = writer_.answers() == 0;
    if (empty && !shortened_) writer_.add(Section::Authority, zone->name(), zone->soa(now));
    // If no record fits, TC is always set, because the client would otherwise conclude that there is no record.
    return writer_.finish({.code = found ? DnsCode::NoError : DnsCode::NxDomain,
                           .authoritative = true,
                           .truncated = shortened_ && (options_.enable_truncate || empty)});
  }

 private:
  using Section = DnsWriter::Section;

  bool wants(DnsType type) const { return query_.type == type || query_.type == DnsType::Any; }
  bool wants_host() const { return wants(DnsType::A) || wants(DnsType::Aaaa) || wants(DnsType::Cname); }

  DnsPart part(const DnsNeed& need) {
    const DnsPart found = source_(need);
    if (found.catalog == nullptr && !found.is_empty) unknown_ = true;
    return found;
  }

  DnsService* service_of(DnsZone& zone, const DnsNeed& need) {
    const DnsPart found = part(need);
    if (found.catalog == nullptr) return nullptr;
    if (need.is_plain()) return zone.service(*found.catalog, need.name);
    CHECK(found.records != nullptr);
    const auto [slot, is_new] = found.records->try_emplace(zone.name().bytes);
    if (is_new) {
      const uint32_t ttl_s = zone.ttl_s(found.service.empty() ? need.name : found.service, found.ttl);
      slot->second = zone.service_in_part(*found.catalog, found.datacenter, ttl_s);
    }
    return &slot->second;
  }

  // A datacenter that cannot be looked up counts as unknown, because most such names are mistakes.
  bool exists(std::string_view datacenter) {
    return datacenter.empty() || source_({DnsSubject::Kind::Unknown, "", datacenter}).exists;
  }

  // One step of a Fisher-Yates shuffle, so that the work depends on the size of the answer and not of the service.
  uint32_t draw(std::vector<uint32_t>& indexes, size_t drawn) {
    std::swap(indexes[drawn], indexes[drawn + resolver_.rng_.below(indexes.size() - drawn)]);
    return indexes[drawn];
  }

  // Returns false if the answer is full. `address` is the address of the target of an SRV record.
  bool add(const DnsRecord& record, const DnsRecord* address = nullptr) {
    const bool added =
        writer_.answers() < max_answers_ && (address != nullptr ? writer_.add_with_address(record, *address)
                                                                : writer_.add(Section::Answer, owner_, record));
    if (!added) shortened_ = true;
    return added;
  }

  void add_address(uint32_t ttl_s, std::string_view ip) {
    if (wants(ip.size() == 4 ? DnsType::A : DnsType::Aaaa)) add(DnsRecord::address(ttl_s, ip));
  }

  // Adds a CNAME, and the records of its target if the target is in a zone.
  void add_alias(uint32_t ttl_s, const DnsName& target) {
    max_answers_ = std::max(max_answers_, kMaxClassicChain);  // Consul #10551
    if (!add(DnsRecord::link(DnsType::Cname, ttl_s, target)) || query_.type == DnsType::Cname) return;
    if (chain_.empty()) chain_.push_back(query_.name.labels());
    const std::vector<std::string> labels = target.labels();
    DnsZone* const zone = resolver_.zone_of(labels);
    if (zone == nullptr || chain_.size() > kMaxAliasDepth || std::ranges::count(chain_, labels) > 0) return;
    chain_.push_back(labels);
    owner_ = target;
    find(*zone, labels);
  }

  bool find(DnsZone& zone, std::span<const std::string> labels) {
    const DnsSubject subject = zone.subject_of(labels);
    if (subject.name.empty()) {
      const std::optional<std::string> datacenter = zone.datacenter_above_names(labels);
      return datacenter && exists(*datacenter);
    }
    if (subject.kind == DnsSubject::Kind::Node) return find_node(zone, subject);
    if (subject.kind != DnsSubject::Kind::Address) return find_service(zone, subject);
    if (!exists(subject.datacenter)) return false;
    add_address(zone.node_ttl_s(), subject.name);
    return true;
  }

  bool find_node(const DnsZone& zone, const DnsSubject& subject) {
    const registry::Catalog* const catalog = part({subject.kind, subject.name, subject.datacenter}).catalog;
    const registry::NodePtr node = catalog == nullptr ? nullptr : catalog->node(subject.name);
    if (!node || (subject.datacenter.empty() && !zone.reader().sees(*node))) return false;
    if (const std::string ip = wire::parse_ip(node->address); !ip.empty()) {
      add_address(zone.node_ttl_s(), ip);
    } else if (const auto alias = DnsName::parse(node->address); alias && wants_host()) {
      add_alias(zone.node_ttl_s(), *alias);
      return true;
    }
    for (const auto& [key, value] : node->meta) {
      if (!wants(DnsType::Txt) || !add(DnsRecord::txt(zone.node_ttl_s(), txt_attribute(key, value)))) break;
    }
    return true;
  }

  bool find_service(DnsZone& zone, const DnsSubject& subject) {
    if (subject.name == "_tcp" && subject.tag.empty())
      return exists(subject.datacenter);  // the parent of _web._tcp.service
    DnsService* const service = service_of(zone, {subject.kind, subject.name, subject.datacenter});
    if (service == nullptr) return false;
    const auto tagged = service->by_tag.find(subject.tag);
    if (tagged == service->by_tag.end()) return false;
    if (query_.type == DnsType::Srv) add_endpoints(*service, tagged->second.endpoints);
    if (wants_host()) add_hosts(*service, tagged->second);
    return true;
  }

  void add_hosts(const DnsService& service, DnsService::Selection& selection) {
    // A name with a CNAME must have no other records (RFC 1034 3.6.2).
    if (selection.any.empty()) return add_alias(service.ttl_s, service.hosts[draw(selection.aliases, 0)].name);
    if (query_.type == DnsType::Cname) return;
    std::vector<uint32_t>& indexes = wants(DnsType::Any) ? selection.any
                                     : wants(DnsType::A) ? selection.v4
                                                         : selection.v6;
    const size_t count = std::min(indexes.size(), options_.a_record_limit == 0 ? SIZE_MAX : options_.a_record_limit);
    for (size_t i = 0; i < count; ++i) {
      if (!add(service.addresses[draw(indexes, i)])) return;
    }
  }

  void add_endpoints(DnsService& service, std::vector<uint32_t>& indexes) {
    max_answers_ = std::min(max_answers_, kMaxSrvRecords);
    for (size_t i = 0; i < indexes.size(); ++i) {
      const DnsService::Endpoint& endpoint = service.endpoints[draw(indexes, i)];
      DnsService::Host& host = service.hosts[endpoint.host];
      const bool first = std::exchange(host.response, resolver_.responses_) != resolver_.responses_;
      if (!add(endpoint.srv, first && !host.ip.empty() ? &host.address : nullptr)) return;
    }
  }

  bool find_reverse(DnsZone& zone, const std::string& ip) {
    const registry::Catalog* const catalog = ip.empty() ? nullptr : part({DnsSubject::Kind::Address, ip, ""}).catalog;
    const std::optional<DnsName> name = catalog == nullptr ? std::nullopt : zone.name_at(*catalog, ip);
    if (name && wants(DnsType::Ptr)) add(DnsRecord::link(DnsType::Ptr, 0, *name));
    return name.has_value();
  }

  void add_name_servers(DnsZone& zone, Section section) {
    DnsService* const members = service_of(zone, {DnsSubject::Kind::Service, registry::kMemberService, ""});
    if (members == nullptr) return;
    std::vector<uint32_t> indexes;
    for (uint32_t i = 0; i < members->hosts.size(); ++i) indexes.push_back(i);
    for (size_t i = 0; i < std::min(indexes.size(), kMaxNameServers); ++i) {
      const DnsService::Host& host = members->hosts[draw(indexes, i)];
      if (!writer_.add(section, zone.name(), DnsRecord::link(DnsType::Ns, zone.node_ttl_s(), host.name))) return;
      if (!host.ip.empty()) writer_.add(Section::Additional, host.name, DnsRecord::address(zone.node_ttl_s(), host.ip));
    }
  }

  DnsResolver& resolver_;
  const discovery::DnsOptions& options_;
  DnsSource& source_;
  const wire::DnsQuery& query_;
  DnsWriter writer_;
  size_t max_answers_;
  bool shortened_ = false;
  bool unknown_ = false;                         // the source lacks a part
  DnsName owner_;                                // the target of the last CNAME; empty: the name of the question
  std::vector<std::vector<std::string>> chain_;  // the labels of the names in the chain of CNAMEs
};

DnsResolver::DnsResolver(const discovery::Options& options, Rng rng) : options_(options.dns), rng_(rng) {
  zones_.emplace_back(options, options_.domain);
  if (!options_.alt_domain.empty()) zones_.emplace_back(options, options_.alt_domain);
}

std::string DnsResolver::answer(std::string_view message, DnsTransport transport, const registry::Catalog* catalog,
                                WallTime now) {
  return answer_from(
      message, transport,
      [catalog](const DnsNeed& need) { return need.is_plain() ? DnsPart{catalog} : DnsPart{.is_empty = true}; }, now);
}

std::string DnsResolver::answer_from(std::string_view message, DnsTransport transport, DnsSource source, WallTime now) {
  const std::optional<wire::DnsQuery> query = wire::decode_dns_query(message);
  if (!query) return {};
  if (query->error != DnsCode::NoError) return DnsWriter(*query, DnsWriter::kClassicSize).finish({query->error});
  ++responses_;
  return Lookup(*this, source, *query, max_response_size(*query, transport)).run(now);
}

DnsZone* DnsResolver::zone_of(std::span<const std::string> labels) {
  DnsZone* best = nullptr;
  for (DnsZone& zone : zones_) {
    if (zone.contains(labels) && (best == nullptr || zone.name().bytes.size() > best->name().bytes.size()))
      best = &zone;
  }
  return best;
}

void DnsResolver::invalidate(const std::string& topic) {
  for (DnsZone& zone : zones_) zone.invalidate(topic);
}

void DnsResolver::forget_addresses() {
  for (DnsZone& zone : zones_) zone.forget_addresses();
}

void DnsResolver::set_reader(const discovery::Clearance& reader) {
  for (DnsZone& zone : zones_) zone.set_reader(reader);
}

void DnsResolver::clear() {
  for (DnsZone& zone : zones_) zone.clear();
}

}  // namespace witan::dns
