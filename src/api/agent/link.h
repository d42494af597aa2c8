// Link: the member that an agent uses, and the requests to it.
//
// The reports of the agent choose the member (probe()). Other requests wait while there is none, and move to the next
// member if they may be sent again.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <functional>
#include "api/consul/member_client.h"
#include "core/node/requester.h"
#include "foundation/base/log.h"
#include "foundation/base/rng.h"

namespace witan::agent {

class Link {
 public:
  struct Options {
    std::vector<env::Address> seeds;  // empty: the agent waits for learn()
    std::string node;                 // the name and the address of the agent
    std::string address;
    env::MemoryBudget memory;
    uint64_t seed = 0;
    // Returns the agent token of a guest (api/consul/link/guests.h); empty for other agents. May be null.
    std::function<std::string()> guest_token{};
    std::string guest_secret{};  // MeshOptions::guest_secret
  };

  struct Request {
    Function<Blob()> bytes;    // from encode(), for each attempt
    bool repeatable = false;   // may be sent again after an unknown outcome
    bool needs_leader = true;  // false: a member without a leader can answer, too
    Duration wait{};           // for which the member may rightly keep the request
    // The request fails if no member takes it for this time. As in Consul, this outlasts an election.
    Duration patience = seconds(7);
    // The request is not sent after a pause if its client may have left (core P6).
    node::Requester requester{};
  };

  // Errors: Unavailable, if the request was certainly not applied; Unknown; Exhausted, for a large answer.
  using Done = api::consul::MemberClient::Done;

  // `loop` and `network` must outlive the link, and the link must outlive its operations. `on_doubt` asks for a probe
  // before the usual time.
  Link(env::Loop& loop, env::Network& network, Options options, Task on_doubt, Logger log);
  ~Link();

  // Returns the bytes of a request of this agent. `more_headers` are lines, each with "\r\n".
  Blob encode(std::string_view method, std::string_view target, std::string_view body = {}, std::string_view token = {},
              std::string_view more_headers = {}) const;
  // `done` runs after this call has returned.
  [[nodiscard]] std::unique_ptr<env::Operation> send(Request request, Done done);
  // Sends a report to the present member if it has a leader, or else to the next member, which replaces the present
  // one if its answer is better. One probe runs at a time; a new one drops the last one.
  void probe(const Blob& report, Done done);
  // Leaves the present member, so that later requests use new connections.
  void reconnect(const std::string& reason) {
    if (member_) lose(member_->address().text() + ": " + reason);
  }
  // The time to wait before the next probe while there is no leader.
  Duration search_pause();
  // Replaces the addresses that are tried besides the seeds.
  void learn(const std::vector<env::Address>& members);

  // Asks whether a member listens at this address. Error: Refused, with the cause; also if a later call replaces this
  // one.
  void greet(const env::Address& address, Function<void(Result<>)> done);
  // probe() and search_pause() require an address.
  bool has_address() const { return !addresses_.empty(); }

  // True if the present member had a leader at the last probe.
  bool has_leader() const { return has_leader_; }
  // True if no member has answered for a while, so that a reader with a last known answer should not wait.
  bool is_down() const;
  // Empty without a member.
  std::string member_host() const { return member_ ? member_->address().host : ""; }
  // For an agent without seeds, the address of the present member. A single server lists itself at another port.
  std::optional<env::Address> joined_address() const {
    return member_ && options_.seeds.empty() ? std::optional(member_->address()) : std::nullopt;
  }
  // Counts the members that were used one after the other.
  uint64_t generation() const { return generation_; }

 private:
  class Pending;
  using Client = std::shared_ptr<api::consul::MemberClient>;

  // The member for the next probe: the present one while it is good, and otherwise each address in turn.
  Client next_candidate();
  // True until each address has had its turn since the last good answer of a member.
  bool is_in_first_round() const { return generation_ > 0 && failed_probes_ < addresses_.size(); }
  // Uses or drops a member by its answer to a probe, and warns when all members fail.
  void judge(const Client& client, const Result<wire::Http1Answer>& answer);
  // These two set and clear member_.
  void use(Client client, bool has_leader);
  void lose(const std::string& reason);
  // Ends each change of the link: lets the waiting requests try again.
  void set_leader(bool has_leader);

  env::Loop& loop_;
  env::Network& network_;
  const Options options_;
  const std::string headers_;
  Task on_doubt_;
  const Logger log_;
  Rng rng_;
  std::vector<env::Address> addresses_;  // the seeds, then the learned ones
  size_t next_ = 0;                      // the next candidate is at this index, modulo the number of addresses
  size_t failed_probes_ = 0;             // in a row
  size_t refused_at_probe_ = 0;          // the value of `failed_probes_` after the last refusal
  Client member_;                        // null: none answers
  env::Address machine_;                 // of `member_`, or of the member that was lost last
  bool has_leader_ = false;              // requires `member_`
  bool probed_namesake_ = false;         // the last turn of the name of `member_` was used for another machine
  uint64_t generation_ = 0;
  Instant lost_at_;  // when `member_` became null
  Instant leader_lost_at_;
  Instant spread_at_;  // when a probe tries another member although the present one is good
  std::string problem_ = "no member has answered yet";
  Instant warn_at_;  // the earliest time of the next warning
  Client probed_;
  std::unique_ptr<env::Operation> probe_;
  Client greeted_;
  std::unique_ptr<env::Operation> greeting_;
  Function<void(Result<>)> after_greeting_;  // null after the answer
  std::map<uint64_t, Pending*> pending_;
  uint64_t last_pending_ = 0;
};

}  // namespace witan::agent
