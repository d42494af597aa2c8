// Presence: the reports of an agent. A report renews the lease of the agent, which keeps the check serfHealth of its
// node passing. Its answer tells the Link whether the member is good, and the Publisher which records the cluster has.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "api/agent/access.h"
#include "api/agent/link.h"
#include "api/agent/member_signer.h"
#include "api/agent/publisher.h"
#include "api/agent/saved_state.h"
#include "foundation/env/timer.h"

namespace witan::agent {

class Presence {
 public:
  // All references must outlive this object.
  struct Parts {
    env::Loop& loop;
    discovery::LiveView& live;
    Link& link;
    Publisher& publisher;
    SavedState& saved;
    Access& access;
    MemberSigner& signer;
  };

  // With `peer_ports`, the agent reaches the members at their peer ports.
  Presence(Parts parts, bool peer_ports, Logger log);

  // Reports before the usual time: at once without a leader, and otherwise a second after the last report.
  void report_soon();
  // Ends the reports, and deletes the node in the cluster. Error: Unavailable, after three seconds.
  void leave(Function<void(Result<>)> done);

 private:
  void report_in(Duration delay);
  void report();
  void on_reported(const Result<wire::Http1Answer>& answer, uint64_t activity);
  void take_digests(std::string_view body, uint64_t activity);
  void ask_for_endpoints();
  void send_leave();

  const Parts parts_;
  const bool peer_ports_;
  const Logger log_;
  bool reporting_ = false;         // or sending the request to leave
  bool searching_ = false;         // the last report found no leader
  Instant reported_at_;            // the end of the last report
  Instant next_report_;            // while no report is in progress
  bool in_good_standing_ = false;  // the last report succeeded, with all statuses published
  std::string version_;            // of the member's view from which the Publisher has its records
  std::string refusal_;            // the last one that was logged
  uint64_t asked_generation_ = 0;  // of the link, when the endpoints were last requested
  Instant ask_at_;
  bool leaving_ = false;
  Instant give_up_at_ = Instant::never();
  std::vector<Function<void(Result<>)>> after_leave_;
  std::unique_ptr<env::Operation> endpoints_request_;
  env::Timer timer_;
};

}  // namespace witan::agent
