// SeedWatch: notices that another cluster serves at the seeds of this one (core M20). Clients of that name then reach
// either cluster. Only the operator can know which one is right, so the watch reports, and stops nothing.
//
// After a restore at another site, the seeds lead only to the new cluster, and the operator asks only that one. So the
// watch also asks its *visitors*: the members of other clusters that have found this member at their own seeds.
//
// A server with another key may be such a cluster, from before or after a rotation, but cannot be asked. So the watch
// reports that server too. It also reports whether the seeds lead to this member, because contexts name only the seeds.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "core/node/consensus/inquiry.h"
#include "foundation/env/metrics.h"

namespace witan::node {

class SeedWatch {
 public:
  // The references must outlive this object.
  SeedWatch(const FinderOptions& options, RaftDriver& driver, peer::Peers& peers, Logger log);

  // Call it when the member gains or loses its leader.
  void set_serving(bool serves);
  // For this member's report, by which other members judge whether this cluster serves.
  std::optional<founding::ServedSpan> served() const;
  // Takes each call Whereabouts that this member answers.
  void on_call(const peer::Call& call);
  void measure(env::MetricPage& page) const;

 private:
  void ask();
  void on_progress();
  bool seeds_lead_here() const;

  const FinderOptions& options_;
  RaftDriver& driver_;
  peer::Peers& peers_;
  const Logger log_;
  std::optional<Instant> first_served_;
  std::optional<Instant> leaderless_since_;
  env::Timer timer_;
  std::optional<Inquiry> inquiry_;
  std::map<uint64_t, std::string> others_;   // the serving clusters of the last round, each with one of its addresses
  std::map<std::string, Instant> visitors_;  // by address; the time of the last visit
  std::set<std::string> with_other_key_;
  std::optional<bool> is_at_seeds_;  // none: DNS has given no address
};

}  // namespace witan::node
