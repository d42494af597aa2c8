// /v1/agent/metrics: the metrics of the process, and some gauges under Consul's names.
#include <algorithm>
#include <charconv>
#include <cmath>
#include <utility>
#include <vector>

#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>
#include <absl/time/time.h>
#include <re2/re2.h>

#include "api/consul/operators/endpoints.h"
#include "api/consul/operators/pool.h"

namespace witan::api::consul {
namespace {

struct ConsulGauge {
  std::string_view dotted_name;
  env::Metric metric;
};
constexpr auto kGauge = env::MetricKind::Gauge;
constexpr ConsulGauge kConsulGauges[] = {
    {"consul.members.clients", {"consul_members_clients", kGauge, "Client agents that are alive."}},
    {"consul.members.servers", {"consul_members_servers", kGauge, "Members that have not failed."}},
    {"consul.server.isLeader", {"consul_server_isLeader", kGauge, "1 if this member is the leader."}},
    {"consul.state.nodes", {"consul_state_nodes", kGauge, "Nodes in the catalog."}},
    {"consul.state.service_instances", {"consul_state_service_instances", kGauge, "Instances of all services."}},
};

void add_consul_gauges(const LiveView& live, env::MetricPage& page) {
  const View& view = live.view();
  const std::vector<PoolMember> pool = pool_of(view);
  const auto alive = [&](bool server) -> size_t {
    return std::ranges::count_if(pool, [&](const PoolMember& one) { return one.server == server && !one.failed; });
  };
  const size_t values[std::size(kConsulGauges)] = {alive(false), alive(true), live.is_leader() ? 1U : 0U,
                                                   view.catalog().node_cursor().size(), view.catalog().service_count()};
  for (size_t i = 0; i < std::size(values); ++i) page.add(kConsulGauges[i].metric, static_cast<double>(values[i]));
}

// Converts the lines of MetricPage::text(). Counters and samples have the totals since the start of the process.
class MetricsJson {
 public:
  void add(std::string_view line) {
    if (line.starts_with("# TYPE ")) type_ = line.substr(line.rfind(' ') + 1);
    double value = 0;
    const size_t space = line.rfind(' ');
    if (line.starts_with('#') || std::from_chars(&line[space + 1], line.end(), value).ec != std::errc()) return;
    if (!std::isfinite(value)) return;
    const std::string_view name = line.substr(0, line.find_first_of("{ "));
    const std::string_view labels = line.substr(name.size(), space - name.size());
    if (type_ == "gauge") {
      open(gauges_, name, labels).key("Value").raw(fmt::to_string(value)).close('}');
    } else if (type_ == "counter") {
      close_sum(open(counters_, name, labels), 1, value);
    } else if (name.ends_with("_sum")) {
      seconds_ = value;
    } else if (name.ends_with("_count")) {
      close_sum(open(samples_, name.substr(0, name.rfind('_')), labels), value, seconds_);
    }
  }

  std::string take(WallTime now) {
    wire::JsonWriter out;
    out.open('{').field("Timestamp", absl::FormatTime("%Y-%m-%d %H:%M:%S +0000 UTC", absl::FromUnixMillis(now.ms),
                                                      absl::UTCTimeZone()));
    out.key("Gauges").raw('[' + gauges_.take() + ']').key("Points").raw("[]");
    out.key("Counters").raw('[' + counters_.take() + ']');
    return out.key("Samples").raw('[' + samples_.take() + ']').close('}').take();
  }

 private:
  wire::JsonWriter& open(wire::JsonWriter& out, std::string_view name, std::string_view labels) const {
    for (const ConsulGauge& gauge : kConsulGauges) name = name == gauge.metric.name ? gauge.dotted_name : name;
    out.open('{').field("Name", name).key("Labels").open('{');
    re2::StringPiece rest(labels.data(), labels.size());
    for (std::string label, value; RE2::Consume(&rest, label_, &label, &value);) {
      out.field(label, absl::StrReplaceAll(value, {{"\\\\", "\\"}, {"\\\"", "\""}, {"\\n", "\n"}}));
    }
    return out.close('}');
  }

  static void close_sum(wire::JsonWriter& out, double count, double sum) {
    out.field("Count", static_cast<uint64_t>(count)).key("Sum").raw(fmt::to_string(sum));
    out.key("Mean").raw(fmt::to_string(count > 0 ? sum / count : 0)).close('}');
  }

  const RE2 label_{R"re([{,](\w+)="((?:[^"\\]|\\.)*)")re"};
  std::string_view type_;  // of the current family
  double seconds_ = 0;     // the sum of the current histogram
  wire::JsonWriter gauges_;
  wire::JsonWriter counters_;
  wire::JsonWriter samples_;
};

}  // namespace

void agent_metrics(const Request& request, Context& context, Respond respond) {
  auto answer = [&context, prometheus = request.target.get("format") == "prometheus",
                 respond = std::move(respond)](env::MetricPage page) mutable {
    if (!context.live.view().options().client_agent) add_consul_gauges(context.live, page);
    std::string text = page.text();
    if (prometheus) {
      return respond(Reply{.content_type = "text/plain; version=0.0.4; charset=utf-8", .head = std::move(text)});
    }
    MetricsJson json;
    for (const absl::string_view line : absl::StrSplit(text, '\n', absl::SkipEmpty())) {
      json.add({line.data(), line.size()});
    }
    respond(json_reply(json.take(context.loop.wall())));
  };
  context.process.measure ? context.process.measure(context.guard.wrap(std::move(answer))) : answer(env::MetricPage());
}

}  // namespace witan::api::consul
