// MemberFinder: asks the seeds where the other members are now, while this member has no leader (core M1f).
//
// A question tells the asked server where this member is, too. So a leader finds a follower that has moved, and an
// empty server learns that its cluster exists. The answers are only hints for connections, and change no membership.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "core/node/calls.h"
#include "core/node/consensus/raft_driver.h"
#include "core/node/founding/server_report.h"
#include "core/peer/peer.h"
#include "foundation/base/log.h"
#include "foundation/env/name_service.h"
#include "foundation/env/timer.h"

namespace witan::node {

struct FinderOptions {
  founding::ServerReport own;  // the constant fields of this member's report
  std::set<std::string> seeds;
  env::NameService* names = nullptr;
  bool invites = false;  // a leader asks, too, while a member is silent: that server may be about to found again
  bool yields = false;   // the member looks for a successor of its cluster (core M20)
  uint64_t ignored_successor = 0;
  Duration election{};
};

// The peer address that the member has published last. Empty if the member has no peer port.
std::string newest_address_of(const raft::Member& member);
// The seeds that are IP addresses, which a SeedResolver leaves out.
std::set<std::string> seeds_without_names(const FinderOptions& options);

class MemberFinder {
 public:
  // All references must outlive this object. `handler` learns of this member's removal.
  MemberFinder(const FinderOptions& options, RaftDriver& driver, peer::Peers& peers, peer::Handler& handler,
               Logger log);

  // Answers the call Whereabouts.
  void answer(const peer::Call& call, std::optional<founding::ServedSpan> served, peer::Responder respond);

 private:
  void search_later();
  void search();
  void ask(std::set<std::string> addresses);
  void on_report(const env::Address& address, const founding::ServerReport& report);

  const FinderOptions& options_;
  RaftDriver& driver_;
  peer::Peers& peers_;
  peer::Handler& handler_;
  const Logger log_;
  env::SeedResolver resolver_;
  env::Timer timer_;
  std::set<std::string> heard_of_;  // addresses in the reports of the last round
  size_t unanswered_ = 0;
  Instant next_warning_;
};

}  // namespace witan::node
