// TestAgent: a client agent and a cluster on virtual time. The members m.1 and m.2 are two ports of one registry.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "api/agent/agent.h"
#include "api/consul/link/internal_port.h"
#include "api/consul/link/protocol.h"
#include "core/node/testing/fake_client.h"
#include "foundation/base/check.h"
#include "foundation/env/testing/fake_socket.h"
#include "foundation/env/testing/memory_disk.h"
#include "foundation/env/testing/test_network.h"
#include "foundation/wire/dns.h"
#include "foundation/wire/http1_client.h"
#include "foundation/wire/json.h"

namespace witan::agent::testing {

struct Exchange {
  // The status is 0 until the answer is complete.
  wire::Http1Answer answer() const {
    wire::Http1AnswerDecoder decoder("GET", SIZE_MAX);
    return decoder.feed(wire->to_client.flatten()).value_or(false) ? decoder.take_answer() : wire::Http1Answer();
  }
  std::shared_ptr<env::testing::Wire> wire = std::make_shared<env::testing::Wire>();
};

struct TestAgent {
  TestAgent() {
    client.members_now.front().client_urls = {"http://m.1:1", "http://m.2:1"};
    member.emplace(loop, client, discovery::Options{.seed = 1}, api::consul::Server::Parts());
    port.set_registry({&loop, [this](auto connection) { member->accept(std::move(connection)); }});
    open_port("m.1");
    open_port("m.2");
    CHECK(start().has_value());
  }

  // ---- The processes
  void open_port(const std::string& host) {
    std::vector<env::AcceptTarget> owner;
    owner.push_back({&loop, [this](std::unique_ptr<env::Connection> connection) {
                       others.emplace_back(std::move(connection))->start(nobody);
                     }});
    ports[host] = network.listen({host, 1}, port.in_front_of(std::move(owner))).value();
  }
  void kill_port(const std::string& host) {
    ports.erase(host);
    network.cut_all();
  }
  void kill_members() {
    kill_port("m.1");
    kill_port("m.2");
    loop.run_for(seconds(4));
  }
  // Kills the agent if it runs.
  Result<> start() {
    agent.reset();
    agent = TRY(Agent::open(options, {loop, process.worker, disk, network, {}}));
    loop.run_for(seconds(1));
    return {};
  }

  // ---- Requests. `request` is the method and the target after /v1/: "GET kv/a".
  static Exchange send(api::FrontEnd& to, std::string_view request, std::string_view body = {},
                       std::string_view headers = {}) {
    const Exchange exchange;
    to.accept(std::make_unique<env::testing::FakeSocket>(exchange.wire, "127.0.0.1:9"));
    const size_t space = request.find(' ');
    exchange.wire->handler->on_bytes(fmt::format("{} /v1/{} HTTP/1.1\r\n{}Content-Length: {}\r\n\r\n{}",
                                                 request.substr(0, space), request.substr(space + 1), headers,
                                                 body.size(), body));
    return exchange;
  }
  wire::Http1Answer await(const Exchange& exchange) {
    loop.run_until([&] { return !exchange.wire->to_client.empty(); });
    return exchange.answer();
  }
  wire::Http1Answer call(std::string_view request, std::string_view body = {}, std::string_view headers = {}) {
    return await(send(*agent, request, body, headers));
  }
  wire::Http1Answer call_member(std::string_view request, std::string_view body = {}) {
    return await(send(*member, request, body));
  }

  // Returns the response code and the number of answers.
  std::pair<wire::DnsCode, size_t> resolve(std::string_view name, wire::DnsType type = wire::DnsType::A) {
    const std::string query = std::string("\0\7\0\0\0\1\0\0\0\0\0\0", 12) + wire::DnsName::parse(name).value().bytes +
                              std::string{'\0', static_cast<char>(type), '\0', '\1'};
    const auto link = std::make_shared<env::testing::Wire>();
    agent->accept_dns(std::make_unique<env::testing::FakeSocket>(link));
    link->handler->on_bytes(std::string{'\0', static_cast<char>(query.size())} + query);
    loop.run_until([&] { return !link->to_client.empty(); });
    const std::string response = link->to_client.flatten().substr(2);
    return {static_cast<wire::DnsCode>(response.at(3) & 0xf), static_cast<size_t>(response.at(7))};
  }

  // ---- The cluster's state
  const registry::Catalog& catalog() { return member->live_view().view().catalog(); }
  // "none" if the cluster lacks the check.
  std::string_view status(std::string_view id) {
    const registry::CheckPtr check = catalog().check("a1", id);
    return check ? status_name(check->status) : "none";
  }
  void expire_leases() {
    for (const auto& lease : client.store().leases(std::nullopt, SIZE_MAX)) {
      client.apply(store::LeaseRevoke{lease.id, lease.kind});
    }
  }

  struct Nobody final : env::ConnectionHandler {
    void on_bytes(std::string_view /*bytes*/) override {}
    void on_closed(std::string_view /*reason*/) override {}
  };

  env::testing::TestLoop loop;
  env::testing::TestProcess& process = loop.make<env::testing::TestProcess>(loop.scheduler);
  env::testing::TestNetwork network{loop, 1};
  env::testing::MemoryDisk disk;
  node::testing::FakeClient client{loop};
  api::consul::InternalPort port;
  Nobody nobody;
  std::vector<std::unique_ptr<env::Connection>> others;  // as the owner of the ports sees them
  std::optional<api::consul::Server> member;
  std::map<std::string, std::unique_ptr<env::Listener>> ports;
  AgentOptions options{
      .registry = {.name = "a1", .address = "10.0.0.9", .own_node = true, .client_agent = true, .seed = 2},
      .endpoints = {{"m.1", 1}},
      .data_dir = "/a"};
  std::unique_ptr<Agent> agent;
};

}  // namespace witan::agent::testing
