#include "api/console/report.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "core/auth/judge.h"
#include "core/store/acl.h"
#include "services/status/member_metrics.h"
#include "services/status/stall_errors.h"

namespace witan::console {
namespace {

void write_charts(wire::JsonWriter& out, const env::MetricPage& page) {
  constexpr std::pair<std::string_view, std::string_view> kCharts[] = {
      {"request", "witan_request_duration_seconds"},
      {"disk", "etcd_disk_wal_fsync_duration_seconds"},
      {"peer", "etcd_network_peer_round_trip_time_seconds"}};
  out.key("charts").open('{');
  for (const auto& [chart, metric] : kCharts) {
    out.key(chart).open('[');
    for (const uint64_t count : page.merged(metric).counts) out.value(count);
    out.close(']');
  }
  out.close('}');
}

// Replaces subjects by "user alice" or "token ...", and keeps addresses.
std::vector<env::Load> with_described_subjects(std::vector<env::Load> loads) {
  for (env::Load& load : loads) {
    const bool is_subject = !auth::user_of(load.name).empty() || !auth::accessor_of(load.name).empty();
    if (is_subject) load.name = auth::describe_subject(load.name);
    if (load.name == store::kSuperPrincipal) load.name = "console or superuser";
  }
  return loads;
}

void write_activity(wire::JsonWriter& out, const env::Activity& activity) {
  const auto write_loads = [&](std::string_view field, const std::vector<env::Load>& loads) {
    out.key(field).open('[');
    for (const env::Load& load : loads) {
      out.open('{').field("name", base64_of(load.name)).key("requests").raw(fmt::format("{:.2f}", load.requests_per_s));
      out.key("bytes").raw(fmt::format("{:.0f}", load.bytes_per_s)).close('}');
    }
    out.close(']');
  };
  out.key("activity").open('{');
  write_loads("clients", activity.clients);
  write_loads("reads", activity.reads);
  write_loads("writes", activity.writes);
  write_loads("users", with_described_subjects(activity.users));
  write_loads("slowed", with_described_subjects(activity.slowed));
  out.key("slow").open('[');
  for (const env::SlowRequest& slow : activity.slow) {
    out.open('{').field("ended_ms", slow.ended.ms).field("what", slow.what).field("ms", slow.took / milliseconds(1));
    out.field("phase", slow.phase).field("phase_ms", slow.phase_took / milliseconds(1)).close('}');
  }
  out.close(']').close('}');
}

void write_status(wire::JsonWriter& out, const node::Status& status, const node::MemberProgress& progress) {
  out.field("leader", status.leader.value).field("term", status.term).field("committed", status.commit_index);
  out.field("applied", status.applied_index).field("revision", status.revision.value);
  out.field("size", status.bytes_allocated).field("in_use", status.bytes_in_use).field("quota", status.quota_bytes);
  out.key("errors").open('[');
  if (status.holds_writes) out.value(store::kWritesAreHeld);
  for (const std::string& error : health::errors_of(progress)) out.value(error);
  for (const store::AlarmChange& alarm : status.alarms) {
    const bool is_full = alarm.kind == store::AlarmKind::NoSpace;
    out.value(health::alarm_error(alarm.member.value, is_full ? "NOSPACE" : "CORRUPT"));
  }
  out.close(']');
}

// A report whose parts are being collected. It has no Timer, because the node may destroy it after the loop's end.
struct Reporting {
  void finish(std::string_view refusal) {
    if (done) std::exchange(done, nullptr)(Blob(out.field("refusal", refusal).close('}').take()));
  }

  Context& context;
  Function<void(Blob)> done;  // null after the call
  wire::JsonWriter out{};
};

void confirm_read(const std::shared_ptr<Reporting>& report, const node::Status& status) {
  write_status(report->out, status, report->context.client.progress());
  if (status.leader == kNoMember) return report->finish("there is no leader");
  env::Loop& loop = report->context.loop;
  loop.call_at(loop.now() + kConfirmationTimeout, [waiting = std::weak_ptr(report)] {
    if (const auto late = waiting.lock()) late->finish("no quorum has confirmed a read in time");
  });
  report->context.client.sync([report](const node::Answer<store::Revision>& confirmed) {
    report->finish(confirmed ? "" : confirmed.error().message);
  });
}

}  // namespace

void make_report(Context& context, Function<void(Blob)> done) {
  const auto report = std::make_shared<Reporting>(context, std::move(done));
  context.options.metrics->gather(context.loop, [report](const env::MetricPage& page) {
    report->out.open('{').field("metrics", page.text());
    write_charts(report->out, page);
    write_activity(report->out, page.activity);
    report->context.client.status([report](const node::Status& status) { confirm_read(report, status); });
  });
}

std::optional<Report> decode_report(std::string_view bytes, WallTime asked, WallTime received) {
  const wire::JsonDocument document(bytes);
  const wire::Json in = document.root();
  const auto amount = [&](std::string_view field) {
    return static_cast<int64_t>(std::min<uint64_t>(in[field].number<uint64_t>(), INT64_MAX));
  };
  Report report{.status = {.leader = MemberId(in["leader"].number<uint64_t>()),
                           .term = in["term"].number<uint64_t>(),
                           .committed = in["committed"].number<uint64_t>(),
                           .applied = in["applied"].number<uint64_t>(),
                           .revision = amount("revision"),
                           .size = amount("size"),
                           .in_use = amount("in_use"),
                           .quota = amount("quota"),
                           .errors = in["errors"].texts(),
                           .refusal = in["refusal"].text()}};
  health::read_metrics({in["metrics"].text(), asked, received}, report.status);
  if (!document.check() || !in["charts"].is_object() || !in["activity"].is_object()) return std::nullopt;
  report.charts = in["charts"].encoded();
  report.activity = in["activity"].encoded();
  return report;
}

}  // namespace witan::console
