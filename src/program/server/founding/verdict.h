// judge(): the next step of a server without data, from the reports of the other servers. No I/O.
// docs/internals/formats/peer.md states the rules, and why they allow only one cluster.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "api/consul/members/server_report.h"

namespace witan::server::founding {

using api::consul::Founder;
using api::consul::ServerReport;

// One request to each known address. Unavailable: no server was reached. After any other error a server may run there.
using Round = std::map<std::string, Result<ServerReport>>;

struct Knowledge {
  ServerReport own;
  std::set<std::string> seeds;     // with the own address
  std::set<std::string> had_data;  // addresses that have reported a cluster, and have not reported an empty disk since
  std::vector<std::string> promised;  // see Candidacy
  uint64_t former_cluster = 0;        // has removed the member whose data is still in the directory; 0: none
  uint64_t former_member = 0;         // the id of that member
};

struct Verdict {
  enum class Step : uint8_t { Wait, Found, Join } step = Step::Wait;
  std::string reason;                // Wait: for the log
  std::vector<Founder> founders;     // Found: the first members. Wait: the list to propose; empty: no new proposal
  std::vector<std::string> members;  // Join: the members that have answered
  bool as_spare = false;             // Join, after the admission: a spare has replaced the former member
};

Verdict judge(const Knowledge& known, const Round& round);

std::vector<std::string> addresses_of(const std::vector<Founder>& founders);

}  // namespace witan::server::founding
