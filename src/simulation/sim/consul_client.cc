#include "simulation/sim/consul_client.h"

#include <charconv>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "api/consul/member_client.h"
#include "foundation/base/check.h"
#include "foundation/wire/json.h"
#include "simulation/sim/workload.h"

namespace witan::sim {
namespace {

constexpr Duration kHttpPatience = seconds(3);  // in addition to the wait of a blocking query

// Returns 0 if `head` lacks the label.
int64_t number_after(std::string_view head, std::string_view label) {
  int64_t number = 0;
  const size_t at = head.find(label);
  if (at != std::string_view::npos) std::from_chars(head.data() + at + label.size(), head.data() + head.size(), number);
  return number;
}

std::string consul_key(const std::string& name) { return std::string(kConsulRoot) + name; }

verify::ConsulQuery query_of(const ConsulRead& read) {
  verify::ConsulQuery query{.stale = read.stale, .index = read.index};
  const auto add_prefix = [&](const std::string& key) { query.ranges.emplace_back(key, verify::end_of_prefix(key)); };
  switch (read.kind) {
    case ConsulRead::Kind::Key:
      query.target = "/v1/kv/" + read.name + "?";
      query.ranges.emplace_back(consul_key(read.name), "");
      break;
    case ConsulRead::Kind::Prefix:
      query.target = "/v1/kv/" + read.name + "?recurse&";
      add_prefix(consul_key(read.name));
      break;
    case ConsulRead::Kind::Health:
      query.target = "/v1/health/service/" + read.name + "?";
      add_prefix("/witan/services/" + read.name + "/");
      add_prefix("/witan/checks/" + read.name + "-");  // the names of the nodes begin with the service
      break;
  }
  query.target +=
      fmt::format("index={}&wait={}{}", read.index, wire::duration_text(read.wait), read.stale ? "&stale" : "");
  return query;
}

// Returns the keys of the tree that a list of KV entries or of instances shows, with their ModifyIndex.
std::map<std::string, int64_t> modify_indexes(std::string_view body) {
  std::map<std::string, int64_t> out;
  const auto add = [&](const std::string& key, wire::Json row) { out[key] = row["ModifyIndex"].number<uint32_t>(); };
  const wire::JsonDocument document(body);
  for (const wire::Json row : document.root().items()) {
    const wire::Json service = row["Service"];
    if (!service) {
      add(consul_key(row["Key"].text()), row);
      continue;
    }
    const std::string node = row["Node"]["Node"].text();
    add(fmt::format("/witan/services/{}/{}/{}", service["Service"].text(), node, service["ID"].text()), service);
    for (const wire::Json check : row["Checks"].items()) {
      add(fmt::format("/witan/checks/{}/{}", node, check["CheckID"].text()), check);
    }
  }
  CHECK(document.check().has_value(), "a member sent unreadable JSON: {}", body);
  return out;
}

}  // namespace

ConsulClient::ConsulClient(Context context, ClientProcess& process, verify::ConsulHistory& history, Task done)
    : scheduler_(context.scheduler), loop_(process.loop()), history_(history), done_(std::move(done)),
      network_(context.network.at(process.machine())), timeout_(loop_) {}

// ---- HTTP ---------------------------------------------------------------------------------------

void ConsulClient::use(const env::Address& address) {
  if (address.host != address_.host) disconnect();
  address_ = address;
}

void ConsulClient::disconnect() {
  ++generation_;
  connection_.reset();
  if (busy()) finish({});
}

void ConsulClient::request(const std::string& token, std::string_view line, std::string_view body, Task ended,
                           Duration wait) {
  token_ = token;
  send(line, body, std::move(ended), wait);
}

void ConsulClient::send(std::string_view line, std::string_view body, Task record, Duration wait) {
  CHECK(!busy(), "a request is in progress");
  record_ = std::move(record);
  request_ = fmt::format("{} HTTP/1.1\r\nHost: witan\r\n{}Content-Length: {}\r\n\r\n{}", line,
                         api::consul::token_header(token_), body.size(), body);
  timeout_.start(wait + kHttpPatience, [this] { disconnect(); });
  if (connection_) return transmit();
  network_->connect(loop_, address_, seconds(1),
                    [this, generation = generation_](Result<std::unique_ptr<env::Connection>> made) {
                      if (generation != generation_) return;
                      if (!made) return disconnect();
                      connection_ = std::move(*made);
                      connection_->start(*this);
                      transmit();
                    });
}

void ConsulClient::transmit() {
  Chain chain;
  chain.append(std::string_view(request_));
  connection_->write(std::move(chain));
}

void ConsulClient::on_bytes(std::string_view bytes) {
  CHECK(busy(), "a member answered without a request: {}", bytes);
  input_ += bytes;
  const size_t end = input_.find("\r\n\r\n");
  if (end == std::string::npos) return;
  const std::string_view head = std::string_view(input_).substr(0, end);
  if (std::cmp_less(input_.size() - end - 4, number_after(head, "Content-Length: "))) return;
  const int64_t status = number_after(head, "HTTP/1.1 ");
  CHECK(status == 200 || status == 404 || status >= 429 || !token_.empty(), "a member rejected {} with {}", request_,
        input_);
  finish({status, number_after(head, "X-Consul-Index: "), input_.substr(end + 4), std::string(head)});
}

void ConsulClient::finish(ConsulAnswer received) {
  timeout_.cancel();
  input_.clear();
  token_.clear();
  answer_ = std::move(received);
  std::exchange(record_, nullptr)();
  done_();
}

// ---- KV entries and services --------------------------------------------------------------------

void ConsulClient::read(const ConsulRead& wanted) {
  verify::ConsulQuery query = query_of(wanted);
  query.sent = now();
  auto record = [this, query]() mutable {
    if (answer_.status != 200 && answer_.status != 404) return;
    query.target += " on " + address_.host;
    query.returned = now();
    query.answer_index = answer_.index;
    if (answer_.status == 200) query.modified = modify_indexes(answer_.body);
    history_.queries.push_back(std::move(query));
  };
  send("GET " + query.target, "", std::move(record), wanted.wait);
}

void ConsulClient::write(const std::string& key, verify::ConsulWrite::Kind kind) {
  using Kind = verify::ConsulWrite::Kind;
  history_.writes.push_back({kind, consul_key(key), fmt::format("write {}", history_.writes.size())});
  verify::ConsulWrite& recorded = history_.writes.back();
  std::string line = "PUT /v1/kv/" + key;
  if (kind != Kind::Put) {
    recorded.session = session_key();
    line += (kind == Kind::Acquire ? "?acquire=" : "?release=") + session_;
  }
  send(line, recorded.value, [this, &recorded] {
    recorded.returned = now();
    if (answer_.status != 200) return;
    recorded.outcome = answer_.body.starts_with("true") ? verify::CallOutcome::Ok : verify::CallOutcome::Failed;
  });
}

void ConsulClient::erase(const std::string& key) {
  send("DELETE /v1/kv/" + key, "", [] {});
}

void ConsulClient::register_instance(const std::string& service, uint64_t instance, bool passing) {
  wire::JsonWriter out;
  out.open('{').field("Node", fmt::format("{}-{}", service, instance)).field("Address", "192.0.2.1");
  out.key("Service").open('{').field("ID", service).field("Service", service).close('}');
  out.key("Check").open('{').field("Name", "alive").field("ServiceID", service);
  out.field("Status", std::string_view(passing ? "passing" : "critical")).close('}');
  send("PUT /v1/catalog/register", out.close('}').take(), [] {});
}

void ConsulClient::deregister_instance(const std::string& service, uint64_t instance) {
  wire::JsonWriter out;
  out.open('{').field("Node", fmt::format("{}-{}", service, instance)).field("ServiceID", service);
  send("PUT /v1/catalog/deregister", out.close('}').take(), [] {});
}

// ---- Sessions -----------------------------------------------------------------------------------

void ConsulClient::create_session(Duration ttl, Duration lock_delay, bool deletes) {
  session_.clear();
  wire::JsonWriter out;
  out.open('{').field("TTL", ttl).field("LockDelay", lock_delay);
  out.field("Behavior", std::string_view(deletes ? "delete" : "release"));
  send("PUT /v1/session/create", out.close('}').take(), [this, ttl, lock_delay, sent = now()] {
    if (answer_.status != 200) return;
    session_ = wire::JsonDocument(answer_.body).root()["ID"].text();
    history_.sessions[session_key()] = {lock_delay, now(), {.ttl = 2 * ttl, .grant_sent = sent}};
  });
}

void ConsulClient::renew_session() {
  send("PUT /v1/session/renew/" + session_, "", [this, sent = now()] {
    verify::LeaseHistory& lease = history_.sessions.at(session_key()).lease;
    const bool ended = answer_.status == 404;
    lease.renewals.push_back({sent, now(), ended || answer_.status == 200, ended ? Duration{0} : lease.ttl});
    if (ended) session_.clear();
  });
}

void ConsulClient::destroy_session() {
  verify::LeaseHistory& lease = history_.sessions.at(session_key()).lease;
  lease.revoke_sent = now();
  send("PUT /v1/session/destroy/" + std::exchange(session_, ""), "", [this, &lease] {
    if (answer_.status == 200) lease.revoke_acknowledged = now();
  });
}

}  // namespace witan::sim
