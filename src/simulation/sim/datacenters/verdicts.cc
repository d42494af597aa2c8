#include "simulation/sim/datacenters/verdicts.h"

#include <array>
#include <vector>

#include "simulation/sim/datacenters/faults.h"
#include "simulation/sim/verdicts/expectation.h"

namespace witan::sim::datacenters {
namespace {

using Objection = std::optional<verify::Violation>;

// Exceeds the TTL of an agent, and the time after which the replication counts as failing.
constexpr Duration kReportPatience = seconds(60);

void let_pass(Deployment& deployment, Duration span) {
  const Instant end = deployment.scheduler.now() + span;
  for (bool more = true; more;) more = deployment.scheduler.step(end);
}

Objection expect_at(Deployment& deployment, Site& site, const Expectation& expected) {
  const auto examinees = [&] {
    deployment.start_members();
    std::vector<Examinee> all;
    all.reserve(site.members.size());
    for (Member& member : site.members) all.push_back(member.examinee());
    return all;
  };
  ++deployment.counts["verdicts"];
  return await_verdict(examinees, expected, kReportPatience, [&](Duration span) { let_pass(deployment, span); });
}

Objection expect_no_fault(Deployment& deployment) {
  deployment.start_hosts();
  const Expectation sound{
      .absent = {"datacenter_unreachable", "replication_fails", "primaries_differ", "agent_silent"}};
  for (Site& site : deployment.sites) {
    if (Objection objection = expect_at(deployment, site, sound)) return objection;
  }
  return std::nullopt;
}

Objection cut_link(Deployment& deployment) {
  let_pass(deployment, Faults::kLongestPartition);  // because the end of an earlier partition would end this one
  deployment.note("fault: lasting cut of the link", "both datacenters");
  Site& secondary = deployment.site(Datacenter::Secondary);
  for (const MachineId one : deployment.site(Datacenter::Primary).member_machines()) {
    for (const MachineId other : secondary.member_machines()) {
      deployment.network.block(one, other);
      deployment.network.block(other, one);
    }
  }
  Objection objection =
      expect_at(deployment, secondary, {.conditions = {"datacenter_unreachable", "replication_fails"}});
  deployment.network.unblock_all();
  return objection;
}

Objection lose_agent(Deployment& deployment) {
  Site& site = pick(deployment.rng, deployment.sites);
  deployment.note("fault: agent lost", name_of(site.datacenter));
  site.agent->crash(true);
  deployment.history.crashes.push_back({site.agent->machine(), deployment.scheduler.now()});
  return expect_at(deployment, site, {.conditions = {"agent_silent"}});
}

Objection forget_datacenter(Deployment& deployment) {
  Site& secondary = deployment.site(Datacenter::Secondary);
  Member& member = pick(deployment.rng, secondary.members);
  deployment.note("fault: settings lost", member.options().name);
  const Member::Linked settings = member.linked();
  member.kill();
  member.link({});
  Objection objection = expect_at(deployment, secondary, {.conditions = {"datacenter_contradicted"}});
  member.kill();
  member.link(settings);
  return objection;
}

}  // namespace

std::optional<verify::Violation> check_verdicts(Deployment& deployment) {
  constexpr std::array kLastingFaults = {cut_link, lose_agent, forget_datacenter};
  for (const auto step : {expect_no_fault, pick(deployment.rng, kLastingFaults), expect_no_fault}) {
    if (Objection objection = step(deployment)) return objection;
  }
  return std::nullopt;
}

}  // namespace witan::sim::datacenters
