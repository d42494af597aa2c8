// MemberMonitor: the work of a member's registry on the membership. Once a second, the leader writes and deletes the
// checks of failed members (failure.h), and a server with MemberSetup::address maintains its own record. No member is
// removed here, but the node of a removed server is deleted (departures.h).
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

// The listed peer address: "host:port".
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
  struct Corrections {
    std::vector<std::string> failed;  // names
    std::vector<std::string> ended;   // keys of checks
  };

  void on_key(std::string_view key) override;
  void on_membership() override;

  void wake();
  void tick();
  void change_until(Instant deadline, const Author& author, node::MemberChange change, Function<void(Result<>)> done);
  Corrections corrections(const View& view) const;
  void correct_checks();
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
  bool correcting_ = false;                // the committer has the corrections
  bool changing_own_record_ = false;
  bool address_is_listed_ = false;  // stays true, because an operator may list the next address before a restart
  std::string last_complaint_;
  std::list<Call> calls_;
  env::Timer timer_;
  Guard guard_;
};

}  // namespace witan::api::consul
