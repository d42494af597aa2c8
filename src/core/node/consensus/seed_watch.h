// SeedWatch: notices that another cluster serves at the seeds of this one (core M20). Clients of that name then reach
// either cluster. Only the operator can know which one is right, so the watch reports, and stops nothing.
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
  std::map<uint64_t, std::string> others_;  // the serving clusters of the last round, each with one of its addresses
  std::set<std::string> with_other_key_;
  std::optional<bool> is_at_seeds_;  // none: DNS has given no address
};

}  // namespace witan::node
