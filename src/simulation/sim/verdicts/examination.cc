#include "simulation/sim/verdicts/examination.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "services/status/member_metrics.h"

namespace witan::sim {
namespace {

constexpr Duration kExaminationTimeout = seconds(2);  // the default of `witan status`
constexpr Duration kExaminationStep = milliseconds(50);

// The callbacks of a member share it, because they may run after the examination.
struct Examined {
  uint64_t cluster_id = 0;
  std::optional<health::MemberStatus> status;
  std::vector<node::MemberInfo> members;
  bool is_complete = false;  // also the read was answered
};

void take_status(Examined& examined, const env::MetricPage& page, const node::Status& state) {
  health::MemberStatus status = health::own_status(page.text());
  status.id = state.member_id;
  status.leader = state.leader;
  status.term = state.term;
  status.committed = state.commit_index;
  status.applied = state.applied_index;
  status.refusal = "no answer in time";
  examined.status = std::move(status);
}

void ask_examinee(Examinee examinee, const std::shared_ptr<Examined>& examined) {
  node::Client* const client = examinee.client;
  examined->cluster_id = client->cluster_id();
  client->members(node::Consistency::Local, [examined](const auto& members) {
    if (members) examined->members = *members;
  });
  examinee.metrics->gather(*examinee.loop, [client, examined](env::MetricPage page) {
    client->status([client, examined, page = std::move(page)](const node::Status& state) {
      take_status(*examined, page, state);
      client->sync([examined](const node::Answer<store::Revision>& read) {
        examined->status->refusal = read ? "" : read.error().message;
        examined->is_complete = true;
      });
    });
  });
}

// A member that is cut off may have missed changes of the list, so the most advanced member gives the list.
health::ClusterStatus assemble(std::vector<std::shared_ptr<Examined>> all) {
  std::erase_if(all, [](const auto& one) { return !one->status; });
  if (all.empty()) return {};
  health::ClusterStatus cluster{.id = all.front()->cluster_id, .members = {}};
  std::erase_if(all, [&](const auto& one) { return one->cluster_id != cluster.id; });
  const auto rank = [](const auto& one) { return std::pair(one->status->serves(), one->status->committed); };
  for (const node::MemberInfo& listed : (*std::ranges::max_element(all, {}, rank))->members) {
    const auto answer = std::ranges::find(all, listed.id, [](const auto& one) { return one->status->id; });
    health::MemberStatus& member = cluster.members.emplace_back(
        answer == all.end() ? health::MemberStatus{.id = listed.id, .error = "no answer in time"} : *(*answer)->status);
    member.name = listed.name;
    member.learner = listed.is_learner;
  }
  return cluster;
}

}  // namespace

health::ClusterStatus examine(std::span<const Examinee> examinees, RunFor& run_for) {
  std::vector<std::shared_ptr<Examined>> all;
  for (const Examinee& examinee : examinees) {
    if (examinee.loop == nullptr) continue;
    examinee.loop->post(
        [examinee, examined = all.emplace_back(std::make_shared<Examined>())] { ask_examinee(examinee, examined); });
  }
  const auto is_complete = [](const auto& one) { return one->is_complete; };
  for (Duration waited{}; waited < kExaminationTimeout && !std::ranges::all_of(all, is_complete);
       waited += kExaminationStep) {
    run_for(kExaminationStep);
  }
  return assemble(std::move(all));
}

}  // namespace witan::sim
