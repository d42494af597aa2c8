// Search: the rounds of requests by which a server without data finds its cluster, or the other founders of one.
//
// judge() (verdict.h) decides after each round, and the search carries the verdict out. A *proposal* is the list of
// founders in this server's report. A *promise* limits all later proposals, so that the server cannot help to found two
// clusters. The *candidacy* is the file that keeps the promise and the UUID of the data directory over a restart.
//   - Under `consul agent`, the server promises addresses (`promised`). Its proposal has the present names and UUIDs
//     at these addresses, and may change.
//   - With a cluster file (docs/internals/formats/cluster-file.md), servers may move, so the server promises the whole
//     proposal (`own.founders`). Only such a promise can become *void*: a founder has a new UUID or another list, and
//     can never agree. The server then withdraws the promise, and begins again.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "core/node/founding/candidacy.h"
#include "core/node/founding/verdict.h"
#include "foundation/base/guard.h"
#include "foundation/base/log.h"
#include "foundation/env/name_service.h"
#include "foundation/env/timer.h"

namespace witan::node::founding {

// Carries the two requests of a search. The callbacks run later, and not after the messenger's end.
class Messenger {
 public:
  virtual ~Messenger() = default;
  // Errors: as in Round.
  virtual void ask_report(const env::Address& server, const Founder& self,
                          Function<void(Result<ServerReport>)> done) = 0;
  // The result becomes Verdict::admission. An error is the reason to ask again.
  virtual void ask_to_join(const env::Address& member, uint64_t cluster_id, const BootstrapState& known,
                           Function<void(Result<std::string>)> done) = 0;
};

class Search {
 public:
  // All references must outlive the search.
  struct Parts {
    env::Loop& loop;
    Messenger& messenger;
    env::Disk& disk;
    std::string directory;  // has the candidacy of `known`
    Logger log;
    env::NameService* names = nullptr;
    uint64_t seed = 0;  // for the UUID after a void promise
    // Returns the text on which the founders must agree, in place of the token in `known`. Runs at most once, and only
    // if this server may really become a founder, because the function may read a whole backup. Null: the token is
    // known.
    Function<Result<std::string>()> find_token{};
    Instant earliest_promise{};  // until then, the server only listens for members that it does not know
  };

  // `done` runs once, with a verdict to found a cluster; or with a verdict to join, after a cluster has added this
  // server as a learner; or with an error of the disk. It must not destroy the search. Until then the search waits
  // without a limit, and logs its reasons.
  Search(Parts parts, BootstrapState known, Function<void(Result<Verdict>)> done);

  // Returns the report for the server at the address `from`, which is asked in the next round.
  const ServerReport& report_to(std::string_view from);
  const ServerReport& own() const { return known_.own; }
  const std::string& reason() const { return reason_; }

 private:
  void begin_round();
  // Asks the seeds, their addresses in `resolved`, and all other known servers.
  void ask_all(const std::set<std::string>& resolved);
  void end_round();
  // Drops the reports of a cluster that has only called this server, such as a drill, if the seeds lead to another one.
  void ignore_clusters_outside_seeds();
  void learn_from_round();
  void note_data(const std::string& address, const ServerReport& report);
  void learn(const std::string& address);
  Result<> settle_token();
  // Makes or withdraws a promise, as a verdict to wait demands.
  Result<> update_promise(const Verdict& verdict);
  // Takes a new UUID, because the promise of a UUID never changes. That is as safe as the loss of the disk, because
  // this server has no data and has never voted.
  Result<> withdraw_promise();
  Result<> store() const;
  void ask_to_join(Verdict verdict);
  void wait(const std::string& reason);

  Parts parts_;
  BootstrapState known_;
  const std::set<std::string> listed_seeds_ = known_.seeds;
  const std::set<std::string> seeds_of_file_ = known_.seed_addresses;  // without this server, unless the file lists it
  Function<void(Result<Verdict>)> done_;
  env::SeedResolver resolver_{parts_.loop, parts_.names};
  std::set<std::string> learned_;  // asked in the next round, and forgotten if they do not answer
  Round round_;
  size_t unanswered_ = 0;
  size_t join_attempts_ = 0;
  std::string reason_;  // of the wait
  Instant reason_since_;
  Instant logged_;
  env::Timer timer_;
  Guard guard_;
};

}  // namespace witan::node::founding
