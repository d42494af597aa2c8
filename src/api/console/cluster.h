// Cluster: collects the reports of all members, also without a quorum.
#pragma once

#include <vector>

#include "api/console/call.h"
#include "api/console/report.h"

namespace witan::console {

class Cluster {
 public:
  using Done = Function<void(const std::vector<Report>& reports)>;

  // `context` may still be uninitialized.
  Cluster(Context& context, AskMember ask_member) : context_(context), ask_member_(std::move(ask_member)) {}

  // `done` runs later, with a report for each member, by name. Callers at the same time share the reports.
  void collect(Done done);

 private:
  void ask_all(const std::vector<node::MemberInfo>& members);
  void take(const node::MemberInfo& member, const Result<Blob>& answer, WallTime asked);
  void finish();

  Context& context_;
  AskMember ask_member_;
  std::vector<Done> waiting_;
  std::vector<Report> reports_;
  size_t missing_ = 0;  // reports
};

}  // namespace witan::console
