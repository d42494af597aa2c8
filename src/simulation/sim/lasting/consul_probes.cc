// The probes that use Consul's HTTP API, at the members or at an agent. After each failure they use the next server.
#include <memory>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "foundation/env/timer.h"
#include "foundation/wire/json.h"
#include "simulation/sim/consul_client.h"
#include "simulation/sim/lasting/probes.h"

namespace witan::sim::lasting {
namespace {

constexpr Duration kLongWait = seconds(600);
// With the patience of ConsulClient, a query with this wait ends within kOwnTimeout.
constexpr Duration kShortWait = seconds(5);

// Sends one request after the other on one connection.
class RequestLoop {
 public:
  // `wait`: see ConsulClient::request().
  RequestLoop(ProbeHost& host, Duration wait)
      : wait_(wait), servers_(host.addresses(Member::kConsulPort)), timer_(host.loop()),
        client_(host.context, host, unchecked_, [] {}) {}

  // Sends a request after `pause`. `done` gets the answer, whose status is 0 if none came.
  void send(Duration pause, std::string line, std::string body, Function<void(const ConsulAnswer&)> done) {
    timer_.start(pause, [this, line = std::move(line), body = std::move(body), done = std::move(done)]() mutable {
      client_.use(servers_[failures_ % servers_.size()]);
      auto ended = [this, done = std::move(done)]() mutable {
        const ConsulAnswer& answer = client_.answer();
        if (answer.status != 200 && answer.status != 404) ++failures_;
        done(answer);
      };
      client_.request("", line, body, std::move(ended), wait_);
    });
  }

 private:
  const Duration wait_;
  const std::vector<env::Address> servers_;
  size_t failures_ = 0;
  env::Timer timer_;
  verify::ConsulHistory unchecked_;
  ConsulClient client_;
};

enum class Server : uint8_t { Members, Agent };

class HttpWriter final : public Probe {
 public:
  HttpWriter(ProbeHost& host, Server server)
      : host_(host), server_(server), writes_(host, server == Server::Agent ? kLongWait : Duration::zero()),
        renewals_(host, server == Server::Agent ? kLongWait : Duration::zero()) {
    write();
    create_session();
  }

 private:
  void write() {
    writes_.send(kProbePause, "PUT /v1/kv/" + host_.settings.key, host_.next_value(),
                 [this](const ConsulAnswer& answer) {
                   if (answer.status == 200) host_.on_acknowledged();
                   write();
                 });
  }

  // By default a session ends with the node of its server. That is right for an agent, but not for a faulty member.
  void create_session() {
    wire::JsonWriter out;
    out.open('{').field("TTL", host_.settings.session);
    if (server_ == Server::Members) out.key("Checks").open('[').close(']');
    renewals_.send(kProbePause, "PUT /v1/session/create", out.close('}').take(), [this](const ConsulAnswer& answer) {
      if (answer.status != 200) return create_session();
      session_ = wire::JsonDocument(answer.body).root()["ID"].text();
      renew(kProbePause);
    });
  }
  void renew(Duration pause) {
    renewals_.send(pause, "PUT /v1/session/renew/" + session_, "", [this](const ConsulAnswer& answer) {
      if (answer.status == 404) return host_.on_session_lost();
      renew(answer.status == 200 ? host_.settings.session / 2 : kProbePause);
    });
  }

  ProbeHost& host_;
  const Server server_;
  RequestLoop writes_;
  RequestLoop renewals_;
  std::string session_;
};

class HttpFollower final : public Probe {
 public:
  HttpFollower(ProbeHost& host, Duration wait) : host_(host), wait_(wait), queries_(host, wait) { ask({}); }

 private:
  void ask(Duration pause) {
    const std::string line =
        fmt::format("GET /v1/kv/{}?raw&index={}&wait={}s", host_.settings.key, index_, wait_ / seconds(1));
    queries_.send(pause, line, "", [this](const ConsulAnswer& answer) {
      if (answer.status != 200) return ask(kProbePause);
      index_ = answer.index;
      host_.on_seen(answer.body);
      ask({});
    });
  }

  ProbeHost& host_;
  const Duration wait_;
  RequestLoop queries_;
  int64_t index_ = 0;
};

}  // namespace

std::unique_ptr<Probe> make_consul_probe(Role role, ProbeHost& host) {
  if (role == Role::Writer) return std::make_unique<HttpWriter>(host, Server::Members);
  return std::make_unique<HttpFollower>(host, host.settings.expects_silence ? kShortWait : kLongWait);
}

std::unique_ptr<Probe> make_agent_probe(Role role, ProbeHost& host) {
  if (role == Role::Writer) return std::make_unique<HttpWriter>(host, Server::Agent);
  return std::make_unique<HttpFollower>(host, kLongWait);
}

}  // namespace witan::sim::lasting
