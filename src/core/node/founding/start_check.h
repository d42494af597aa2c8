// StartCheck: finds out, before a member with data opens its ports, whether something else has taken its place.
//
// The member asks its own recorded address, its peers and its seeds. Three findings keep the member from running:
// * Another process runs as this member, and this one is not at its recorded address. This directory is then a copy. It
//   gets a mark, so that it does not take the place at the original's next restart (core M19).
// * Another process runs as this member elsewhere, and this one is at its recorded address. The member waits for the
//   end of that process.
// * A successor has replaced the cluster (core M20). The directory stores that finding, because the successor may be
//   down at the next start.
//
// The check fails if the data is below the minimum feature level while a member of an earlier release runs (core C5d).
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "core/node/consensus/succession.h"
#include "core/node/identity.h"
#include "core/node/node.h"

namespace witan::node::founding {

class StartCheck {
 public:
  // All references must outlive this object. The peer port of `peers` must be closed until `done` has run, so that
  // every answer comes from another process.
  struct Parts {
    const Options& options;
    const Environment& environment;
    const FinderOptions& finder;
    peer::Peers& peers;
    Identity& identity;
    raft::Configuration members;  // at the start
    uint64_t incarnation = 0;
    bool has_run = false;             // the member has seen an election, so its first start is over
    bool is_below_min_level = false;  // neither the snapshot nor the log has store::kMinFeatureLevel
  };

  // As Node::check_start().
  StartCheck(Parts parts, Function<void(const std::string&)> on_wait, Function<void(Result<>)> done);

  // True if another process of this member at the address `original` makes this directory the copy.
  bool is_copy_of(const std::string& original) const;
  Result<> mark_as_copy_of(const std::string& original);
  // Stores the successor, or that there is none. An error is only logged, because it must not change the decision.
  void store_successor(const std::optional<ServerReport>& successor);

 private:
  void begin();
  void ask();
  void on_callee(const env::Address& address, const peer::Hello& hello);
  // True if further answers of the round cannot matter.
  bool knows_enough() const;
  // The address of another process of this member; empty if no answer has shown one.
  std::string find_original() const;
  void end_round();
  // Reports the reason, and begins again after a pause.
  void wait(const std::string& reason);
  Result<> store_mark(uint64_t mark);
  bool has_moved() const { return !recorded_.empty() && !recorded_.contains(parts_.finder.own.self.address); }

  const Parts parts_;
  Function<void(const std::string&)> on_wait_;
  Function<void(Result<>)> done_;
  const Logger log_{parts_.environment.log, "node"};
  std::set<std::string> recorded_;      // this member's addresses in its own membership
  std::set<std::string> all_recorded_;  // the same with those of the other members
  Succession succession_{parts_.finder, parts_.environment.loop.now()};
  std::optional<Inquiry> inquiry_;
  env::Timer timer_{parts_.environment.loop};
  std::string earlier_member_;  // the address of a running member of an earlier release; empty: none has answered
  std::string reason_;
  Instant logged_;
};

}  // namespace witan::node::founding
