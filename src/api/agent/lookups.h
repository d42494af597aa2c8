// Lookups: answers DNS in a client agent, from parts of the catalog that it fetches from a member.
//
// Each query has its parts confirmed by the member, which costs few bytes while they are unchanged. If the member is
// slow or gone, the last known parts answer all types and tags of their names.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "api/agent/access.h"
#include "api/agent/guarded_lists.h"
#include "api/agent/last_answers.h"
#include "api/agent/link.h"
#include "foundation/env/timer.h"
#include "services/dns/part.h"
#include "services/dns/server.h"

namespace witan::agent {

class Lookups final : public dns::Answerer {
 public:
  // Further queries get the last known answer at once, or else SERVFAIL.
  static constexpr size_t kMaxWaitingQueries = 4096;
  static constexpr size_t kMaxFetches = 256;

  // All references must outlive this object.
  struct Parts {
    Link& link;
    LastAnswers& answers;
    Access& access;
    GuardedLists& guarded;
  };
  Lookups(env::Loop& loop, const Parts& parts, const discovery::Options& options, Rng rng);

  std::string answer(std::string_view message, dns::DnsTransport transport, Function<Deferred()> defer) override;
  // Must be called after a change of the datacenter in the options, because records contain that name.
  void forget_records() { resolver_.clear(); }

 private:
  // A part is named by the parameter that fetches it: "service=web".
  struct Query {
    std::string message;
    dns::DnsTransport transport = dns::DnsTransport::Udp;
    std::set<std::string> confirmed;  // parts
    Deferred respond;
  };
  struct Part : dns::Part {
    size_t bytes = 0;
    uint64_t used = 0;
    std::optional<ReadRights> rights;  // none: the part answers only the queries that have waited for it
  };
  struct Fetch {
    explicit Fetch(env::Loop& loop) : timer(loop) {}
    std::vector<Query> queries;
    std::string token;
    std::optional<ReadRights> rights;  // of `token`, when the request was sent
    bool overdue = false;              // later queries do not wait
    std::unique_ptr<env::Operation> request;
    env::Timer timer;
  };

  // Returns the response, or sets `missing` to the part for which the query must wait.
  std::string resolve(const Query& query, std::string& missing);
  // False during an outage and at the limits, when the last known part must answer.
  bool may_wait_for(const std::string& name) const;
  // Adds the query to the fetch of the part, and starts that fetch if there is none.
  void wait_for(const std::string& name, Query query);
  void send(const std::string& name, Fetch& fetch);
  // Stores the text of the part among the last answers, which outlast a restart.
  void keep(const std::string& name, const Part& part, const std::string& json);
  // The service of a part that is guarded; otherwise empty.
  std::string guarded_service(const std::string& name) const;
  void on_fetched(const std::string& name, Result<wire::Http1Answer> answer);
  // Resolves the queries that have waited for the part. Each may then wait for a further part.
  void resume(const std::string& name, std::vector<Query> queries);
  // The part, parsed from the last answers if necessary; null if it is unknown or the rights have changed.
  const Part* find_part(const std::string& name);
  // Returns null, and changes nothing, if the text is unreadable.
  const Part* set_part(const std::string& name, std::string_view json, std::optional<ReadRights> rights);
  void drop_part(const std::string& name);
  // Drops the least recently used parts above the limits.
  void drop_unused_parts();

  env::Loop& loop_;
  Link& link_;
  LastAnswers& answers_;
  Access& access_;
  GuardedLists& guarded_;
  const env::MemoryBudget memory_;
  dns::DnsResolver resolver_;
  std::map<std::string, Part> parts_;  // the recently used ones, parsed
  size_t part_bytes_ = 0;
  uint64_t uses_ = 0;
  std::map<std::string, Fetch> fetches_;  // by part
  size_t waiting_ = 0;                    // queries in `fetches_`
};

}  // namespace witan::agent
