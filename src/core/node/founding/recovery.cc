#include "core/node/founding/recovery.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/printable.h"

namespace witan::node::founding {
namespace {

// A recovery is rare, so a slow member gets more time to answer than at an ordinary start.
constexpr Duration kLeastAnswerTime = seconds(3);

}  // namespace

Recovery::Recovery(Parts parts, Survivor survivor, Function<void(Result<>)> done)
    : parts_(parts), survivor_(std::move(survivor)), done_(std::move(done)),
      finder_{.own = {},
              .seeds = parts_.options.seeds,
              .names = parts_.environment.names,
              .election = std::max(parts_.options.election, kLeastAnswerTime)} {
  Inquiry::Question question;
  for (const raft::Member& member : survivor_.configuration.members) {
    if (member.id != survivor_.identity.member) question.addresses.insert(newest_address_of(member));
  }
  inquiry_.emplace(finder_, parts_.environment.loop, parts_.peers, std::move(question), [this] {
    if (!inquiry_->is_over()) return;
    timer_.start(Duration::zero(), [this] {
      const Result<> is_lost = check_loss();
      done_(is_lost ? create_cluster() : is_lost);
    });
  });
}

// The survivor counts towards the quorum, because its start without the setting would complete that quorum. A member
// that knows a leader proves a quorum, also if the membership has changed since the survivor stopped.
Result<> Recovery::check_loss() const {
  const raft::Configuration& members = survivor_.configuration;
  std::set<MemberId> running{survivor_.identity.member};
  std::set<std::string> names;
  bool has_leader = false;
  for (const auto& [address, report] : inquiry_->reports()) {
    if (report.cluster_id != survivor_.identity.cluster_id) continue;
    running.insert(report.id);
    names.insert(printable(report.self.name));
    has_leader = has_leader || report.serves();
  }
  const auto votes = [&members](MemberId id) { return members.is_voter(id); };
  const bool has_quorum =
      2 * std::ranges::count_if(running, votes) > std::ranges::count_if(members.members, votes, &raft::Member::id);
  if (names.empty() || (!has_leader && !has_quorum)) return {};
  return fail(Code::Refused,
              fmt::format("the cluster {:x} has not lost its majority, because these members run: {}. Nothing was "
                          "changed. Remove --recover to keep that cluster, or stop its members to replace it",
                          survivor_.identity.cluster_id, fmt::join(names, ", ")));
}

Result<> Recovery::create_cluster() {
  const Environment& environment = parts_.environment;
  const Logger log(environment.log, "founding");
  if (!survivor_.warning.empty()) log.warn("{}", survivor_.warning);
  const store::Revision revision = survivor_.store->revision();
  const HistoryPlan plan = TRY(plan_new_history(*survivor_.store, parts_.history));
  const DiskContext context{environment.disk, environment.log, environment.seed, environment.loop.wall()};
  const Identity recovered = TRY(create_cluster_from_survivor(parts_.options.data_dir, context, std::move(survivor_),
                                                              plan.revision_bump, plan.steps));
  log.warn(
      "recovered as the only member of the new cluster {:x}; writes after revision {} are lost, and new writes are "
      "held for {} s",
      recovered.cluster_id, revision, plan.steps.hold_ms / 1000);
  for (const std::string& warning : plan.warnings) log.warn("{}", warning);
  return {};
}

}  // namespace witan::node::founding
