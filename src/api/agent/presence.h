// Presence: the reports of an agent. A report renews the lease of the agent, which keeps the check serfHealth of its
// node passing. Its answer tells the Link whether the member is good, and the Publisher which records the cluster has.
#pragma once

#include <memory>
#include <string>
#include <utility>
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

  // Lets the members of any datacenter accept the agent. `learned` gets their datacenter after each report.
  void learn_datacenter(Function<void(const std::string&)> learned) { on_datacenter_ = std::move(learned); }
  // Reports before the usual time: at once without a leader, and otherwise a second after the last report.
  void report_soon();
  // Ends the reports, and deletes the node in the cluster. Error: Unavailable, after three seconds.
  void leave(Function<void(Result<>)> done);

 private:
  void report_in(Duration delay);
  void report();
  // Schedules the next report. `activity` is that of the Publisher when the report was sent.
  void on_reported(const Result<wire::Http1Answer>& answer, uint64_t activity);
  // Passes the records that the cluster has to the Publisher.
  void take_digests(std::string_view body, uint64_t activity);
  // Fetches the addresses of all members, for the link and for the next start.
  void ask_for_endpoints();
  // Asks for the deletion of the node; on_left() repeats the request until give_up_at_.
  void send_leave();
  void on_left(const Result<wire::Http1Answer>& answer);

  const Parts parts_;
  const bool peer_ports_;
  const Logger log_;
  Function<void(const std::string&)> on_datacenter_;  // null: the datacenter is configured
  enum class Phase : uint8_t {
    Pausing,    // until the next report
    Searching,  // the same, after a report that found no leader
    Reporting,
    Leaving,  // waits for the end of a report, or asks for the deletion of the node
    Left,
  } phase_ = Phase::Pausing;
  Instant reported_at_;            // the end of the last report
  Instant next_report_;            // while no report is in progress
  bool in_good_standing_ = false;  // the last report succeeded, with all statuses published
  std::string version_;            // of the member's view from which the Publisher has its records
  std::string refusal_;            // the last one that was logged
  uint64_t asked_generation_ = 0;  // of the link, when the endpoints were last requested
  Instant ask_at_;
  Instant give_up_at_ = Instant::never();
  std::vector<Function<void(Result<>)>> after_leave_;
  std::unique_ptr<env::Operation> endpoints_request_;
  env::Timer timer_;
};

}  // namespace witan::agent
