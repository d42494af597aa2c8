// Passes a text to each reader of the mesh, the federation, the proxy and the mirror. Checks that what a reader accepts
// is read again from its encoding.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "api/consul/federation/greeting.h"
#include "api/consul/federation/receipt.h"
#include "api/consul/prepared/definition.h"
#include "client/connection/server_version.h"
#include "foundation/base/check.h"
#include "recipes/mirror/checkpoint.h"
#include "recipes/mirror/flows.h"
#include "services/dns/part.h"
#include "services/mesh/config_entries.h"
#include "services/mesh/signer.h"
#include "services/proxy/plan.h"

namespace witan {
namespace {

template <class Decode>
void check_round_trip(std::string_view text, Decode decode) {
  const auto first = decode(text);
  if (!first) return;
  const std::string encoded = encode(*first);
  CHECK(encode(decode(encoded).value()) == encoded, "{}", encoded);
}

void fuzz_mesh(std::string_view text) {
  if (const auto identity = mesh::parse_identity(text)) CHECK(identity->uri() == text);
  if (const auto entry = mesh::parse_config_entry(text); entry && encode(*entry).size() <= mesh::kMaxEntryBytes) {
    const auto stored = mesh::decode_config_entry(mesh::entry_key(entry->kind, entry->name), encode(*entry));
    CHECK(config_entry_json(stored.value()) == config_entry_json(*entry));
  }
  if (const auto entry = mesh::decode_config_entry(mesh::entry_key(mesh::kServiceIntentions, "db"), text)) {
    CHECK(wire::JsonDocument(config_entry_json(*entry)).check().has_value());
  }
  if (const auto intention = mesh::read_intention(wire::JsonDocument(text).root())) {
    CHECK(mesh::read_intention(wire::JsonDocument(intention_json(*intention)).root())->text() == intention->text());
  }
  check_round_trip(text, mesh::decode_roots);
  check_round_trip(text, mesh::decode_signer);
  check_round_trip(text, mesh::decode_leaf);
  if (auto roots = mesh::decode_roots(text)) {
    roots->retire({int64_t{1} << 40});
    CHECK(roots->bridges_from(roots->active().certificate.fingerprint).size() <= text.size());
  }
}

void fuzz_proxy(std::string_view text) {
  if (const auto upstream = proxy::parse_upstream(text)) CHECK(!upstream->name.empty() && upstream->listen.port != 0);
  if (const auto plan = proxy::read_plan(text)) CHECK(!plan->service.empty());
  if (const auto id = proxy::find_sidecar(text, "web")) CHECK(id->size() < text.size());
  for (const bool is_query : {false, true}) {
    const auto targets = proxy::read_targets(text, {"db", is_query}, "dc1").value_or(std::vector<proxy::Target>());
    for (const proxy::Target& one : targets) CHECK(!one.address.host.contains('/'));
  }
}

void fuzz_links(std::string_view text) {
  check_round_trip(text, mirror::decode_checkpoint);
  check_round_trip(text, mirror::decode_flows);
  const std::string receipt = encode(api::consul::Receipt::decode(text));
  CHECK(encode(api::consul::Receipt::decode(receipt)) == receipt);
  for (const auto& version :
       {client::ServerVersion::from_status(text), client::ServerVersion{.text = std::string(text)}}) {
    CHECK(version.orders_progress() || !version.keeps_compacted_deletions());
  }
  check_round_trip(text, api::consul::decode_greeting);
  check_round_trip(text, api::consul::parse_query);
  if (const auto part = dns::Part::parse(text)) CHECK(part->catalog.service_count() <= text.size());
}

}  // namespace
}  // namespace witan

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  witan::fuzz_mesh(text);
  witan::fuzz_proxy(text);
  witan::fuzz_links(text);
  return 0;
}
