#include "foundation/wire/dns.h"

#include <algorithm>
#include <memory>
#include <utility>

#include <absl/strings/ascii.h>
#define HAVE_STDBOOL_H 1  // otherwise ldns defines `bool` as a macro
#include <ldns/ldns.h>

namespace witan::wire {
namespace {

constexpr size_t kHeaderSize = LDNS_HEADER_SIZE;
constexpr size_t kFixedSize = 10;  // type, class, TTL and length of a record
constexpr size_t kTtlAndLength = 6;
constexpr size_t kSrvTarget = kFixedSize + 6;       // the offset of the target in an SRV record
constexpr size_t kMaxPointer = 0x3fff;              // RFC 1035 4.1.4
constexpr std::string_view kQuestion = "\xc0\x0c";  // a pointer to the name of the question
constexpr size_t kMaxQueryRecords = 4;              // besides the question; bounds the work for one query
constexpr uint16_t kOwnUdpSize = 4096;
constexpr uint16_t kSubnetOption = 8;

constexpr unsigned kResponseFlag = 0x8000;
constexpr unsigned kAuthoritativeFlag = 0x0400;
constexpr unsigned kTruncatedFlag = 0x0200;
constexpr unsigned kEchoedFlags = 0x7910;   // opcode, RD and CD
constexpr unsigned kDnssecOkFlag = 0x8000;  // in the TTL of OPT

using RecordPtr = std::unique_ptr<ldns_rr, decltype(&ldns_rr_free)>;

void put16(std::string& out, size_t value) {
  out.push_back(static_cast<char>(value >> 8));
  out.push_back(static_cast<char>(value));
}

void put32(std::string& out, uint32_t value) {
  put16(out, value >> 16);
  put16(out, value);
}

const uint8_t* octets(std::string_view bytes) { return reinterpret_cast<const uint8_t*>(bytes.data()); }

std::string_view bytes_of(const ldns_rdf* field) {
  if (field == nullptr) return {};
  return {reinterpret_cast<const char*>(ldns_rdf_data(field)), ldns_rdf_size(field)};
}

// Reads the name, type and class of a question or record. Returns null if they are malformed. ldns must not see the
// data of a record, because it allocates the size of all data for each field: a gigabyte for one query.
RecordPtr read_head(std::string_view message, size_t& offset) {
  ldns_rr* record = nullptr;
  const ldns_status status = ldns_wire2rr(&record, octets(message), message.size(), &offset, LDNS_SECTION_QUESTION);
  return {status == LDNS_STATUS_OK ? record : nullptr, &ldns_rr_free};
}

// RFC 7871 6: family, source prefix length, scope prefix length, address. `dig +subnet=0` may send family 0.
bool is_subnet(std::string_view data) {
  constexpr size_t kBitsOfFamily[] = {0, 32, 128};
  if (data.size() < 4) return false;
  const size_t family = ldns_read_uint16(data.data());
  const size_t bits = octets(data)[2];
  return family < std::size(kBitsOfFamily) && bits <= kBitsOfFamily[family] && data.size() == 4 + (bits + 7) / 8;
}

DnsCode read_options(std::string_view options, DnsQuery& query) {
  while (!options.empty()) {
    if (options.size() < 4) return DnsCode::FormErr;
    const size_t size = size_t{4} + ldns_read_uint16(options.data() + 2);
    if (size > options.size()) return DnsCode::FormErr;
    if (ldns_read_uint16(options.data()) == kSubnetOption) {
      if (!is_subnet(options.substr(4, size - 4))) return DnsCode::FormErr;
      query.subnet = options.substr(0, size);
      query.subnet[7] = 0;
    }
    options.remove_prefix(size);
  }
  return DnsCode::NoError;
}

// `bytes` is the whole record. Numbers are read from the bytes, because ldns returns them as enums with a smaller
// range.
DnsCode read_edns(std::string_view bytes, DnsQuery& query) {
  if (query.udp_size || bytes[0] != 0) return DnsCode::FormErr;  // RFC 6891 6.1.1, 6.1.2
  query.udp_size = ldns_read_uint16(&bytes[3]);
  query.dnssec_ok = (ldns_read_uint16(&bytes[7]) & kDnssecOkFlag) != 0;
  const char version = bytes[6];
  return version == 0 ? read_options(bytes.substr(1 + kFixedSize), query) : DnsCode::BadVers;
}

DnsCode read_sections(std::string_view message, DnsQuery& query) {
  const uint8_t* const header = octets(message);
  size_t offset = kHeaderSize;
  if (LDNS_QDCOUNT(header) != 1) return DnsCode::FormErr;
  const RecordPtr question = read_head(message, offset);
  if (!question) return DnsCode::FormErr;
  // The first name of a message cannot be compressed.
  const std::string_view name = bytes_of(ldns_rr_owner(question.get()));
  if (name != message.substr(kHeaderSize, offset - kHeaderSize - 4)) return DnsCode::FormErr;
  query.name.bytes = name;
  query.type = static_cast<DnsType>(ldns_read_uint16(&message[offset - 4]));
  query.dns_class = ldns_read_uint16(&message[offset - 2]);

  const size_t records = size_t{LDNS_ANCOUNT(header)} + LDNS_NSCOUNT(header) + LDNS_ARCOUNT(header);
  if (records > kMaxQueryRecords) return DnsCode::FormErr;
  for (size_t i = 0; i < records; ++i) {
    const size_t start = offset;
    const RecordPtr record = read_head(message, offset);
    if (!record || message.size() - offset < kTtlAndLength) return DnsCode::FormErr;
    offset += kTtlAndLength + ldns_read_uint16(&message[offset + 4]);
    if (offset > message.size()) return DnsCode::FormErr;
    if (ldns_rr_get_type(record.get()) != LDNS_RR_TYPE_OPT) continue;
    const DnsCode code = read_edns(message.substr(start, offset - start), query);
    if (code != DnsCode::NoError) return code;
  }
  const bool internet = query.dns_class == LDNS_RR_CLASS_IN || query.dns_class == LDNS_RR_CLASS_ANY;
  return internet ? DnsCode::NoError : DnsCode::Refused;
}

// Data above 65535 bytes gets a wrong length, but such a record fits into no message.
DnsRecord make_record(DnsType type, uint32_t ttl, std::string_view data) {
  DnsRecord record;
  record.bytes.reserve(kFixedSize + data.size());
  put16(record.bytes, std::to_underlying(type));
  put16(record.bytes, LDNS_RR_CLASS_IN);
  put32(record.bytes, ttl);
  put16(record.bytes, data.size());
  record.bytes += data;
  return record;
}

}  // namespace

// ldns is not used here, because its text format gives backslashes a meaning.
std::optional<DnsName> DnsName::parse(std::string_view text) {
  DnsName name;
  do {
    const std::string_view label = text.substr(0, text.find('.'));
    if (label.empty() || label.size() > LDNS_MAX_LABELLEN) return std::nullopt;
    name.bytes.push_back(static_cast<char>(label.size()));
    name.bytes += label;
    text.remove_prefix(std::min(text.size(), label.size() + 1));
  } while (!text.empty());
  name.bytes.push_back(0);
  if (name.bytes.size() > LDNS_MAX_DOMAINLEN) return std::nullopt;
  return name;
}

std::vector<std::string> DnsName::labels() const {
  std::vector<std::string> out;
  out.reserve(8);
  for (size_t at = 0; bytes[at] != 0; at += 1 + out.back().size()) {
    absl::AsciiStrToLower(&out.emplace_back(bytes, at + 1, octets(bytes)[at]));
  }
  return out;
}

std::string parse_ip(const std::string& text) {
  constexpr std::string_view kMappedV4("\0\0\0\0\0\0\0\0\0\0\xff\xff", 12);
  if (text.contains('\0')) return {};
  ldns_rdf* const field = ldns_rdf_new_frm_str(text.contains(':') ? LDNS_RDF_TYPE_AAAA : LDNS_RDF_TYPE_A, text.c_str());
  std::string ip(bytes_of(field));
  ldns_rdf_deep_free(field);
  if (ip.starts_with(kMappedV4)) ip.erase(0, kMappedV4.size());
  return ip;
}

std::optional<DnsQuery> decode_dns_query(std::string_view message) {
  if (message.size() < kHeaderSize || LDNS_QR_WIRE(octets(message)) != 0) return std::nullopt;
  DnsQuery query{.id = ldns_read_uint16(&message[0]), .flags = ldns_read_uint16(&message[2])};
  query.error = read_sections(message, query);
  if (LDNS_OPCODE_WIRE(octets(message)) != LDNS_PACKET_QUERY) query.error = DnsCode::NotImp;
  return query;
}

DnsRecord DnsRecord::address(uint32_t ttl, std::string_view ip) {
  return make_record(ip.size() == 4 ? DnsType::A : DnsType::Aaaa, ttl, ip);
}

DnsRecord DnsRecord::link(DnsType type, uint32_t ttl, const DnsName& target) {
  return make_record(type, ttl, target.bytes);
}

DnsRecord DnsRecord::srv(uint32_t ttl, Service service, const DnsName& target) {
  std::string data;
  for (const uint16_t number : {service.priority, service.weight, service.port}) put16(data, number);
  return make_record(DnsType::Srv, ttl, data + target.bytes);
}

DnsRecord DnsRecord::txt(uint32_t ttl, std::string_view text) {
  std::string data;
  do {
    const std::string_view piece = text.substr(0, 255);
    data.push_back(static_cast<char>(piece.size()));
    data += piece;
    text.remove_prefix(piece.size());
  } while (!text.empty());
  return make_record(DnsType::Txt, ttl, data);
}

DnsRecord DnsRecord::soa(const Soa& soa) {
  std::string data = soa.server.bytes + soa.mailbox.bytes;
  for (const uint32_t number : {soa.serial, soa.refresh_s, soa.retry_s, soa.expire_s, soa.minimum_s}) {
    put32(data, number);
  }
  return make_record(DnsType::Soa, soa.minimum_s, data);
}

DnsWriter::DnsWriter(const DnsQuery& query, size_t max_bytes) : query_(query) {
  std::string& message = sections_[0];
  message.reserve(std::min<size_t>(max_bytes, kOwnUdpSize));
  message.resize(kHeaderSize);
  if (!query.name.bytes.empty()) {
    message += query.name.bytes;
    put16(message, std::to_underlying(query.type));
    put16(message, query.dns_class);
  }
  room_ = max_bytes - message.size() - (query.udp_size ? 1 + kFixedSize + query.subnet.size() : 0);
}

void DnsWriter::append(Section section, std::string_view owner, const DnsRecord& record) {
  sections_[std::to_underlying(section)].append(owner).append(record.bytes);
  ++counts_[std::to_underlying(section)];
  room_ -= owner.size() + record.bytes.size();
}

bool DnsWriter::add(Section section, const DnsName& owner, const DnsRecord& record) {
  const std::string_view name = owner.bytes.empty() ? kQuestion : std::string_view(owner.bytes);
  if (name.size() + record.bytes.size() > room_) return false;
  append(section, name, record);
  return true;
}

bool DnsWriter::add_with_address(const DnsRecord& srv, const DnsRecord& address) {
  const size_t offset = sections_[0].size() + kQuestion.size() + kSrvTarget;
  std::string pointer;
  put16(pointer, 0xc000 | offset);
  const auto target =
      offset <= kMaxPointer ? std::string_view(pointer) : std::string_view(srv.bytes).substr(kSrvTarget);
  if (kQuestion.size() + srv.bytes.size() + target.size() + address.bytes.size() > room_) return false;
  append(Section::Answer, kQuestion, srv);
  append(Section::Additional, target, address);
  return true;
}

std::string DnsWriter::finish(Header header) {
  const unsigned code = std::to_underlying(header.code);
  std::string message = std::move(sections_[0]);
  message.append(sections_[1]).append(sections_[2]);
  if (query_.udp_size) {
    message.push_back(0);
    put16(message, std::to_underlying(DnsType::Opt));
    put16(message, kOwnUdpSize);
    put32(message, (code >> 4) << 24 | (query_.dnssec_ok ? kDnssecOkFlag : 0));
    put16(message, query_.subnet.size());
    message += query_.subnet;
    ++counts_[2];
  }
  std::string head;
  put16(head, query_.id);
  put16(head, kResponseFlag | (query_.flags & kEchoedFlags) | (header.authoritative ? kAuthoritativeFlag : 0) |
                  (header.truncated ? kTruncatedFlag : 0) | (code & 0xf));
  put16(head, query_.name.bytes.empty() ? 0 : 1);
  for (const uint16_t count : counts_) put16(head, count);
  head.copy(message.data(), kHeaderSize);
  return message;
}

Chain frame_dns_message(std::string_view message) {
  std::string length;
  put16(length, message.size());
  Chain bytes;
  bytes.append(length);
  bytes.append(message);
  return bytes;
}

std::optional<std::string_view> first_dns_message(std::string_view stream) {
  if (stream.size() < 2) return std::nullopt;
  const size_t size = ldns_read_uint16(stream.data());
  return stream.size() < 2 + size ? std::nullopt : std::optional(stream.substr(2, size));
}

}  // namespace witan::wire
