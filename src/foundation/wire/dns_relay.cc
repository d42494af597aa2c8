#include "foundation/wire/dns_relay.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <absl/strings/match.h>
#include <cstdlib>

#include "foundation/base/check.h"

#define HAVE_STDBOOL_H 1  // otherwise ldns defines `bool` as a macro
#include <ldns/ldns.h>

namespace witan::wire {
namespace {

using Packet = std::unique_ptr<ldns_pkt, decltype(&ldns_pkt_free)>;

const uint8_t* header_of(std::string_view message) {
  CHECK(message.size() >= LDNS_HEADER_SIZE);
  return reinterpret_cast<const uint8_t*>(message.data());
}

// Null for a malformed or large message. The memory of ldns grows with the square of the size.
Packet parse_packet(std::string_view message) {
  ldns_pkt* packet = nullptr;
  if (message.size() >= LDNS_HEADER_SIZE && message.size() <= DnsWriter::kClassicSize)
    ldns_wire2pkt(&packet, header_of(message), message.size());
  return {packet, &ldns_pkt_free};
}

std::string encode_packet(const ldns_pkt* packet) {
  uint8_t* bytes = nullptr;
  size_t size = 0;
  ldns_pkt2wire(&bytes, packet, &size);
  const std::unique_ptr<uint8_t, decltype(&std::free)> owner(bytes, &std::free);
  return {bytes, bytes + size};
}

}  // namespace

DnsCode dns_code_of(std::string_view response) { return static_cast<DnsCode>(LDNS_RCODE_WIRE(header_of(response))); }

std::string with_dns_id(std::string message, uint16_t id) {
  CHECK(message.size() >= LDNS_HEADER_SIZE);
  ldns_write_uint16(message.data(), id);
  return message;
}

std::string with_recursion_available(std::string response) {
  response[3] = static_cast<char>(header_of(response)[3] | LDNS_RA_MASK);
  return response;
}

bool responds_to(std::string_view response, const DnsQuery& query) {
  const std::string& name = query.name.bytes;
  if (response.size() < LDNS_HEADER_SIZE + name.size() + 4) return false;
  const uint8_t* const header = header_of(response);
  return LDNS_QR_WIRE(header) != 0 && LDNS_ID_WIRE(header) == query.id && LDNS_QDCOUNT(header) == 1 &&
         absl::EqualsIgnoreCase({&response[LDNS_HEADER_SIZE], name.size()}, name) &&
         ldns_read_uint16(&response[LDNS_HEADER_SIZE + name.size()]) == static_cast<uint16_t>(query.type);
}

std::string encode_dns_query(const DnsName& name, DnsType type) {
  ldns_rdf* const owner = ldns_rdf_new_frm_data(LDNS_RDF_TYPE_DNAME, name.bytes.size(), name.bytes.data());
  const Packet query(ldns_pkt_query_new(owner, static_cast<ldns_rr_type>(type), LDNS_RR_CLASS_IN, LDNS_RD),
                     &ldns_pkt_free);
  return encode_packet(query.get());
}

std::optional<DnsName> open_alias_of(std::string_view response) {
  const Packet packet = parse_packet(response);
  const size_t answers = packet ? ldns_rr_list_rr_count(ldns_pkt_answer(packet.get())) : 0;
  if (answers == 0) return std::nullopt;
  const ldns_rr* const last = ldns_rr_list_rr(ldns_pkt_answer(packet.get()), answers - 1);
  const ldns_rdf* const target = ldns_rr_rdf(last, 0);
  if (ldns_rr_get_type(last) != LDNS_RR_TYPE_CNAME || target == nullptr) return std::nullopt;
  return DnsName{{ldns_rdf_data(target), ldns_rdf_data(target) + ldns_rdf_size(target)}};
}

std::string with_answers_of(std::string response, std::string_view of_target) {
  const Packet packet = parse_packet(response);
  const Packet other = parse_packet(of_target);
  if (!packet || !other) return response;
  const ldns_rr_list* const answers = ldns_pkt_answer(other.get());
  for (size_t i = 0; i < ldns_rr_list_rr_count(answers); ++i) {
    ldns_pkt_push_rr(packet.get(), LDNS_SECTION_ANSWER, ldns_rr_clone(ldns_rr_list_rr(answers, i)));
    std::string longer = encode_packet(packet.get());
    if (longer.empty() || longer.size() > DnsWriter::kClassicSize) break;
    response = std::move(longer);
  }
  return response;
}

}  // namespace witan::wire
