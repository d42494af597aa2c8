// Search: the rounds of requests by which a server without data finds its cluster, or the other founders of one.
#pragma once

#include <list>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "api/consul/member_client.h"
#include "foundation/base/log.h"
#include "foundation/env/timer.h"
#include "program/server/founding/candidacy.h"
#include "program/server/founding/verdict.h"

namespace witan::server::founding {

class Search {
 public:
  // All references must outlive the search.
  struct Parts {
    env::Loop& loop;
    env::Network& peers;
    env::Disk& disk;
    std::string directory;  // has the candidacy of `known`
    Logger log;
  };

  // `done` runs once, with a verdict to found a cluster; or with a verdict to join, after a cluster has added this
  // server as a learner; or with an error of the disk. It must not destroy the search. Until then the search waits
  // without a limit, and logs its reasons.
  Search(Parts parts, Knowledge known, Function<void(Result<Verdict>)> done);

  // Returns the report for the server at the address `from`, which is asked in the next round.
  const ServerReport& report_to(std::string_view from);

 private:
  struct Call {
    Call(const Parts& parts, env::Address address) : client(parts.loop, parts.peers, std::move(address)) {}
    api::consul::MemberClient client;
    std::unique_ptr<env::Operation> operation;
  };

  void call(const std::string& address, const std::string& request, Duration timeout,
            Function<void(Result<std::string>)> done);
  void begin_round();
  void end_round();
  void learn(const std::string& address);
  Result<> propose(const std::vector<Founder>& founders);
  void ask_to_join(Verdict verdict);
  void wait(const std::string& reason);

  const Parts parts_;
  Knowledge known_;
  Function<void(Result<Verdict>)> done_;
  std::set<std::string> learned_;  // asked in the next round, and forgotten if they do not answer
  Round round_;
  std::list<Call> calls_;  // in progress
  size_t join_attempts_ = 0;
  std::string reason_;  // of the wait
  Instant reason_since_;
  Instant logged_;
  env::Timer timer_;
};

}  // namespace witan::server::founding
