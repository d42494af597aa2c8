// judge(): the next step of a server without data, from the reports of the other servers. No I/O.
// docs/internals/formats/peer.md states the rules, and why they allow only one cluster.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "core/node/founding/server_report.h"

namespace witan::node::founding {

// One request to each known address. Unavailable: no server was reached. After any other error a server may run there.
using Round = std::map<std::string, Result<ServerReport>>;

struct Knowledge {
  ServerReport own;
  std::set<std::string> seeds;  // with the own address
  // The names of the servers that have reported a cluster, and have not reported an empty disk since, by address.
  std::map<std::string, std::string> had_data;
  std::vector<std::string> promised;  // see Candidacy
  uint64_t former_cluster = 0;        // has removed the member whose data is still in the directory; 0: none
  uint64_t former_member = 0;         // the id of that member
  // With a cluster file, the promise is `own.founders`, and binds directories instead of addresses.
  bool has_cluster_file = false;
  std::set<std::string> named_founders{};  // empty: any `own.expect` servers
  uint64_t abandoned_cluster = 0;          // was replaced by a recovery, so its members do not count; 0: none
};

struct Verdict {
  enum class Step : uint8_t { Wait, Found, Join } step = Step::Wait;
  std::string reason;                // Wait: for the log
  std::vector<Founder> founders;     // Found: the first members. Wait: the list to propose; empty: no new proposal
  std::vector<std::string> members;  // Join: the members that have answered
  uint64_t cluster_id = 0;           // Join
  std::string admission{};           // Join: the answer of the cluster that has added this server
  bool is_void = false;              // Wait: no founder has data, and the promised list can never be agreed on
};

Verdict judge(const Knowledge& known, const Round& round);

std::vector<std::string> addresses_of(const std::vector<Founder>& founders);

}  // namespace witan::node::founding
