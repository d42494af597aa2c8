// Forwarder: passes the requests of Consul's API that need the cluster to a member, and its answers back.
//
// A stale or cached read gets its last known answer if no member answers. The last answers of KV entries, sessions,
// events and prepared queries are kept only for such reads, because they reach the disk; those of the catalog are kept
// for all reads.
//
// Each caller has a request of its own at the member, which judges its token. If one change answers several of these
// requests with the same large body, the member sends the body once, and references to it (shared_bodies.h).
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "api/agent/access.h"
#include "api/agent/guarded_lists.h"
#include "api/agent/last_answers.h"
#include "api/agent/link.h"
#include "api/agent/shared_bodies.h"
#include "api/consul/router.h"

namespace witan::agent {

class Forwarder {
 public:
  // All references must outlive the forwarder.
  struct Parts {
    Link& link;
    LastAnswers& answers;
    Access& access;
    GuardedLists& guarded;
  };
  Forwarder(env::Loop& loop, const Parts& parts, const discovery::Options& options);
  ~Forwarder();

  // See api::consul::Upstream.
  void forward(api::HttpServer& server, api::HttpKey key, const wire::Http1Request& http,
               const api::consul::Routed& routed);
  void end_wait(api::HttpKey key);
  void end_all_waits();
  void cancel(api::HttpKey key);

  uint64_t last_answers_given() const { return last_answers_given_; }

 private:
  struct Exchange;

  // Null if the request has ended. Each of the other functions may end and destroy its exchange.
  Exchange* find(api::HttpKey key);
  // If the request is for a guarded list: returns `target` with the parameters of the guard, and ends the wait when the
  // guard's time ends. Otherwise returns `target`.
  std::string ask_for_guard(Exchange& exchange, const api::consul::Request& request, std::string target);
  // Replaces the list and the index of a member's answer. Returns the further header for the client.
  std::string apply_guard(const Exchange& exchange, wire::Http1Answer& answer, Blob& body);
  // Sends the request, or sends it again with the rest of its wait.
  void start(Exchange& exchange);
  void send(Exchange& exchange);
  // Gives a stale read its last answer: at once if the link is down, or else when the member is late.
  void await_last_answer(Exchange& exchange);
  // Expands a compressed answer or resolves a reference, before on_answer().
  void on_received(Exchange& exchange, Result<wire::Http1Answer> answer);
  // Holds a reference that has overtaken its body. Repeats the request if the body does not follow.
  void await_body(Exchange& exchange, wire::Http1Answer reference);
  // Answers the exchanges that hold a reference to this body.
  void resolve_references(const std::string& digest, const api::consul::EncodedPtr& body);
  void on_answer(Exchange& exchange, Result<wire::Http1Answer> answer);
  // Drops the last answer after a final refusal, and has the rights of the token fetched again.
  void on_refusal(const Exchange& exchange, std::string_view reason);
  // Stores the answer as the last one of its request.
  void keep(const Exchange& exchange, const wire::Http1Answer& answer, const Blob& body);
  // The last answer, if the request is stale, the answer is young enough, and the token still has the rights.
  const LastAnswer* usable_answer(const Exchange& exchange);
  void give_last_answer(Exchange& exchange, const LastAnswer& answer);
  // Answers the client, and destroys the exchange.
  void finish(Exchange& exchange, unsigned status, std::string headers, Blob body);

  env::Loop& loop_;
  Link& link_;
  LastAnswers& answers_;
  Access& access_;
  GuardedLists& guarded_;
  const discovery::Options& options_;
  SharedBodies bodies_;
  std::set<uint32_t> awaiting_body_;  // connections; resolve_references() drops those that no longer hold a reference
  std::map<uint32_t, std::unique_ptr<Exchange>> exchanges_;  // by connection
  uint64_t last_answers_given_ = 0;
};

}  // namespace witan::agent
