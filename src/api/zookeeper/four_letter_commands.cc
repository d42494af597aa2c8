#include "api/zookeeper/four_letter_commands.h"

#include <algorithm>
#include <chrono>
#include <map>

#include <fmt/format.h>

#include "api/zookeeper/config_znode.h"
#include "api/zookeeper/metrics.h"
#include "api/zookeeper/path.h"

namespace witan::api::zookeeper {

std::string java_date(WallTime time) {
  using namespace std::chrono;
  constexpr std::string_view kDays[] = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
  constexpr std::string_view kMonths[] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                          "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
  const sys_time<milliseconds> point{milliseconds(time.ms)};
  const sys_days day = floor<days>(point);
  const year_month_day date(day);
  const hh_mm_ss clock(floor<seconds>(point - day));
  return fmt::format("{} {} {:02} {:02}:{:02}:{:02} UTC {}", kDays[weekday(day).c_encoding()],
                     kMonths[static_cast<unsigned>(date.month()) - 1], static_cast<unsigned>(date.day()),
                     clock.hours().count(), clock.minutes().count(), clock.seconds().count(),
                     static_cast<int>(date.year()));
}

std::vector<std::pair<std::string_view, std::vector<store::LeaseId>>> watched_by_path(const WatchListing& watches) {
  std::map<std::string_view, std::vector<store::LeaseId>> by_path;
  for (const WatchListing::Item& item : watches.sessions) {
    for (const std::string& path : item.paths) by_path[path].push_back(item.session);
  }
  return {by_path.begin(), by_path.end()};
}

// ---- texts: every line has ZooKeeper's format, because tools parse these texts

namespace {

using Text = fmt::memory_buffer;

template <class... Args>
void put(Text& out, fmt::format_string<Args...> format, Args&&... args) {
  out.append(fmt::format(format, std::forward<Args>(args)...));
}

std::string hex(int64_t id) { return fmt::format("0x{:x}", static_cast<uint64_t>(id)); }

void put_clients(Text& out, const Report& report, bool brief) {
  for (const ConnectionStatistics& c : report.connections) {
    put(out, " /{}[{}](queued={},recved={},sent={}", c.remote, c.reading ? 1 : 0, c.outstanding, c.received, c.sent);
    if (!brief && c.session.value != 0) {
      put(out, ",sid={},lop={},est={},to={}", hex(c.session.value), c.last_operation, c.established.ms, c.timeout_ms);
      if (c.last_xid >= 0) put(out, ",lcxid={}", hex(c.last_xid));
      put(out, ",lzxid={},lresp={},llat={},minlat={},avglat={},maxlat={}", hex(c.last_zxid),
          c.last_response.ns / 1'000'000, c.last_latency_ms, c.latency.min_ms,
          static_cast<int64_t>(c.latency.average_ms()), c.latency.max_ms);
    }
    put(out, ")\n");
  }
  put(out, "\n");
}

void put_state(Text& out, const Report& report) {
  const ServerStatistics& s = report.statistics;
  put(out, "Latency min/avg/max: {}/{}/{}\n", s.latency.min_ms, java_double(s.latency.average_ms()), s.latency.max_ms);
  put(out, "Received: {}\nSent: {}\nConnections: {}\nOutstanding: {}\n", s.received, s.sent, s.connections,
      s.outstanding);
  put(out, "Zxid: {}\nMode: {}\n", hex(report.zxid), report.server_state());
  put(out, "Node count: {}\n", report.state_stats.znodes + 1);  // ZooKeeper counts the root twice, as "" and as "/"
  if (const auto& leading = report.state_stats.leader; leading && !report.alone()) {
    put(out, "Proposal sizes last/min/max: {}/{}/{}\n", leading->last_proposal, leading->min_proposal,
        leading->max_proposal);
  }
}

// The time at which a connection expires if its client sends nothing after its last reply, rounded up to a tick. In ms
// of the wall clock.
int64_t expiry_of(const ServerInfo& info, const Report& report, const ConnectionStatistics& c) {
  const int64_t tick = std::max<int64_t>(info.options.tick / milliseconds(1), 1);
  int64_t from = c.established.ms;
  if (c.last_response.ns > 0) from = report.wall.ms - (report.now - c.last_response) / milliseconds(1);
  const int64_t timeout_ms = c.session.value == 0 ? info.options.session_within / milliseconds(1) : c.timeout_ms;
  return ((from + timeout_ms) / tick + 1) * tick;
}

void put_connections(Text& out, const ServerInfo& info, const Report& report) {
  std::map<int64_t, std::vector<const ConnectionStatistics*>> by_time;  // ms of the wall clock
  for (const ConnectionStatistics& c : report.connections) by_time[expiry_of(info, report, c)].push_back(&c);
  put(out, "Connections dump:\nConnections Sets ({})/({}):\n", by_time.size(), report.connections.size());
  for (const auto& [when, connections] : by_time) {
    put(out, "{} expire at {}:\n", connections.size(), java_date({when}));
    for (const ConnectionStatistics* c : connections) {
      put(out, "\tip: /{} sessionId: {}\n", c->remote, hex(c->session.value));
    }
  }
}

// The leader lists the latest time at which each session can expire. Another member may have renewed a session just
// now, so the full timeout is assumed for sessions without a connection here. Followers know only the timeouts.
void put_sessions(Text& out, const ServerInfo& info, const Report& report) {
  put(out, "SessionTracker dump:\n");
  if (!report.alone() && !report.view.is_leader) {
    put(out, "Global Sessions({}):\n", report.state_stats.list.size());
    for (const node::StateStats::Session& session : report.state_stats.list) {
      put(out, "{}\t{}ms\n", hex(session.id.value), session.timeout_ms);
    }
    return;
  }
  std::map<int64_t, int64_t> of_connections;  // session -> ms of the wall clock
  for (const ConnectionStatistics& c : report.connections) {
    of_connections[c.session.value] = expiry_of(info, report, c);
  }
  std::map<int64_t, std::vector<int64_t>> by_time;
  const int64_t tick = std::max<int64_t>(info.options.tick / milliseconds(1), 1);
  for (const node::StateStats::Session& session : report.state_stats.list) {
    const auto connected = of_connections.find(session.id.value);
    const int64_t latest = ((report.wall.ms + session.timeout_ms) / tick + 1) * tick;
    by_time[connected == of_connections.end() ? latest : connected->second].push_back(session.id.value);
  }
  put(out, "Session Sets ({})/({}):\n", by_time.size(), report.state_stats.list.size());
  for (const auto& [when, sessions] : by_time) {
    put(out, "{} expire at {}:\n", sessions.size(), java_date({when}));
    for (const int64_t session : sessions) put(out, "\t{}\n", hex(session));
  }
}

template <class Items>
size_t total_paths(const Items& items) {
  size_t total = 0;
  for (const auto& item : items) total += item.paths.size();
  return total;
}

std::string text_of_srvr(const ServerInfo& info, const Report& report) {
  Text out;
  put(out, "Zookeeper version: {}\n", info.version);
  put_state(out, report);
  return to_string(out);
}

std::string text_of_stat(const ServerInfo& info, const Report& report) {
  Text out;
  put(out, "Zookeeper version: {}\nClients:\n", info.version);
  put_clients(out, report, true);
  put_state(out, report);
  return to_string(out);
}

std::string text_of_cons(const Report& report) {
  Text out;
  put_clients(out, report, false);
  return to_string(out);
}

std::string text_of_conf(const ServerInfo& info, const Report& report) {
  const Options& o = info.options;
  Text out;
  put(out, "clientPort={}\nsecureClientPort={}\n", info.client_port, info.secure_client_port);
  put(out, "dataDir={0}\ndataDirSize={1}\ndataLogDir={0}\ndataLogSize={2}\n", info.data_dir,
      std::max<int64_t>(report.machine.snapshot_bytes, 0), std::max<int64_t>(report.machine.log_bytes, 0));
  put(out, "tickTime={}\nmaxClientCnxns={}\nminSessionTimeout={}\nmaxSessionTimeout={}\n", o.tick / milliseconds(1),
      o.max_connections_per_address, o.shortest_session() / milliseconds(1), o.longest_session() / milliseconds(1));
  put(out, "clientPortListenBacklog=-1\nserverId={}\n", info.server_id);
  if (info.quorum_port == 0) return to_string(out);
  // ZooKeeper's only remaining election algorithm has the number 3.
  put(out, "initLimit={}\nsyncLimit={}\nelectionAlg=3\nelectionPort={}\n", info.init_limit, info.sync_limit,
      info.election_port);
  put(out, "quorumPort={}\npeerType={}\nmembership: \n", info.quorum_port, report.view.is_learner ? 1 : 0);
  put(out, "{}\n", config_text(report.members, report.view.members_version));
  return to_string(out);
}

std::string text_of_envi(const ServerInfo& info) {
  Text out;
  put(out, "Environment:\nzookeeper.version={}\n", info.version);
  for (const auto& [name, value] : info.environment) put(out, "{}={}\n", name, value);
  return to_string(out);
}

std::string text_of_mntr(const ServerInfo& info, const Report& report) {
  Text out;
  for (const Metric& metric : metrics(info, report)) {
    put(out, "zk_{}\t", metric.name);
    if (const auto* text = std::get_if<std::string>(&metric.value)) {
      put(out, "{}\n", *text);
    } else if (const auto* number = std::get_if<int64_t>(&metric.value)) {
      put(out, "{}\n", *number);
    } else {
      put(out, "{}\n", java_double(std::get<double>(metric.value)));
    }
  }
  return to_string(out);
}

std::string text_of_dump(const ServerInfo& info, const Report& report) {
  const Root root(info.options.root);
  Text out;
  put_sessions(out, info, report);
  const auto owners =
      std::ranges::count_if(report.state_stats.list, [](const auto& session) { return !session.keys.empty(); });
  put(out, "ephemeral nodes dump:\nSessions with Ephemerals ({}):\n", owners);
  for (const node::StateStats::Session& session : report.state_stats.list) {
    if (session.keys.empty()) continue;
    put(out, "{}:\n", hex(session.id.value));
    for (const Blob& key : session.keys) {
      if (const auto path = root.to_client(key.view())) put(out, "\t{}\n", *path);
    }
  }
  put_connections(out, info, report);
  return to_string(out);
}

std::string text_of_wchs(const Report& report) {
  return fmt::format("{} connections watching {} paths\nTotal watches:{}\n", report.watches.sessions.size(),
                     watched_by_path(report.watches).size(), total_paths(report.watches.sessions));
}

std::string text_of_wchc(const Report& report) {
  Text out;
  for (const WatchListing::Item& item : report.watches.sessions) {
    put(out, "{}\n", hex(item.session.value));
    for (const std::string& path : item.paths) put(out, "\t{}\n", path);
  }
  put(out, "\n");
  return to_string(out);
}

std::string text_of_wchp(const Report& report) {
  Text out;
  for (const auto& [path, sessions] : watched_by_path(report.watches)) {
    put(out, "{}\n", path);
    for (const store::LeaseId session : sessions) put(out, "\t{}\n", hex(session.value));
  }
  put(out, "\n");
  return to_string(out);
}

std::string text_of_dirs(const Report& report) {
  return fmt::format("datadir_size: {}\nlogdir_size: {}\n", std::max<int64_t>(report.machine.snapshot_bytes, 0),
                     std::max<int64_t>(report.machine.log_bytes, 0));
}

// ---- commands -----------------------------------------------------------------------------------

struct Word {
  std::string_view name;
  Wanted wanted;
  std::string (*text)(const ServerInfo& info, const Report& report);
  bool when_not_serving = false;
};

constexpr std::string_view kNotServing = "This ZooKeeper instance is not currently serving requests\n";

constexpr Word kWords[] = {
    {.name = "ruok",
     .wanted = {},
     .text = [](const ServerInfo&, const Report&) { return std::string("imok"); },
     .when_not_serving = true},
    {.name = "isro",
     .wanted = {},
     .text = [](const ServerInfo&, const Report& r) { return r.mode; },
     .when_not_serving = true},
    {.name = "envi",
     .wanted = {},
     .text = [](const ServerInfo& f, const Report&) { return text_of_envi(f); },
     .when_not_serving = true},
    {.name = "srvr", .wanted = {}, .text = text_of_srvr},
    {.name = "stat", .wanted = {.connections = true}, .text = text_of_stat},
    {.name = "cons",
     .wanted = {.connections = true},
     .text = [](const ServerInfo&, const Report& r) { return text_of_cons(r); }},
    {.name = "conf", .wanted = {.members = true, .machine = true}, .text = text_of_conf},
    {.name = "mntr", .wanted = {.machine = true, .metrics = true}, .text = text_of_mntr},
    {.name = "dump", .wanted = {.connections = true, .sessions = true}, .text = text_of_dump},
    {.name = "wchs",
     .wanted = {.watches = true},
     .text = [](const ServerInfo&, const Report& r) { return text_of_wchs(r); }},
    {.name = "wchc",
     .wanted = {.watches = true},
     .text = [](const ServerInfo&, const Report& r) { return text_of_wchc(r); }},
    {.name = "wchp",
     .wanted = {.watches = true},
     .text = [](const ServerInfo&, const Report& r) { return text_of_wchp(r); }},
    {.name = "dirs",
     .wanted = {.machine = true},
     .text = [](const ServerInfo&, const Report& r) { return text_of_dirs(r); }},
    {.name = "srst",
     .wanted = {.reset_server = true},
     .text = [](const ServerInfo&, const Report&) { return std::string("Server stats reset.\n"); }},
    {.name = "crst",
     .wanted = {.reset_connections = true},
     .text = [](const ServerInfo&, const Report&) { return std::string("Connection stats reset.\n"); }},
    // ZooKeeper replies with its digests of every 128th transaction. This server computes a different digest, so the
    // list is empty.
    {.name = "hash", .wanted = {}, .text = [](const ServerInfo&, const Report&) { return std::string(); }},
    // The trace mask is always 0, because this server has no such traces.
    {.name = "gtmk",
     .wanted = {},
     .text = [](const ServerInfo&, const Report&) { return std::string("0"); },
     .when_not_serving = true},
    {.name = "stmk",
     .wanted = {},
     .text = [](const ServerInfo&, const Report&) { return std::string("0"); },
     .when_not_serving = true},
};

}  // namespace

bool is_four_letter_word(std::string_view word) {
  return std::ranges::find(kWords, word, &Word::name) != std::end(kWords);
}

void FourLetterCommands::answer(std::string_view word, Function<void(std::optional<std::string>)> done) {
  const Word* const known = std::ranges::find(kWords, word, &Word::name);
  if (known == std::end(kWords)) return done(std::nullopt);
  const ServerInfo& info = operators_.info();
  if (!info.allows(word)) {
    return done(fmt::format("{} is not executed because it is not in the whitelist.\n", word));
  }
  if (known->wanted.is_private()) {
    operators_.access().note_missing({.api = "zookeeper"}, {auth::kMissingRoot, std::string(word)});
  }
  if (known->wanted.is_private() && operators_.access().enabled()) {
    return done(fmt::format("{} is not executed because access control is on.\n", word));
  }
  if (!known->when_not_serving && operators_.mode() == "null") return done(std::string(kNotServing));
  operators_.survey(known->wanted, [known, &info, done = std::move(done)](const Report& report) mutable {
    done(known->text(info, report));
  });
}

}  // namespace witan::api::zookeeper
