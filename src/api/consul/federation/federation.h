// Federation: the servers of other datacenters as this member knows them, and the requests to them.
//
// The member greets each server once a second. The answer gives the health and the round trip of the server, and in the
// pool of `retry_join_wan` the addresses of further servers. Nothing is stored: after a restart, the seeds and the
// greetings of the other servers bring the knowledge back.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "api/consul/context.h"
#include "api/consul/federation/greeting.h"
#include "api/consul/federation/links.h"
#include "api/consul/member_client.h"
#include "foundation/env/timer.h"

namespace witan::api::consul {

class Federation {
 public:
  struct Contact {
    std::string name;  // empty: the server has never answered
    std::string id;
    env::Address address;
    std::string problem;  // empty: the last greeting was answered
    bool has_leader = false;
    Duration round_trip{};  // smoothed
    bool has_other_primary = false;
  };
  struct Datacenter {
    std::string name;
    std::optional<Duration> round_trip;  // to the nearest server; none: no server answers
    std::vector<Contact> servers;        // empty for this datacenter
  };
  using Datacenters = std::vector<Datacenter>;

  struct Call {
    std::string datacenter;
    Function<Blob()> bytes;   // from member_request(), for each attempt
    bool repeatable = false;  // may be sent again after an unknown outcome
    Duration wait{};          // for which the server may rightly keep the request
  };

  // `context` must have a monitor, and must outlive this object.
  Federation(Context& context, Links links);
  ~Federation();

  bool knows(std::string_view datacenter) const;
  // This datacenter, then the others by their round trip, then those that do not answer.
  Datacenters datacenters() const;
  // The WAN port of the member of this cluster with this id. None: the port is closed, or not known yet.
  std::optional<env::Address> wan_address_of(std::string_view id) const;

  // Tries each server that answers, the nearest first. `done` runs after this call has returned. Errors: Refused, if
  // the request was certainly not applied; Unknown; Exhausted. This object must outlive the operation.
  [[nodiscard]] std::unique_ptr<env::Operation> send(Call call, MemberClient::Done done);

  // Refuses a connection of another datacenter that is not authenticated. Error: Refused.
  Result<> check_link(const env::PeerInfo& peer) const;
  // Returns the answer to the greeting of another server.
  Greeting answer(const Greeting& greeting, const env::PeerInfo& peer);
  void measure(env::MetricPage& page) const;

 private:
  struct Server;
  class Pending;
  enum class Origin : uint8_t {
    Named,    // by --federate, with its datacenter. All others are in the pool
    Seed,     // by retry_join_wan
    Learned,  // from a greeting
    Sibling,  // a member of this cluster
  };

  // Ignores a known address, and servers above the limit. The first server starts the ticks.
  void add(Origin origin, const Links::Seed& seed);
  // Adds the pool of another server, if this member has a WAN port.
  void learn(const Greeting& greeting);
  // Makes the siblings equal to the other members of this cluster.
  void follow_siblings();
  // Once a second: forgets learned servers that were silent for long, and greets all others.
  void tick();
  // With `with_pool`, the greeting has the addresses of the servers that answer.
  Greeting own_greeting(bool with_pool) const;
  void greet(Server& server);
  void on_greeted(Server& server, Instant sent, const Result<wire::Http1Answer>& answer);
  // The error tells an operator why the link does not work.
  Result<Greeting> read_answer(const Server& server, const Result<wire::Http1Answer>& answer) const;
  // Requires Server::has_untried_machine().
  void greet_next_machine(Server& server);
  // Drops the idle connections, which may be broken without a sign. A name then leads to its next machine.
  void replace_client(Server& server);
  // Marks the server as unusable until its next answer.
  void lose(Server& server, const std::string& problem);

  Context& context_;
  const Links links_;
  const std::string own_;  // datacenter
  std::list<Server> servers_;
  uint64_t last_server_ = 0;
  std::map<uint64_t, Pending*> pending_;
  uint64_t last_pending_ = 0;
  env::Timer timer_;
};

}  // namespace witan::api::consul
