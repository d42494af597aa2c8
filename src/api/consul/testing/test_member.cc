#include "api/consul/testing/test_member.h"

#include "foundation/wire/json.h"

namespace witan::api::consul::testing {
namespace {

// The rest of the answer after `marker`; "0" if the answer has no such marker.
std::string text_after(const env::testing::Wire& wire, std::string_view marker) {
  const std::string text = wire.to_client.flatten();
  return text.contains(marker) ? text.substr(text.find(marker) + marker.size()) : "0";
}

}  // namespace

unsigned Exchange::status() const { return std::stoi(text_after(*wire, "HTTP/1.1 ")); }
int64_t Exchange::index() const { return std::stoll(text_after(*wire, "X-Consul-Index: ")); }
std::string Exchange::body() const { return text_after(*wire, "\r\n\r\n"); }

Exchange TestMember::send(std::string_view request, std::string_view body) {
  const Exchange exchange{std::make_shared<env::testing::Wire>()};
  server.accept(std::make_unique<env::testing::FakeSocket>(exchange.wire, "127.0.0.1:9"));
  const size_t space = request.find(' ');
  exchange.wire->handler->on_bytes(fmt::format("{} /v1/{} HTTP/1.1\r\n{}Content-Length: {}\r\n\r\n{}",
                                               request.substr(0, space), request.substr(space + 1), headers,
                                               body.size(), body));
  return exchange;
}

Exchange TestMember::call(std::string_view request, std::string_view body) {
  Exchange exchange = send(request, body);
  loop.run();
  return exchange;
}

void TestMember::put(std::string_view key, std::string_view value) {
  client.apply(store::Put{.key = key, .value = value});
  loop.run();
}

void TestMember::erase(std::string_view key) {
  client.apply(store::DeleteRange{{.begin = key, .single = true}});
  loop.run();
}

void TestMember::expire_leases() {
  for (const auto& lease : client.store().leases(std::nullopt, SIZE_MAX)) {
    client.apply(store::LeaseRevoke{lease.id, lease.kind});
  }
  loop.run();
}

std::string TestMember::session(std::string_view json) {
  return wire::JsonDocument(call("PUT session/create", json).body()).root()["ID"].text();
}

}  // namespace witan::api::consul::testing
