#include "api/etcd/http.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <span>

#include <fmt/format.h>

#include "api/etcd/counts.h"
#include "api/etcd/service.h"
#include "services/status/cluster_status.h"
#include "services/status/stall_errors.h"

namespace witan::api::etcd {
namespace {

using wire::PlainAnswer;

constexpr std::string_view kText = "text/plain; charset=utf-8";

PlainAnswer text_answer(int status, std::string body) {
  return {.status = status, .content_type = std::string(kText), .body = std::move(body)};
}

// ---- Health checks ------------------------------------------------------------------------------

enum class Check : uint8_t { DataCorruption, LocalRead, QuorumRead, NotLearner, Disk };

struct NamedCheck {
  Check check;
  std::string_view name;
};
constexpr NamedCheck kLive[] = {{Check::LocalRead, "serializable_read"}};
constexpr NamedCheck kReady[] = {{Check::DataCorruption, "data_corruption"},
                                 {Check::LocalRead, "serializable_read"},
                                 {Check::QuorumRead, "linearizable_read"},
                                 {Check::NotLearner, "non_learner"},
                                 {Check::Disk, "disk"}};

// Reads a key that cannot exist. `done` gets the error text, or nothing after success.
void try_read(Service& service, node::Consistency consistency, Function<void(std::optional<std::string>)> done) {
  const store::Range nothing{.range = {.begin = std::string_view("\0", 1), .single = true}, .count_only = true};
  service.client().read(node::Caller::member(), nothing, consistency,
                        [done = std::move(done)](const auto& answer) mutable {
                          const std::optional<Status> error = error_of(answer);
                          done(error ? std::optional(error->text) : std::nullopt);
                        });
}

// A request to /livez or /readyz. Its checks run one after the other.
struct HealthCheck {
  Service& service;
  const CallKey call;
  std::string path;
  std::vector<NamedCheck> checks;
  bool verbose = false;
  size_t next = 0;
  std::string report;
  bool failed = false;

  void note(const std::optional<std::string>& error) {
    const auto [check, name] = checks[next++];
    if (check == Check::Disk && !error) return;  // so that the report of a healthy member equals that of etcd
    report += error ? fmt::format("[-]{} failed: {}\n", name, *error) : fmt::format("[+]{} ok\n", name);
    failed = failed || error;
  }
};

void run_next(std::shared_ptr<HealthCheck> work);

void finish(const HealthCheck& work) {
  Service& service = work.service;
  ++(work.failed ? service.counts().unhealthy : service.counts().healthy);
  if (work.failed) {
    service.log().debug("health check {} failed:\n{}", work.path, work.report);
    return service.transport().answer(work.call, text_answer(503, work.report + "\n"));
  }
  service.transport().answer(work.call, text_answer(200, (work.verbose ? work.report : "") + "ok\n"));
}

void check_status(std::shared_ptr<HealthCheck> work, Check check) {
  Service& service = work->service;
  service.client().status([work = std::move(work), check](const node::Status& status) mutable {
    std::optional<std::string> error;
    if (check == Check::NotLearner) {
      if (work->service.client().view().is_plain_learner()) error = "not supported for learner";
    } else if (std::ranges::any_of(status.alarms, [](const auto& a) { return a.kind == store::AlarmKind::Corrupt; })) {
      error = "alarm activated: CORRUPT";
    }
    work->note(error);
    run_next(std::move(work));
  });
}

// Returns the error of a check that the member's judgement of its progress already decides (core G2). The other checks
// ask the state, which does not answer while its apply is stuck.
std::optional<std::string> known_error(Check check, const node::MemberProgress& progress) {
  if (check == Check::Disk)
    return progress.disk_hangs ? std::optional(health::errors_of(progress).front()) : std::nullopt;
  const bool fails =
      progress.stall == node::Stall::Apply || (check == Check::QuorumRead && progress.stall != node::Stall::None);
  if (!fails) return std::nullopt;
  if (progress.stall == node::Stall::NoLeader) return std::string(text_of(Error::NoLeader));  // as in etcd
  return health::stall_error(progress.stall);
}

void run_next(std::shared_ptr<HealthCheck> work) {
  if (work->next == work->checks.size()) return finish(*work);
  const Check check = work->checks[work->next].check;
  if (const auto error = known_error(check, work->service.client().progress()); error || check == Check::Disk) {
    work->note(error);
    return run_next(std::move(work));
  }
  if (check != Check::LocalRead && check != Check::QuorumRead) return check_status(std::move(work), check);
  const auto consistency = check == Check::LocalRead ? node::Consistency::Local : node::Consistency::Linearizable;
  Service& service = work->service;
  try_read(service, consistency, [work = std::move(work)](const std::optional<std::string>& error) mutable {
    work->note(error);
    run_next(std::move(work));
  });
}

// Starts all of `checks` for "/readyz", or one of them for a path such as "/readyz/non_learner". Returns false if the
// path does not exist.
bool start_checks(Service& service, CallKey call, const HttpTarget& target, std::string_view root,
                  std::span<const NamedCheck> checks) {
  std::string_view rest = target.path;
  rest.remove_prefix(root.size());
  std::vector<NamedCheck> wanted;
  for (const NamedCheck& check : checks) {
    if (rest.empty() ? !target.has("exclude", check.name) : rest.substr(1) == check.name) wanted.push_back(check);
  }
  if (!rest.empty() && (rest[0] != '/' || wanted.empty())) return false;
  run_next(std::make_shared<HealthCheck>(HealthCheck{.service = service,
                                                     .call = call,
                                                     .path = target.path,
                                                     .checks = std::move(wanted),
                                                     .verbose = target.has("verbose"),
                                                     .report = {}}));
  return true;
}

void answer_health(Service& service, CallKey call, std::string reason) {
  ++(reason.empty() ? service.counts().healthy : service.counts().unhealthy);
  if (reason.empty()) return service.transport().answer(call, text_answer(200, R"({"health":"true","reason":""})"));
  service.log().debug("health check /health failed: {}", reason);
  std::ranges::replace(reason, '"', '\'');
  service.transport().answer(call,
                             text_answer(503, fmt::format("{{\"health\":\"false\",\"reason\":\"{}\"}}\n", reason)));
}

void serve_health(Service& service, CallKey call, HttpTarget target) {
  service.client().status([&service, call, target = std::move(target)](const node::Status& status) {
    for (const store::AlarmChange& alarm : status.alarms) {
      const std::string_view name = alarm.kind == store::AlarmKind::NoSpace ? "NOSPACE" : "CORRUPT";
      if (!target.has("exclude", name)) return answer_health(service, call, fmt::format("ALARM {}", name));
    }
    const bool local = target.has("serializable", "true");
    const std::vector<std::string> stalls = health::errors_of(service.client().progress());
    if (!local && !stalls.empty()) return answer_health(service, call, stalls.front());
    if (!local && status.leader == kNoMember) return answer_health(service, call, "RAFT NO LEADER");
    try_read(service, local ? node::Consistency::Local : node::Consistency::Linearizable,
             [&service, call](const std::optional<std::string>& error) {
               answer_health(service, call, error ? "RANGE ERROR:" + *error : "");
             });
  });
}

// ---- Version and metrics ------------------------------------------------------------------------

// The version that etcd reports for a cluster: the lowest minor version of its members, with patch level 0.
constexpr std::string_view kClusterVersion = kStorageVersion;

constexpr env::Metric kServer{"etcd_server_version", env::MetricKind::Gauge,
                              "Version of etcd whose API this member serves."};
constexpr env::Metric kCluster{"etcd_cluster_version", env::MetricKind::Gauge,
                               "Version of etcd whose API the cluster serves."};
constexpr env::Metric kId{"etcd_server_id", env::MetricKind::Gauge, "Id of this member, in hexadecimal."};

void serve_metrics(Service& service, CallKey call) {
  const auto answer = [&service, call](env::MetricPage page) {
    page.add(kServer, 1, fmt::format("server_version=\"{}\"", kVersion));
    page.add(kCluster, 1, fmt::format("cluster_version=\"{}\"", kClusterVersion.substr(0, kClusterVersion.rfind('.'))));
    page.add(kId, 1, fmt::format("server_id=\"{}\"", service.client().member_id()));
    service.transport().answer(
        call, {.status = 200, .content_type = "text/plain; version=0.0.4; charset=utf-8", .body = page.text()});
  };
  service.options().metrics->gather(service.loop(), service.guard().wrap(answer));
}

PlainAnswer version_answer() {
  return {.status = 200,
          .content_type = "application/json",
          .body = fmt::format(R"({{"etcdserver":"{}","etcdcluster":"{}","storage":"{}"}})", kVersion, kClusterVersion,
                              kStorageVersion)};
}

PlainAnswer nothing_here(std::string_view path) {
  if (path.starts_with("/v3")) return text_answer(404, "the JSON gateway is off here, or its path is not below /v3/\n");
  return text_answer(404, "404 page not found\n");
}

// ---- Targets ------------------------------------------------------------------------------------

int hex_digit(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  const char low = static_cast<char>(c | 0x20);
  return low >= 'a' && low <= 'f' ? low - 'a' + 10 : -1;
}

// Decodes %XX escapes. A '%' without two hexadecimal digits is kept as it is.
std::string decoded(std::string_view text, bool in_query) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    const bool escape =
        text[i] == '%' && i + 2 < text.size() && hex_digit(text[i + 1]) >= 0 && hex_digit(text[i + 2]) >= 0;
    if (escape) {
      out += static_cast<char>(hex_digit(text[i + 1]) * 16 + hex_digit(text[i + 2]));
      i += 2;
    } else {
      out += in_query && text[i] == '+' ? ' ' : text[i];
    }
  }
  return out;
}

}  // namespace

bool HttpTarget::has(std::string_view name) const {
  return std::ranges::any_of(query, [&](const auto& item) { return item.first == name; });
}

bool HttpTarget::has(std::string_view name, std::string_view value) const {
  return std::ranges::any_of(query, [&](const auto& item) { return item.first == name && item.second == value; });
}

HttpTarget parse_target(std::string_view target) {
  const size_t mark = std::min(target.find('?'), target.size());
  HttpTarget out{.path = decoded(target.substr(0, mark), false), .query = {}};
  std::string_view rest = target.substr(std::min(mark + 1, target.size()));
  while (!rest.empty()) {
    const std::string_view item = rest.substr(0, rest.find('&'));
    rest.remove_prefix(std::min(item.size() + 1, rest.size()));
    const size_t equals = std::min(item.find('='), item.size());
    if (item.empty()) continue;
    out.query.emplace_back(decoded(item.substr(0, equals), true),
                           decoded(item.substr(std::min(equals + 1, item.size())), true));
  }
  return out;
}

// As in etcd, only GET is allowed, except for /metrics, which ignores the method.
void serve_http(Service& service, CallKey call, const wire::PlainRequest& request) {
  const HttpTarget target = parse_target(request.path);
  const std::string_view path = target.path;
  const auto later = [&](PlainAnswer answer) {
    service.loop().post(service.guard().wrap(
        [&service, call, answer = std::move(answer)] { service.transport().answer(call, answer); }));
  };
  if (path == "/metrics" && service.options().metrics != nullptr) return serve_metrics(service, call);
  const bool known =
      path == "/health" || path == "/version" || path.starts_with("/livez") || path.starts_with("/readyz");
  if (!known) return later(nothing_here(path));
  if (request.method != "GET") {
    return later({.status = 405, .content_type = std::string(kText), .body = "Method Not Allowed\n", .allow = "GET"});
  }
  if (path == "/version") return later(version_answer());
  if (path == "/health") return serve_health(service, call, target);
  const bool found = path.starts_with("/livez") ? start_checks(service, call, target, "/livez", kLive)
                                                : start_checks(service, call, target, "/readyz", kReady);
  if (!found) later(nothing_here(path));
}

}  // namespace witan::api::etcd
