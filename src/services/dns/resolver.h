// DnsResolver: answers DNS messages from the catalog, with the names and limits of Consul. No I/O.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "foundation/base/rng.h"
#include "services/dns/zone.h"

namespace witan::dns {

enum class DnsTransport : uint8_t { Udp, Tcp };

// The part of a catalog that one step of a lookup reads.
struct DnsNeed {
  DnsSubject::Kind kind = DnsSubject::Kind::Service;
  std::string_view name;        // in lower case; for Address, the bytes of the IP address whose owners are needed
  std::string_view datacenter;  // empty: this one. The kind Unknown asks whether the datacenter exists

  // True if the catalog of this datacenter has the part as it is.
  bool is_plain() const {
    return datacenter.empty() && kind != DnsSubject::Kind::Mesh && kind != DnsSubject::Kind::Query;
  }
};

// The encoded records of a part, by the bytes of the zone's name. One resolver fills and uses them.
using DnsRecordsByZone = std::map<std::string, DnsService>;

// The default means that the part is not known.
struct DnsPart {
  // Contains the part. Unless the need is plain, the catalog has nothing else.
  const registry::Catalog* catalog = nullptr;
  bool exists = false;    // the datacenter
  bool is_empty = false;  // the part is known without a catalog
  // Unless the need is plain: the datacenter of the records. For a query also its service and its TTL.
  std::string_view datacenter;
  std::string_view service;
  std::optional<Duration> ttl;
  DnsRecordsByZone* records = nullptr;  // required with the catalog of a need that is not plain
};
using DnsSource = Function<DnsPart(const DnsNeed&)>;

class DnsResolver {
 public:
  // `options` must outlive the resolver, and check_dns_domains() must accept them.
  DnsResolver(const discovery::Options& options, Rng rng);

  // Returns the response; empty if the message must not be answered. Without a catalog, lookups get SERVFAIL.
  std::string answer(std::string_view message, DnsTransport transport, const registry::Catalog* catalog, WallTime now);

  // The same for a catalog in parts. The response is SERVFAIL if a part is not known.
  std::string answer_from(std::string_view message, DnsTransport transport, DnsSource source, WallTime now);
  // Must be called before `source` returns another catalog for an address than the last time.
  void forget_addresses();
  // Must be called for each topic of the view that has changed, before the next answer.
  void invalidate(const std::string& topic);
  // Must be called when another catalog replaces the catalog.
  void clear();
  // Limits all later answers to the nodes and services that `reader` may see.
  void set_reader(const discovery::Clearance& reader);

 private:
  class Lookup;

  // The zone with the longest domain that contains the name; null if there is none.
  DnsZone* zone_of(std::span<const std::string> labels);

  const discovery::DnsOptions& options_;
  Rng rng_;
  std::list<DnsZone> zones_;  // the main domain is first
  uint64_t responses_ = 0;
};

}  // namespace witan::dns
