// Liveness: renews the sessions of one loop (core L6, L7). It reports to the leader which sessions received packets,
// and confirms pings only while the leader acknowledges these reports.
//
// A client can rely on the reply to a ping for this reason. The leader confirms its leadership with a quorum and
// restarts the timeout of each reported session at a time after the report was sent. A ping is answered after a report
// that contains its session was acknowledged. An acknowledged report that is younger than one interval is sufficient,
// because the leader waits one interval longer before it ends a session.
#pragma once

#include <cstdint>
#include <vector>

#include "core/node/client.h"
#include "core/store/types.h"
#include "foundation/base/guard.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"

namespace witan::api::zookeeper {

// Identifies a request in asynchronous calls. A result is dropped if the connection or the request no longer exists.
struct RequestKey {
  uint32_t connection = 0;
  uint64_t request = 0;  // counts within the connection
};

class LivenessSink {
 public:
  virtual ~LivenessSink() = default;
  virtual void on_ping_confirmed(RequestKey ping) = 0;
  virtual void on_session_ended(store::LeaseId session) = 0;
  // Called repeatedly while no report is acknowledged. `until_next_call` is the time without acknowledgement that will
  // have passed at the next call. The sink closes the connections of sessions that cannot wait so long (core L6a), and
  // returns whether any session remains.
  virtual bool on_unacknowledged(Duration until_next_call) = 0;
};

class Liveness {
 public:
  struct Options {
    Duration interval;             // between reports
    Duration acknowledged_within;  // time without acknowledgement before the first on_unacknowledged()
  };
  Liveness(env::Loop& loop, node::Client& client, LivenessSink& sink, const Options& options);
  ~Liveness();
  Liveness(const Liveness&) = delete;
  Liveness& operator=(const Liveness&) = delete;

  // Includes the session in the next report, because its client sent a packet.
  void renew(store::LeaseId session);
  // Returns whether the ping can be answered now. If not, on_ping_confirmed() follows, unless the connection is closed
  // first. Requires: renew() was called for the session in this round. `reported` is the last earlier round in which
  // renew() was called for the session; 0: none.
  bool ping(RequestKey key, uint64_t reported);

  // Incremented with each report. One call of renew() for each session and round is sufficient.
  uint64_t round() const { return round_; }

 private:
  void schedule(Duration apart);
  void send();
  void on_answer(const node::Answer<std::vector<store::LeaseId>>& answer);
  void start_deadline(Instant until);
  void on_deadline();
  void notify_unacknowledged();
  void clear();

  env::Loop& loop_;
  node::Client& client_;
  LivenessSink& sink_;
  const Options options_;
  std::vector<store::LeaseId> active_;      // for the next report; may contain duplicates
  std::vector<store::LeaseId> reported_;    // in the report in progress
  std::vector<RequestKey> waiting_pings_;   // answered after the next report
  std::vector<RequestKey> reported_pings_;  // answered after the report in progress
  uint64_t round_ = 1;
  bool in_progress_ = false;         // a report is not answered yet
  Instant sent_{};                   // when the last report was sent
  uint64_t sent_round_ = 0;          // the round of the last report
  Instant due_{};                    // when the next report is sent, while timer_ runs
  Instant acknowledged_{};           // when the last acknowledged report was sent
  uint64_t acknowledged_round_ = 0;  // the round of the last acknowledged report
  // Start of the time without acknowledgement; never: no session waits.
  Instant unacknowledged_since_ = Instant::never();
  env::TimerId timer_ = 0;
  env::TimerId deadline_timer_ = 0;
  Guard guard_;
};

}  // namespace witan::api::zookeeper
