// DNS messages for a server (RFC 1035, EDNS of RFC 6891). ldns parses all input. Responses are assembled from records
// that were encoded in advance, because ldns allocates memory for every field of a packet.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/chain.h"

namespace witan::wire {

enum class DnsType : uint16_t {
  A = 1,
  Ns = 2,
  Cname = 5,
  Soa = 6,
  Ptr = 12,
  Txt = 16,
  Aaaa = 28,
  Srv = 33,
  Opt = 41,
  Ixfr = 251,
  Axfr = 252,
  Any = 255,
};
enum class DnsCode : uint8_t { NoError, FormErr, ServFail, NxDomain, NotImp, Refused, BadVers = 16 };

// A domain name in wire format, without compression.
struct DnsName {
  std::string bytes;

  // Parses "a.b" or "a.b.". Returns nothing for an empty label, or if a label or the name is too long.
  static std::optional<DnsName> parse(std::string_view text);
  // From left to right, in lower case.
  std::vector<std::string> labels() const;
};

// Returns the 4 or 16 bytes of an IP address; empty if `text` is no IP address.
std::string parse_ip(const std::string& text);

struct DnsQuery {
  DnsCode error = DnsCode::NoError;  // any other code must be answered without a lookup
  uint16_t id = 0;
  uint16_t flags = 0;
  DnsName name;  // empty if the question is unreadable
  DnsType type{};
  uint16_t dns_class = 0;
  std::optional<uint16_t> udp_size;  // set if the query uses EDNS
  bool dnssec_ok = false;
  std::string subnet;  // the whole option Client Subnet (RFC 7871) with scope 0; empty: none
};

// Returns nothing for a message that must not be answered: a response, or less than a header.
std::optional<DnsQuery> decode_dns_query(std::string_view message);

// Over TCP, each message follows its length in two bytes. first_dns_message() returns nothing for an incomplete one.
Chain frame_dns_message(std::string_view message);
std::optional<std::string_view> first_dns_message(std::string_view stream);

// An encoded record without its owner. TTLs are in seconds.
struct DnsRecord {
  struct Service {
    uint16_t priority = 0;
    uint16_t weight = 0;
    uint16_t port = 0;
  };
  struct Soa {
    DnsName server;
    DnsName mailbox;
    uint32_t serial = 0;
    uint32_t refresh_s = 0;
    uint32_t retry_s = 0;
    uint32_t expire_s = 0;
    uint32_t minimum_s = 0;  // also the TTL of the record
  };

  static DnsRecord address(uint32_t ttl, std::string_view ip);               // A or AAAA, for a result of parse_ip()
  static DnsRecord link(DnsType type, uint32_t ttl, const DnsName& target);  // CNAME, NS or PTR
  static DnsRecord srv(uint32_t ttl, Service service, const DnsName& target);
  static DnsRecord txt(uint32_t ttl, std::string_view text);
  static DnsRecord soa(const Soa& soa);

  std::string bytes;
};

// Assembles one response. A method returns false and adds nothing if the response would exceed its limit.
class DnsWriter {
 public:
  enum class Section : uint8_t { Answer, Authority, Additional };
  struct Header {
    DnsCode code = DnsCode::NoError;
    bool authoritative = false;
    bool truncated = false;
  };
  static constexpr size_t kClassicSize = 512;

  // `query` must outlive the writer. `max_bytes` includes the OPT record, and is from kClassicSize to 65535.
  DnsWriter(const DnsQuery& query, size_t max_bytes);

  // An empty owner stands for the name of the question.
  bool add(Section section, const DnsName& owner, const DnsRecord& record);
  // Adds an SRV answer for the question, together with an additional record for the target.
  bool add_with_address(const DnsRecord& srv, const DnsRecord& address);
  size_t answers() const { return counts_[0]; }
  // Returns the message. Must be the last call.
  std::string finish(Header header);

 private:
  void append(Section section, std::string_view owner, const DnsRecord& record);

  const DnsQuery& query_;
  std::array<std::string, 3> sections_;  // the first section starts with the header and the question
  std::array<uint16_t, 3> counts_{};
  size_t room_;  // in bytes
};

}  // namespace witan::wire
