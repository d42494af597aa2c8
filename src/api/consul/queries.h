// Queries: serves blocking queries. Equal requests with equal visibility (acl/visibility.h) share one Query, with one
// encoded answer and one entry in the index of topics. So a change costs one encoding however many clients wait, and a
// change of other data costs nothing. Each request keeps its own rights, which are judged again before its answer.
//
// The index of an answer is the revision through which the answer is complete. `index=N` waits for a change after N. A
// timeout answers N again, because clients take any other index for a change. guarantees/consul.md has the rules.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "api/consul/acl/gate.h"
#include "api/consul/recall.h"
#include "api/consul/routes.h"
#include "core/serving/access/trial_rounds.h"
#include "core/store/range_index.h"
#include "foundation/env/turns.h"
#include "services/discovery/live_view.h"

namespace witan::api::consul {

// The parameters that all blocking queries have.
struct QueryOptions {
  store::Revision index;  // 0: do not wait
  Duration wait{};
  std::string_view consistency = "leader";  // or "consistent", or "stale"; only stale is not linearizable
  Duration max_stale{};                     // 0: no limit
  bool cached = false;

  bool stale() const { return consistency == "stale"; }
};
// True for parameters that do not change the body of the answer.
bool is_query_option(std::string_view name);
// Error: Invalid, with Consul's text.
Result<QueryOptions> parse_query_options(const wire::Target& target);

class Queries final : private ViewObserver {
 public:
  // All references must outlive this object.
  struct Parts {
    LiveView& live;
    Gate& gate;
    Encoder& encoder;
    HttpServer& http;
    node::Client* member;  // null in a client agent
  };
  Queries(env::Loop& loop, const Parts& parts, Rng rng);
  ~Queries() override;

  // Answers the request now or later. Error: a parameter is invalid, and the caller must answer.
  Result<> serve(HttpKey key, const Route& route, Request request);
  // Ends the wait of a request as a timeout does. Unknown keys are ignored, also by cancel().
  void end_wait(HttpKey key);
  void end_all_waits();
  // The same for the requests that do not allow a stale answer.
  void end_consistent_waits();
  void cancel(HttpKey key);
  // Refuses the requests that have lost their rights, and answers the blocked requests whose rights have changed.
  void review_access();
  size_t size() const { return waiters_.size(); }

 private:
  struct Query;
  struct Waiter;
  struct Recipient;
  struct Delivery;

  void on_topics(const std::set<std::string>& changed) override;
  void on_replaced() override;
  void on_access() override;
  // The ids of the connections with a waiter.
  std::vector<uint32_t> connections() const;
  // During a trial of access control, notes the rights that the waiter of a connection would lack.
  void try_out(uint32_t connection);

  Result<std::shared_ptr<Query>> share(const Route& route, Request request);
  Waiter* find(HttpKey key);
  // Moves a waiter that is not blocked to the query of its present visibility.
  void regroup(Waiter& waiter);
  enum class Review : uint8_t { Same, Changed, Refused };
  Review review(Waiter& waiter);
  void start(Waiter& waiter);
  void block_or_answer(Waiter& waiter);
  bool has_news(const Query& query, store::Revision index) const;
  // For a query with news. Returns true if the view is only too young to know, and has begun to find out.
  bool start_recall(const Query& query, store::Revision index);
  // Answers the blocked requests of the query that have news, or all of them.
  void release(Query& query, bool all);
  void on_recalled();
  void wake(const std::set<uint32_t>& ids, bool certainly_changed);
  void answer(Waiter& waiter, bool news);
  // Does the work of answer(), but does not start a new encoding. Returns the query that needs one, or null.
  std::shared_ptr<Query> enlist(Waiter& waiter, bool news);
  void encode(const std::shared_ptr<Query>& query);
  void answer_postponed();
  void cache(const std::shared_ptr<Query>& query, EncodedPtr encoded);
  // Sends an answer to its recipients in slices, because DNS and other requests share the loop.
  void deliver(std::vector<Recipient> recipients, const EncodedPtr& encoded);
  // Returns true after the last recipient.
  bool deliver_slice(Delivery& delivery);
  // `rights` are those with which the answer was selected; null while access control is off.
  void finish(Waiter& waiter, const EncodedPtr& encoded, const auth::Rights* rights);

  env::Loop& loop_;
  LiveView& live_;
  Gate& gate_;
  AccessMode mode_;  // of the cached answers
  Encoder& encoder_;
  HttpServer& http_;
  Rng rng_;
  // A query lives while a waiter or the cache owns it, and then removes itself from these three.
  registry::Catalog::Map<std::weak_ptr<Query>> by_text_;
  std::map<uint32_t, std::weak_ptr<Query>> by_id_;
  store::RangeIndex by_topic_;
  uint32_t last_id_ = 0;
  size_t cached_bytes_ = 0;
  std::deque<std::shared_ptr<Query>> cache_;             // oldest first
  std::map<uint32_t, std::unique_ptr<Waiter>> waiters_;  // by connection
  // A query encodes its first rows at once. Further queries wait for the next turn, because other APIs share the loop.
  size_t rows_of_turn_ = 0;
  std::deque<std::pair<HttpKey, bool>> postponed_;  // the arguments of answer()
  env::OncePerTurn next_turn_{loop_, [this] { answer_postponed(); }};
  env::Turns deliveries_{loop_};
  TrialRounds trial_rounds_{loop_, [this] { return connections(); }, [this](uint32_t id) { try_out(id); }};
  std::optional<Recall> recall_;  // of a member
  Guard guard_;
};

}  // namespace witan::api::consul
