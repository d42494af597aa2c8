// DnsZone: the names of one DNS domain, and the records of the catalog in encoded form. Records are built at the first
// query after a change. Only existing services and addresses are cached, so the catalog bounds the memory.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "foundation/wire/dns.h"
#include "services/discovery/clearance.h"
#include "services/discovery/options.h"
#include "services/registry/catalog.h"

namespace witan::dns {

// The meaning of a name in a zone.
struct DnsSubject {
  enum class Kind : uint8_t { Unknown, Node, Service, Address, Mesh, Query };
  Kind kind = Kind::Unknown;
  std::string name;        // for Address: the bytes of the IP address
  std::string tag;         // empty: all instances
  std::string datacenter;  // empty: this one
};

// The records of the healthy instances of one service.
struct DnsService {
  struct Host {
    wire::DnsName name;       // the target of SRV records
    std::string ip;           // empty: the address of the instance is `name`
    wire::DnsRecord address;  // empty without `ip`
    uint64_t response = 0;    // the last response with `address` in its additional section
  };
  struct Endpoint {
    uint32_t host = 0;
    wire::DnsRecord srv;
  };
  // Indexes without duplicates, in any order.
  struct Selection {
    std::vector<uint32_t> v4, v6, any;  // of `addresses`
    std::vector<uint32_t> aliases;      // of `hosts` without an IP address
    std::vector<uint32_t> endpoints;
  };

  uint32_t ttl_s = 0;
  std::vector<wire::DnsRecord> addresses;
  std::vector<Host> hosts;
  std::vector<Endpoint> endpoints;
  std::map<std::string, Selection> by_tag;  // in lower case; the empty tag selects all instances
};

// The IP address in the labels of a name below "arpa"; empty if there is none.
std::string reversed_ip(std::span<const std::string> labels);

// Checks that the domains and the datacenter form DNS names. Error: Invalid.
Result<> check_dns_domains(const discovery::Options& options);

class DnsZone {
 public:
  // `options` must outlive the zone, and check_dns_domains() must accept them.
  DnsZone(const discovery::Options& options, std::string domain);

  const wire::DnsName& name() const { return name_; }
  bool contains(std::span<const std::string> labels) const;
  // Requires contains(labels).
  DnsSubject subject_of(std::span<const std::string> labels) const;
  // The names between the domain and the subjects, such as service.dc1.consul, exist without records (RFC 8020).
  // Returns the datacenter of such a name, which is empty for this one. Requires contains(labels).
  std::optional<std::string> datacenter_above_names(std::span<const std::string> labels) const;
  // Returns <name>.<kind>.<datacenter>.<domain>, or nothing if that is no DNS name.
  std::optional<wire::DnsName> name_of(std::string_view name, std::string_view kind,
                                       std::string_view datacenter = {}) const;
  // The TTL of a service, unless a query has one of its own.
  uint32_t ttl_s(std::string_view service, std::optional<Duration> of_query = {}) const;
  wire::DnsRecord soa(WallTime now);
  uint32_t node_ttl_s() const;

  // Null if the service has no instances. Valid until invalidate() or clear().
  DnsService* service(const registry::Catalog& catalog, std::string_view name);
  // The records of all instances in a part, which a member has selected for the reader.
  DnsService service_in_part(const registry::Catalog& part, std::string_view datacenter, uint32_t ttl_s) const;
  // The name of a node with this address, or else the name of a service.
  std::optional<wire::DnsName> name_at(const registry::Catalog& catalog, const std::string& ip);

  // Drops the records that depend on a topic of the view.
  void invalidate(const std::string& topic);
  void forget_addresses() { reverse_.reset(); }
  void clear();
  // Limits all later records to those that `reader` may see.
  void set_reader(const discovery::Clearance& reader);
  const discovery::Clearance& reader() const { return reader_; }

 private:
  using Owners = std::multiset<std::tuple<std::string, std::string_view, std::string>>;  // (IP address, kind, name)
  struct ReverseIndex {
    Owners owners;
    std::multimap<std::string, Owners::iterator> by_node;  // by the segment of the node
    std::set<std::string> changed;                         // segments of nodes whose entries are outdated
  };

  std::optional<DnsService::Host> host_of(const registry::Instance& instance, std::string_view datacenter,
                                          uint32_t ttl_s) const;
  DnsService build(std::span<const registry::Instance> instances, std::string_view datacenter, uint32_t ttl_s) const;
  void index_node(const registry::Catalog& catalog, std::string_view name);

  const discovery::Options& options_;
  discovery::Clearance reader_;
  std::string domain_;
  wire::DnsName name_;
  std::vector<std::string> labels_;
  wire::DnsRecord::Soa soa_;
  std::map<std::string, DnsService> services_;  // by the topic of their health
  std::optional<ReverseIndex> reverse_;         // built at the first reverse query
};

}  // namespace witan::dns
