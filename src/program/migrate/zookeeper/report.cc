#include "program/migrate/zookeeper/report.h"

#include <array>
#include <cstddef>

#include <fmt/format.h>

#include "foundation/base/json.h"
#include "foundation/base/printable.h"

namespace witan::migrate::zookeeper {
namespace {

std::string_view kind_name(Kind kind) {
  switch (kind) {
    case Kind::Ordinary: return "ordinary";
    case Kind::Ephemeral: return "ephemeral";
    case Kind::Container: return "container";
    case Kind::Ttl: return "ttl";
  }
  return {};
}

std::string hex(int64_t id) { return fmt::format("0x{:x}", static_cast<uint64_t>(id)); }

std::string base64(std::string_view bytes) {
  constexpr std::string_view kDigits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  std::string text;
  text.reserve((bytes.size() + 2) / 3 * 4);
  for (size_t i = 0; i < bytes.size(); i += 3) {
    const size_t n = std::min<size_t>(3, bytes.size() - i);
    uint32_t group = 0;
    for (size_t k = 0; k < 3; ++k) group = group << 8 | (k < n ? static_cast<unsigned char>(bytes[i + k]) : 0);
    for (size_t k = 0; k < 4; ++k) text.push_back(k <= n ? kDigits[group >> (18 - 6 * k) & 63] : '=');
  }
  return text;
}

// Formats `list` as a JSON array, with `element` for each item.
template <class List, class Element>
std::string array(const List& list, Element&& element) {
  std::string json = "[";
  for (const auto& item : list) json += (json.size() > 1 ? "," : "") + element(item);
  return json + "]";
}

struct Totals {
  std::array<uint64_t, 4> by_kind{};
  uint64_t bytes = 0;
};

Totals total(const Imported& imported) {
  Totals totals;
  for (const Znode& znode : imported.znodes) {
    ++totals.by_kind[static_cast<size_t>(znode.kind)];
    totals.bytes += znode.data.size();
  }
  return totals;
}

std::string describe_digests(const Report& report) {
  if (report.verified_zxid == 0) {
    return "none, because the files have no digests (ZooKeeper 3.6 and later write them, unless digest.enabled=false)";
  }
  return fmt::format("the tree matches ZooKeeper's digests, compared {}after {} transactions, last at zxid {}",
                     report.snapshot_digest_compared ? "with the snapshot and " : "", report.digests_compared,
                     hex(report.verified_zxid));
}

std::string report_json(const Report& report) {
  const std::string logs = array(report.logs, [](const LogRead& log) {
    return fmt::format(R"({{"path":{},"transactions":{},"skipped":{},"lastZxid":"{}"}})", json_string(log.path),
                       log.transactions, log.skipped, hex(log.last_zxid));
  });
  std::string counts = array(
      report.transactions, [](const auto& type) { return fmt::format("{}:{}", json_string(type.first), type.second); });
  counts.front() = '{';
  counts.back() = '}';
  return fmt::format(R"("snapshot":{{"path":{},"zxid":"{}","znodes":{},"nodes":{},"sessions":{}}},)"
                     "\n"
                     R"("logs":{},)"
                     "\n"
                     R"("transactions":{},)"
                     "\n"
                     R"("digests":{{"snapshotCompared":{},"transactionsCompared":{},"provenZxid":"{}"}},)"
                     "\n"
                     R"("deadEphemerals":{},)"
                     "\n"
                     R"("notes":{})",
                     json_string(report.snapshot), hex(report.snapshot_zxid), report.snapshot_znodes,
                     report.snapshot_znodes, report.snapshot_sessions, logs, counts, report.snapshot_digest_compared,
                     report.digests_compared, hex(report.verified_zxid), report.dead_ephemerals,
                     array(report.notes, json_string));
}

std::string acl_json(const AclList& list) {
  return array(list, [](const Acl& acl) {
    return fmt::format(R"({{"perms":{},"scheme":{},"id":{}}})", acl.permissions, json_string(acl.scheme),
                       json_string(acl.id));
  });
}

std::string znode_json(const Znode& znode) {
  const Stat& stat = znode.stat;
  const auto visible_cversion = static_cast<int32_t>(2u * static_cast<uint32_t>(stat.cversion) - znode.children);
  return fmt::format(
      R"({{"path":{},"kind":"{}","ttlMs":{},"session":"{}","data":{},"acl":{},"czxid":"{}","mzxid":"{}","pzxid":"{}",)"
      R"("ctime":{},"mtime":{},"version":{},"cversion":{},"aversion":{},"createdChildren":{},"children":{}}})",
      json_string(znode.path), kind_name(znode.kind), znode.ttl_ms, hex(znode.session()),
      znode.data.is_null() ? "null" : json_string(base64(znode.data.view())), znode.acl, hex(stat.czxid),
      hex(stat.mzxid), hex(stat.pzxid), stat.ctime_ms, stat.mtime_ms, stat.version, visible_cversion, stat.aversion,
      stat.cversion, znode.children);
}

}  // namespace

std::string describe(const Imported& imported) {
  const Report& report = imported.report;
  const Totals totals = total(imported);
  std::string text = fmt::format("read {}: {} nodes, {} sessions, zxid {}\n", report.snapshot, report.snapshot_znodes,
                                 report.snapshot_sessions, hex(report.snapshot_zxid));
  for (const LogRead& log : report.logs) {
    text += fmt::format("read {}: {} transactions replayed, {} were in the snapshot", log.path, log.transactions,
                        log.skipped);
    text += log.last_zxid == 0 ? "\n" : fmt::format(", up to zxid {}\n", hex(log.last_zxid));
  }
  for (const auto& [type, count] : report.transactions) text += fmt::format("  {:<24} {}\n", type, count);
  const auto of = [&](Kind kind) { return totals.by_kind[static_cast<size_t>(kind)]; };
  text += fmt::format("nodes: {} ({} ephemeral, {} container, {} TTL), {} bytes of data, {} lists of ACLs\n",
                      imported.znodes.size(), of(Kind::Ephemeral), of(Kind::Container), of(Kind::Ttl), totals.bytes,
                      imported.acls.size());
  text += fmt::format("sessions: {}\nlast zxid: {}\n", imported.sessions.size(), hex(imported.last_zxid));
  if (report.dead_ephemerals > 0) {
    text += fmt::format("left out: {} ephemeral nodes whose sessions had ended\n", report.dead_ephemerals);
  }
  text += fmt::format("digest check: {}\n", describe_digests(report));
  for (const std::string& note : report.notes) text += fmt::format("note: {}\n", printable(note));
  return text;
}

void write_json(const Imported& imported, Function<void(std::string_view)>& write) {
  write(fmt::format("{{\"lastZxid\":\"{}\",\n{},\n", hex(imported.last_zxid), report_json(imported.report)));
  const auto session_json = [](const Session& session) {
    return fmt::format(R"({{"id":"{}","timeoutMs":{}}})", hex(session.id), session.timeout_ms);
  };
  write(fmt::format("\"sessions\":{},\n\"acls\":{},\n\"nodes\":[", array(imported.sessions, session_json),
                    array(imported.acls, acl_json)));
  std::string_view separator = "\n";
  for (const Znode& znode : imported.znodes) {
    write(separator);
    write(znode_json(znode));
    separator = ",\n";
  }
  write("]}\n");
}

}  // namespace witan::migrate::zookeeper
