// Succession: decides whether a starting member yields to a cluster that has replaced its own (core M20). No I/O.
//
// A recovery or a restore rests on the belief that the old cluster is lost. If the old machines return, they must not
// serve beside the *successor*. But if the old cluster never stopped serving, the recovery was the mistake, and a
// rolling restart must not end the old cluster.
#pragma once

#include <optional>

#include "core/node/consensus/inquiry.h"

namespace witan::node {

class Succession {
 public:
  // `options` must outlive this object.
  Succession(const FinderOptions& options, Instant started) : options_(options), started_(started) {}

  // Continues with the successor that an earlier process has found, unless the settings now ignore that cluster.
  void recall(const founding::ServerReport& stored);
  // Takes the reports of a round into account. A successor that has fallen silent still counts, because its own restart
  // must not bring the old cluster back.
  void consider(const Inquiry& inquiry, const raft::Configuration& members);
  // The report of the successor to which this member must yield, if there is one.
  const std::optional<founding::ServerReport>& successor() const { return successor_; }

 private:
  bool replaces_own_cluster(const founding::ServerReport& other) const;
  // True if `fellow` shows that the own cluster has served beside the successor, and began to before this start.
  bool outlives_successor(const founding::ServerReport& fellow, Instant asked) const;

  const FinderOptions& options_;
  const Instant started_;
  std::optional<founding::ServerReport> successor_;
};

}  // namespace witan::node
