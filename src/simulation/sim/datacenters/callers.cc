#include "simulation/sim/datacenters/callers.h"

#include <algorithm>
#include <utility>

#include "foundation/wire/consul_refusal.h"

namespace witan::sim::datacenters {
namespace {

constexpr Duration kPingTimeout = seconds(1);

model::Answer answer_of(const ConsulAnswer& answer) {
  if (answer.status == 200) return model::Answer::Granted;
  if (answer.status != 403 || answer.head.contains(wire::kUnconfirmedHeader)) return model::Answer::None;
  return answer.body.contains("ACL not found") ? model::Answer::UnknownToken : model::Answer::Denied;
}

}  // namespace

Caller::Caller(Deployment& deployment, Duration think)
    : ClientProcess(deployment.context(0), deployment.add_client(), Rng(deployment.rng.next())),
      deployment_(deployment), rng_(deployment.rng.next()), think_(think), timer_(loop_) {}

void Caller::start() {
  timer_.start(Duration(rng_.between(0, 2 * think_.count())), [this] {
    if (!busy() || !waits_) call_at_random();
    start();
  });
}

// ---- Reader

Reader::Reader(Deployment& deployment, const Site& site, MachineId server)
    : HttpCaller(deployment, deployment.plan.clients.think), datacenter_(site.datacenter),
      read_{.machine = server, .at_agent = server == site.agent->machine()} {
  client_.use({Network::host_of(server), Member::kConsulPort});
}

// Most reads need no leader, so that the readers stay busy during an outage.
void Reader::call_at_random() {
  if (busy()) client_.disconnect();
  constexpr std::array kUsualWays = {Way::Stale, Way::Stale, Way::Local};
  constexpr std::array kRareWays = {Way::Blocking, Way::Consistent, Way::Forwarded};
  const Way way = pick(rng_, rng_.chance(1, 5) ? kRareWays : kUsualWays);
  const size_t end = datacenter_ == Datacenter::Primary ? kFirstLocalToken : kTokens;
  const size_t token = kFirstReaderToken + rng_.below(end - kFirstReaderToken);
  read(token, pick(rng_, kRights), way);
}

void Reader::read(size_t token, const std::string& right, Way way) {
  const Datacenter other = datacenter_ == Datacenter::Primary ? Datacenter::Secondary : Datacenter::Primary;
  read_.forwarded = way == Way::Forwarded;
  read_.consistent = read_.forwarded || way == Way::Consistent;
  read_.datacenter = read_.forwarded ? other : datacenter_;
  read_.blocking = way == Way::Blocking;
  read_.token = secret_of(token);
  read_.right = right;
  read_.path = way == Way::Local && at_agent() ? "/v1/agent/service/" + right
                                               : fmt::format("/v1/kv/{}{}", right, rng_.below(kEntriesPerRight));
  read_.sent = scheduler_.now();
  std::string line = fmt::format("GET {}?{}", read_.path, read_.consistent ? "consistent" : "stale");
  if (way == Way::Blocking) line += fmt::format("&index={}&wait=500ms", index_);
  if (way == Way::Forwarded) line += "&dc=" + name_of(other);
  client_.request(read_.token, line, "", [this] { record(); });
}

void Reader::record() {
  const ConsulAnswer& answer = client_.answer();
  if (!read_.forwarded) index_ = std::max(index_, answer.index);
  read_.returned = scheduler_.now();
  read_.answer = answer_of(answer);
  deployment_.history.reads.push_back(read_);
  if (read_.answer == model::Answer::None) return;
  const bool granted = read_.answer == model::Answer::Granted;
  ++deployment_.counts[fmt::format("{}reads {} at {}", read_.forwarded ? "forwarded " : "",
                                   granted ? "granted" : "refused", at_agent() ? "agents" : "members")];
  // Only the answers of members name their backend.
  const bool is_kept = granted && answer.index != 0 && !answer.head.contains("X-Consul-Query-Backend");
  if (is_kept) ++deployment_.counts["kept answers of agents"];
}

// ---- Pinger

Pinger::Pinger(Deployment& deployment, const Site& from, const Site& to)
    : Caller(deployment, 2 * deployment.plan.clients.think),
      upstream_(upstream_address(from.source->machine(), to.datacenter)),
      ping_{.source = kServices[from.source_number()],
            .source_token = secret_of(from.source_number()),
            .proxy = to.destination->machine(),
            .proxy_token = secret_of(0),
            .datacenter = to.datacenter},
      timeout_(loop_) {}

void Pinger::call_at_random() {
  if (rng_.chance(1, 3)) connection_.reset();
  ping();
}

void Pinger::ping() {
  busy_ = true;
  ping_.sent = scheduler_.now();
  if (connection_) return send();
  network_->connect(loop_, upstream_, kPingTimeout, [this](Result<std::unique_ptr<env::Connection>> made) {
    if (!made) return finish(false);
    connection_ = std::move(*made);
    connection_->start(*this);
    send();
  });
}

void Pinger::send() {
  Chain byte;
  byte.append(std::string_view("?"));
  connection_->write(std::move(byte));
  timeout_.start(kPingTimeout, [this] { finish(false); });
}

void Pinger::finish(bool echoed) {
  if (!echoed) connection_.reset();
  if (!busy_) return;
  busy_ = false;
  timeout_.cancel();
  ping_.returned = scheduler_.now();
  ping_.echoed = echoed;
  deployment_.history.pings.push_back(ping_);
  ++deployment_.counts[echoed ? "pings echoed" : "pings without an echo"];
}

}  // namespace witan::sim::datacenters
