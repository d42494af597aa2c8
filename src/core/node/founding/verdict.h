// judge(): decides whether a server without data joins a cluster, founds (bootstraps) a new cluster, or waits. No I/O.
//
// Search (search.h) asks all known servers for their reports in rounds, and calls judge() after each round. The danger
// is that the same servers found two clusters. So an existing cluster always has precedence, and a new cluster needs
// the agreement of all its first members, the *founders*:
//   1. A server that finds exactly the expected number of empty servers *promises*, on its disk, to found a cluster
//      only with these servers.
//   2. The server *proposes* the list of founders in its own report.
//   3. The server founds the cluster when all founders report the same list.
// Under `consul agent`, the promise names addresses. With a cluster file, servers may change their addresses, so the
// promise names the UUIDs of data directories. docs/internals/formats/peer.md explains why these rules are safe.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "core/node/founding/server_report.h"

namespace witan::node::founding {

// The answers to one request to each known address, by address. The error Unavailable means that no server was reached.
// After any other error, a server may be running at the address.
using Round = std::map<std::string, Result<ServerReport>>;

// The configuration of this server, its promise, and the results of earlier rounds.
struct BootstrapState {
  ServerReport own;
  std::set<std::string> seeds;  // the configured addresses, and this server's address
  // The names of the servers that have reported a cluster, and have not reported an empty disk since, by address.
  std::map<std::string, std::string> had_data;
  std::vector<std::string> promised;  // the promised addresses; empty before the promise
  uint64_t former_cluster = 0;        // the cluster of a removed member whose data is still in the directory; 0: none
  uint64_t former_member = 0;         // the id of that member
  // With a cluster file, the promise is `own.founders`, and binds directories instead of addresses.
  bool has_cluster_file = false;
  std::set<std::string> named_founders{};  // empty: any `own.expect` servers
  uint64_t abandoned_cluster = 0;          // was replaced by a recovery, so its members do not count; 0: none
  uint64_t restore_source = 0;             // as in Lineage; 0: no --restore-from
  std::set<std::string> seed_addresses{};  // the seeds of the cluster file, and their addresses in this round
  std::string advice{};                    // for a server that may only join, and finds no cluster
};

struct Verdict {
  enum class Step : uint8_t { Wait, Found, Join } step = Step::Wait;
  std::string reason;                // Wait: for the log
  std::vector<Founder> founders;     // Found: the first members. Wait: the list to propose; empty: no new proposal
  std::vector<std::string> members;  // Join: the members that have answered
  uint64_t cluster_id = 0;           // Join
  std::string admission{};           // Join: the answer of the cluster that has added this server
  bool is_void = false;              // Wait: no founder has data, and the promised list can never be agreed on
  Lineage lineage{};                 // Join
};

Verdict judge(const BootstrapState& known, const Round& round);

std::vector<std::string> addresses_of(const std::vector<Founder>& founders);

}  // namespace witan::node::founding
