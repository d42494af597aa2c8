// MemberClient: HTTP requests of a client agent or of a server to the registry of one member.
//
// Such a connection goes to the member's peer port or to its port for etcd clients, and begins with kInternalPreface.
// The member hands the rest to its registry (internal_port.h), which then also serves the routes with Route::internal.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/guard.h"
#include "foundation/env/memory_budget.h"
#include "foundation/env/network.h"
#include "foundation/env/operation.h"
#include "foundation/env/timer.h"
#include "foundation/http/exchange.h"
#include "foundation/wire/consul_refusal.h"

namespace witan::api::consul {

// No request of HTTP and no frame of members begins with these bytes.
inline constexpr std::string_view kInternalPreface = "\xffwitan-registry/1\r\n\r\n";
// The value of PeerInfo::alpn for a connection that began with the preface.
inline constexpr std::string_view kInternalProtocol = "witan-registry/1";
// The value instead, if the connection came through the peer port. Such a caller is trusted like a member.
inline constexpr std::string_view kPeerProtocol = "witan-registry/1 peer";
inline bool is_internal(const env::PeerInfo& peer) {
  return peer.alpn == kInternalProtocol || peer.alpn == kPeerProtocol;
}
// The subject of a request that a member relays: "=" and the percent-encoded subject. Only the peer port accepts it.
inline constexpr std::string_view kSubjectHeader = "x-witan-subject";
// Headers of a client agent: its name, percent-encoded, and its address.
inline constexpr std::string_view kNodeHeader = "x-witan-node";
inline constexpr std::string_view kAddressHeader = "x-witan-address";
// The agent token of a guest (link/guests.h), percent-encoded.
inline constexpr std::string_view kAgentTokenHeader = "x-witan-agent-token";
// The datacenters that have forwarded a request, separated by commas.
inline constexpr std::string_view kViaHeader = "x-witan-via";
using wire::kNotAppliedHeader;
inline constexpr std::string_view kAcceptGzip = "Accept-Encoding: gzip\r\n";

// Returns the bytes of a request. `headers` are lines, each with "\r\n".
std::string member_request(std::string_view method, std::string_view target, std::string_view headers = {},
                           std::string_view body = {});

// Returns the header with a token, or nothing for the empty token.
std::string token_header(std::string_view token);
// Returns the headers that make a node the caller.
std::string node_headers(std::string_view node, std::string_view address);
// Returns the headers of an answer that a server passes on to its client, as lines.
std::string passed_headers(const wire::Http1Answer& answer, std::initializer_list<std::string_view> omitted = {});

// The end of one attempt of a request, for callers that can try another member.
enum class Attempt : uint8_t {
  Final,       // another member would not do better
  NotApplied,  // the request may be sent again
  Unknown,     // only a repeatable request may be sent again
};
Attempt judge_attempt(const Result<wire::Http1Answer>& answer);

// The timeout of a request that a member may rightly keep for `wait`. A member adds up to a sixteenth to the wait of a
// blocking query, and waits less than ten seconds for a leader.
inline Duration answer_timeout(Duration wait) { return wait + wait / 16 + seconds(10); }

// A connection carries one request at a time, and is used again afterwards. If the address is a name of several
// members, the client stays with the member that answers first, until a request cannot be sent to that member.
class MemberClient {
 public:
  // Errors: Unavailable, if the request was not sent; Unknown, if it was sent and the connection ended or the time was
  // up; Exhausted, if the answers in progress need too much memory.
  using Done = Function<void(Result<wire::Http1Answer>)>;

  // `loop` and `network` must outlive the client, and the client must outlive its operations.
  MemberClient(env::Loop& loop, env::Network& network, env::Address address, env::MemoryBudget memory = {});
  ~MemberClient();

  // `request` is from member_request(), with another method than HEAD. `done` runs after this call has returned.
  [[nodiscard]] std::unique_ptr<env::Operation> call(const Blob& request, Duration timeout, Done done,
                                                     http::TimeoutScope scope = http::TimeoutScope::Exchange);
  const env::Address& address() const { return address_; }
  // The IP address and port of the member that answers. For a name, its host is empty before an answer.
  env::Address machine() const;

 private:
  struct Idle {
    std::unique_ptr<http::Connection> connection;
    Instant since;
  };
  class Call;

  // Returns a connection that can carry a request; null if there is none.
  std::unique_ptr<http::Connection> take_idle();
  // Changes target_, and closes the idle connections to the former target.
  void aim_at(env::Address target);
  // Makes the connection idle. Surplus connections are closed soon afterwards.
  void keep(std::unique_ptr<http::Connection> connection);
  // Closes the oldest idle connections above the limit, or waits until they are old enough.
  void trim_idle();
  // Closes the connection in the next turn. Accepts null.
  void discard(std::unique_ptr<http::Connection> connection);

  env::Loop& loop_;
  env::Network& network_;
  const env::Address address_;
  env::Address target_ = address_;  // also prefers a machine, to which all idle connections lead
  const env::MemoryBudget memory_;
  std::vector<Idle> idle_;                                    // the last one was used last
  std::vector<std::unique_ptr<http::Connection>> discarded_;  // destroyed in the next turn, outside of their callbacks
  env::Timer trim_timer_{loop_};
  Guard guard_;
};

}  // namespace witan::api::consul
