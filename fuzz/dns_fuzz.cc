// Sends hostile DNS messages to the resolver. Checks that each response is well-formed, has the id of the query, fits
// into the buffer of the client, and is itself not answered.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>
#define HAVE_STDBOOL_H 1  // otherwise ldns defines `bool` as a macro
#include <ldns/ldns.h>

#include "foundation/base/check.h"
#include "foundation/wire/dns_relay.h"
#include "foundation/wire/testing/expand.h"
#include "services/dns/resolver.h"

namespace witan::dns {
namespace {

registry::Catalog make_catalog() {
  registry::Catalog catalog;
  const registry::Member members[] = {{.name = "n1", .id = "1", .address = {"::1", 2380}}};
  catalog.set_members(members);
  catalog.put({"/witan/nodes/n"}, fmt::format(R"({{"address": "10.0.0.1", "meta": {{"a=": "{:600}"}}}})", 1));
  catalog.put({"/witan/services/loop/n/loop"}, R"({"address": "loop.service.dc1.consul"})");
  for (int i = 0; i < 30; ++i) {
    catalog.put({fmt::format("/witan/services/web/n/{}", i)},
                fmt::format(R"({{"address": "{}{}", "tags": ["v1"]}})", i % 2 == 0 ? "10.0.1." : "fd00::", i));
  }
  return catalog;
}

void check_response(std::string_view message, DnsTransport transport) {
  static const registry::Catalog catalog = make_catalog();
  static const discovery::Options options;
  const std::string response = DnsResolver(options, Rng(1)).answer(message, transport, &catalog, {});
  const auto query = wire::decode_dns_query(message);
  CHECK(response.empty() == !query);
  if (!query) return;
  CHECK(response.starts_with(message.substr(0, 2)));
  CHECK(transport == DnsTransport::Tcp || response.size() <= std::max<size_t>(512, query->udp_size.value_or(0)));
  CHECK(!wire::decode_dns_query(response));
  // ldns_wire2pkt() is not used, because that function ignores bytes after the last record.
  const auto* const bytes = reinterpret_cast<const uint8_t*>(response.data());
  const int questions = LDNS_QDCOUNT(bytes);
  size_t offset = LDNS_HEADER_SIZE;
  for (int i = 0; i < questions + LDNS_ANCOUNT(bytes) + LDNS_NSCOUNT(bytes) + LDNS_ARCOUNT(bytes); ++i) {
    ldns_rr* record = nullptr;
    const ldns_pkt_section section = i < questions ? LDNS_SECTION_QUESTION : LDNS_SECTION_ANSWER;
    CHECK(ldns_wire2rr(&record, bytes, response.size(), &offset, section) == LDNS_STATUS_OK);
    ldns_rr_free(record);
  }
  CHECK(offset == response.size());
}

// The same bytes as the response of a recursor.
void check_relay(std::string_view message) {
  const std::string own = wire::encode_dns_query({{1, 'a', 0}}, wire::DnsType::A);
  if (const auto query = wire::decode_dns_query(own); query && responds_to(message, *query)) wire::dns_code_of(message);
  wire::open_alias_of(message);
  CHECK(wire::with_answers_of(own, message).size() <= wire::DnsWriter::kClassicSize);
}

}  // namespace
}  // namespace witan::dns

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using witan::dns::DnsTransport;
  const std::string message = witan::wire::testing::expand({reinterpret_cast<const char*>(data), size}, 64 << 10);
  // A buffer of the exact size, so that a read beyond it is detected.
  const std::vector<char> exact(message.begin(), message.end());
  for (const DnsTransport transport : {DnsTransport::Udp, DnsTransport::Tcp}) {
    witan::dns::check_response({exact.data(), exact.size()}, transport);
  }
  witan::dns::check_relay({exact.data(), exact.size()});
  return 0;
}
