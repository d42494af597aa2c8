// Election: programs on several machines choose one leader among them.
//
//   witan::Election election(session, "/leaders/scheduler");
//   election.run("10.0.0.5:9000", stop, [](auto& lead) { schedule(lead.fencing_token(), lead.stop_token()); });
#pragma once

#include <memory>
#include <stop_token>
#include <string>

#include "witan/callable.h"
#include "witan/client.h"
#include "witan/export.h"
#include "witan/holding.h"
#include "witan/result.h"
#include "witan/session.h"
#include "witan/wait.h"

namespace witan {

// Held from Election::campaign() until its destruction, which resigns. Read the comment of Holding first.
class WITAN_API Leadership : public Holding {
 public:
  // Replaces the value that observers see. Errors: Refused if the leadership is lost.
  Result<> proclaim(std::string value) const;

 private:
  friend class Election;
  friend struct library::Access;
  using Holding::Holding;
};

struct Leader {
  std::string value;           // as given to campaign() or proclaim()
  Revision fencing_token = 0;  // of its leadership

  friend bool operator==(const Leader&, const Leader&) = default;
};

// The name of an election. The first to campaign is the first to lead. Programs that use etcd's Go package
// `concurrency`, or `etcdctl elect`, take part in the same elections.
class WITAN_API Election {
 public:
  // Nothing else may be stored below "<name>/".
  Election(const Session& session, std::string name);

  // Waits for the leadership. `value` tells observers how to reach the leader. Errors: as Mutex::lock().
  Result<Leadership> campaign(std::string value, const Wait& wait) const;
  // The callback form: as that of Mutex::lock().
  void campaign(std::string value, const Wait& wait, Callback<Leadership> done) const;

  // Campaigns and calls `lead` on this thread, again and again, until `stop` is requested. `lead` should return soon
  // after its stop_token() was asked to stop, which happens when the leadership is lost or `stop` is requested. The
  // leadership ends when `lead` returns. If `lead` keeps returning at once, the campaigns slow down to one a second.
  // Returns an error only if a new campaign would fail in the same way.
  Result<> run(std::string value, std::stop_token stop, const Callable<void(Leadership&)>& lead) const;

  // Calls `on_change` with the present leader, and then with every later leader and value. The error NotFound says that
  // there is no leader now; any other error ends the observation. Changes that follow each other quickly may be left
  // out.
  [[nodiscard]] Watch observe(Callback<Leader> on_change) const;

 private:
  std::shared_ptr<library::SessionState> session_;
  std::string name_;
};

}  // namespace witan
