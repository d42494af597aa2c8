#include "api/consul/federation/greeting.h"

#include <fmt/format.h>

#include "foundation/base/json.h"
#include "foundation/wire/json.h"

namespace witan::api::consul {

Result<> check_datacenter_name(std::string_view name) {
  const bool is_plain = name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") == std::string_view::npos;
  if (is_plain && !name.empty() && name.size() <= 63) return {};
  return fail(Code::Invalid, fmt::format("{} is no name of a datacenter: use 1 to 63 lower-case letters, digits, '-' "
                                         "and '_'",
                                         json_string(name.substr(0, 80))));
}

std::string encode(const Greeting& greeting) {
  wire::JsonWriter out;
  out.open('{').field("datacenter", greeting.datacenter).field("name", greeting.name).field("id", greeting.id);
  out.optional("primary", greeting.primary).optional("primary_is_set", greeting.primary_is_set);
  out.field("has_leader", greeting.has_leader).key("pool").open('[');
  for (const env::Address& address : greeting.pool) out.value(address.text());
  return out.close(']').close('}').take();
}

Result<Greeting> decode_greeting(std::string_view json) {
  const wire::JsonDocument document(json);
  const wire::Json in = document.root();
  Greeting greeting{in["datacenter"].text(), in["name"].text().substr(0, 256), in["id"].text().substr(0, 64),
                    in["has_leader"].flag()};
  greeting.primary = in["primary"].text().substr(0, 256);
  greeting.primary_is_set = in["primary_is_set"].flag();
  for (const std::string& text : in["pool"].texts()) {
    const env::Address address = TRY(env::parse_address(text));
    // A host with a slash would be a Unix socket of this machine.
    if (address.host.contains('/') || address.host.size() > 255 || greeting.pool.size() > kMaxLinkedServers) {
      return fail(Code::Invalid, "the pool of the greeting has a bad address, or too many");
    }
    greeting.pool.push_back(address);
  }
  TRY(document.check());
  TRY(check_datacenter_name(greeting.datacenter));
  return greeting;
}

}  // namespace witan::api::consul
