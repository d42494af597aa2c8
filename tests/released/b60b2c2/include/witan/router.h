// Router: finds the participants that serve a key of a placement (witan/placement.h), and calls them.
//
//   witan::Router router(client, "/placement/db");
//   auto primary = router.find("user-17");
//   auto reply = router.call(messenger, "user-17", "get", "", 1s);
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "witan/client.h"
#include "witan/export.h"
#include "witan/messenger.h"
#include "witan/placement.h"
#include "witan/result.h"
#include "witan/wait.h"

namespace witan {

namespace library {
class RouterState;
}

// A replica that serves a partition.
struct Route {
  int partition = 0;
  std::string id;       // of the participant
  std::string address;  // ParticipantInfo::address
  std::string state;
  Revision fencing_token = 0;  // in a state with a bound

  friend bool operator==(const Route&, const Route&) = default;
};

struct RouteOptions {
  // A replica in this state or in an earlier state of the model may answer; empty: the first state. The calls of a
  // router go to such replicas in turn.
  std::string state{};
  // The call may run more than once, so it is also sent again after a broken connection, and when its participant loses
  // the replica without having answered.
  bool idempotent = false;
};

// The results of Router::scatter(), by partition.
struct Scattered {
  struct Part {
    std::vector<std::string> keys;
    Result<Reply> reply;
  };
  std::map<int, Part> parts;
  std::vector<std::string> missing;  // the keys of the parts with an error
};

// Follows the replicas of a placement, and keeps its last table while no server answers. The table can be out of date,
// so a participant must check each request (Participant::enter()). Copies share the table. All functions may be called
// from any thread.
//
// Errors of all functions: NotFound if the placement does not exist; Corrupt if its definition is unreadable and no
// earlier one is known; Refused without permissions; Unavailable if no server has answered when the wait ends. Without
// a Wait, a function waits for the timeout of the client.
class WITAN_API Router {
 public:
  Router(const Client& client, const std::string& name);

  Result<int> partitions() const;
  Result<int> partition_of(std::string_view key) const;

  // A replica of the key's partition in the first state of the model. Waits while there is none. Errors: Timeout.
  Result<Route> find(std::string_view key) const;
  Result<Route> find(std::string_view key, const Wait& wait) const;
  // The replicas that serve a partition now, by state and then by id. Errors: Invalid for an unknown partition.
  Result<std::vector<Route>> replicas(int partition) const;

  // Calls `on_change` with all partitions as soon as the table is known, and then with the partitions whose replicas
  // have changed since the last call. The callback also gets the errors above, and continues after them as long as
  // the router exists.
  [[nodiscard]] Watch subscribe(Callback<std::vector<int>> on_change) const;

  // Calls the handler of Participant::handle() for the key's partition. `messenger` is of the participants' group, and
  // need not be started. Until the wait ends, a call that certainly did not run is sent again to the present owner.
  // Errors: as Messenger::call(); Unavailable if no owner took the call in time; Invalid for an unknown state. The keys
  // count against kMaxCallBody.
  Result<Reply> call(const Messenger& messenger, std::string key, std::string method, std::string body,
                     const Wait& wait, RouteOptions options = {}) const;
  void call(const Messenger& messenger, std::string key, std::string method, std::string body, const Wait& wait,
            RouteOptions options, Callback<Reply> done) const;

  // As call(), once for each partition that has some of the keys, with these keys. Only the calls that did not run are
  // sent again. Returns when all partitions have a result.
  Result<Scattered> scatter(const Messenger& messenger, std::vector<std::string> keys, std::string method,
                            std::string body, const Wait& wait, RouteOptions options = {}) const;
  void scatter(const Messenger& messenger, std::vector<std::string> keys, std::string method, std::string body,
               const Wait& wait, RouteOptions options, Callback<Scattered> done) const;

 private:
  std::shared_ptr<library::RouterState> state_;
};

}  // namespace witan
