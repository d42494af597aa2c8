// MemberMonitor: keeps Consul's catalog in step with the Raft membership. Consul detects failed servers by gossip.
// Witan has no gossip, and uses the time since the leader last heard each member (contacts.h).
//
// The monitor runs on each member that serves Consul's API (the "registry"). Once a second:
//  * The leader gives each silent member a critical health check, the *failure check* (failure.h), and deletes the
//    check when the member is back.
//  * The catalog node of a removed server is deleted (departures.h). The monitor's tick never removes a member.
//  * A server with MemberSetup::address corrects its own address in the membership, and promotes itself to a voter.
//    As the leader, such a server also sends its address to the silent members, so that they can join again.
//
// The endpoints for operators use the monitor to list, change and call members.
#pragma once

#include <list>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "api/consul/context.h"
#include "api/consul/member_client.h"
#include "api/consul/members/contacts.h"
#include "api/consul/members/departures.h"
#include "api/consul/members/member_setup.h"
#include "foundation/env/timer.h"

namespace witan::api::consul {

// The member's peer address in the membership, as "host:port"; empty if there is no valid address.
std::string listed_address(const node::MemberInfo& member);

class MemberMonitor final : private ViewObserver {
 public:
  // `context` must have a member, and must outlive the monitor.
  MemberMonitor(Context& context, MemberSetup setup);

  const MemberSetup& setup() const { return setup_; }
  // Returns the present contacts of the leader; an empty list on any other member.
  void observe(Function<void(const std::vector<Contact>&)> done);
  // Changes the members, and repeats the request for some seconds while another change or an election is in progress.
  // The error says what to do.
  void change(node::MemberChange change, Function<void(Result<>)> done, const Author& author = {});
  // Sends a request to the registry of another member. Requires MemberSetup::peers.
  void call(const env::Address& address, const Blob& request, Duration timeout, MemberClient::Done done);

 private:
  struct Call {
    Call(env::Loop& loop, env::Network& network, const env::Address& address) : client(loop, network, address) {}
    MemberClient client;
    std::unique_ptr<env::Operation> operation;
  };
  struct CheckUpdates {
    std::vector<std::string> failed;    // names of the members that need a failure check
    std::vector<std::string> obsolete;  // keys of the failure checks to delete
  };

  void on_key(std::string_view key) override;
  void on_membership() override;

  // Starts the ticks if they have stopped.
  void wake();
  void tick();
  void change_until(Instant deadline, const Author& author, node::MemberChange change, Function<void(Result<>)> done);
  CheckUpdates needed_check_updates(const View& view) const;
  void update_failure_checks();
  // Takes one step on this server's entry in the membership: first the address, then the promotion.
  void maintain_own_record();
  void invite_silent_members();

  Context& context_;
  node::Client& member_;
  const MemberSetup setup_;
  Contacts contacts_;
  Departures departures_;
  std::vector<node::MemberInfo> members_;  // of the last observation
  std::set<std::string> failure_checks_;   // keys; may include deleted ones
  bool ticking_ = false;                   // false while a single member has nothing to do
  bool updating_checks_ = false;           // a transaction of update_failure_checks() is in flight
  bool changing_own_record_ = false;
  bool address_is_listed_ = false;  // stays true, because an operator may list the next address before a restart
  std::string last_warning_;        // so that a repeated error is logged once
  std::list<Call> calls_;
  env::Timer timer_;
  Guard guard_;
};

}  // namespace witan::api::consul
