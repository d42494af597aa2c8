#include "api/console/cluster.h"

#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "api/console/survey.h"
#include "foundation/base/digest.h"
#include "services/status/verdict.h"

namespace witan::console {
namespace {

constexpr Duration kReportTimeout = kConfirmationTimeout + milliseconds(800);
constexpr size_t kLargestPrefixes = 20;

std::string address_of(const node::MemberInfo& member) {
  const std::vector<std::string>& urls = member.client_urls.empty() ? member.peer_urls : member.client_urls;
  if (urls.empty()) return "-";
  const size_t scheme = urls.front().find("://");
  return scheme == std::string::npos ? urls.front() : urls.front().substr(scheme + 3);
}

void write_by_member(Call& call, std::string_view field, const std::vector<Report>& reports,
                     std::string Report::* part) {
  call.out.key(field).open('{');
  for (const Report& report : reports) call.out.key(health::name_of(report.status)).raw(report.*part);
  call.out.close('}');
}

void write_largest(Call& call, const Survey& survey) {
  std::vector<std::pair<std::string, Survey::Size>> largest(std::min(kLargestPrefixes, survey.prefixes.size()));
  const auto bytes = [](const auto& prefix) { return prefix.second.bytes; };
  std::ranges::partial_sort_copy(survey.prefixes, largest, std::greater(), bytes, bytes);
  call.out.key("data").open('[');
  for (const auto& [name, size] : largest) {
    call.out.open('{').field("name", base64_of(name)).field("keys", size.keys).field("bytes", size.bytes).close('}');
  }
  call.out.close(']');
}

// The page also serves a cluster without a leader, so the quotas are those of this member's state.
void finish_with_quotas(const CallPtr& call) {
  call->context.client.quotas([call](const std::vector<store::PrefixQuota>& quotas) {
    call->out.key("quotas").open('[');
    for (const store::PrefixQuota& quota : quotas) {
      call->out.open('{').field("name", base64_of(quota.prefix)).field("bytes", quota.bytes).field("keys", quota.keys);
      if (quota.max_memory >= 0) {
        call->out.field("memory", quota.memory).field("history", quota.history).field("max_memory", quota.max_memory);
      }
      call->out.field("max_bytes", quota.max_bytes).field("max_keys", quota.max_keys).close('}');
    }
    call->out.close(']');
    call->finish({});
  });
}

}  // namespace

void Cluster::collect(Done done) {
  waiting_.push_back(std::move(done));
  if (waiting_.size() > 1) return;
  context_.client.members(node::Consistency::Local, [this](const node::Answer<std::vector<node::MemberInfo>>& members) {
    members && !members->empty() ? ask_all(*members) : finish();
  });
}

void Cluster::ask_all(const std::vector<node::MemberInfo>& members) {
  missing_ = members.size();
  for (const node::MemberInfo& member : members) {
    auto done = [this, member, asked = context_.loop.wall()](const Result<Blob>& answer) {
      take(member, answer, asked);
    };
    if (member.id == context_.client.member_id()) {
      make_report(context_, std::move(done));
    } else {
      ask_member_(member.id, kReportTimeout, std::move(done));
    }
  }
}

void Cluster::take(const node::MemberInfo& member, const Result<Blob>& answer, WallTime asked) {
  Report report;
  if (!answer) {
    const bool was_sent = answer.error().code == Code::Unknown;
    report.status.error = was_sent ? "its report has not arrived in time" : "there is no connection to its peer port";
    if (member.name.empty()) report.status.error = "it has not started yet";
  } else if (std::optional<Report> decoded = decode_report(*answer, asked, context_.loop.wall())) {
    report = std::move(*decoded);
  } else {
    report.status.error = "its report is unreadable";
  }
  report.status.id = member.id;
  report.status.name = member.name;
  report.status.address = address_of(member);
  report.status.learner = member.is_learner;
  reports_.push_back(std::move(report));
  if (--missing_ == 0) finish();
}

void Cluster::finish() {
  std::vector<Report> reports = std::exchange(reports_, {});
  std::ranges::sort(reports, {}, [](const Report& report) { return health::name_of(report.status); });
  for (Done& done : std::exchange(waiting_, {})) done(reports);
}

Result<> show_cluster(const CallPtr& call) {
  if (!call->visitor.is_user) return std::unexpected(denied("see the cluster"));
  call->context.cluster.collect([call](const std::vector<Report>& reports) {
    health::ClusterStatus cluster{.id = call->context.client.cluster_id(), .members = {}};
    for (const Report& report : reports) cluster.members.push_back(report.status);
    call->out.field("self", fmt::format("{:x}", call->context.client.member_id().value));
    call->out.key("status").raw(health::json_of(cluster));
    call->out.field("problems", health::problems_of(cluster)).field("advice", health::advice_for(cluster));
    write_by_member(*call, "charts", reports, &Report::charts);
    call->finish({});
  });
  return {};
}

Result<> show_load(const CallPtr& call) {
  if (!call->visitor.rights->is_root()) return std::unexpected(denied("see the keys and clients of all users"));
  call->context.cluster.collect([call](const std::vector<Report>& reports) {
    write_by_member(*call, "members", reports, &Report::activity);
    call->context.surveyor.get(call->context, [call](const Result<SurveyPtr>& survey) {
      if (!survey) return call->finish(std::unexpected(survey.error()));
      write_largest(*call, **survey);
      finish_with_quotas(call);
    });
  });
  return {};
}

}  // namespace witan::console
