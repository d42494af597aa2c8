// HeldKeys: notices that a key which a session holds was deleted by someone else, such as an operator.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/api.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"

namespace witan::client {

// The keys are read again at each renewal of the lease instead of being watched, so that a short hold costs no
// request. All calls and callbacks run on the loop of the Api.
class HeldKeys {
 public:
  // Keys that were added less than `youth` ago are not read. `api` must outlive this object.
  HeldKeys(Api& api, Duration youth) : api_(api), youth_(youth) {}

  // Calls `on_lost` once, if a read shows that `key` does not have the create revision `created` any more.
  void add(std::string key, Revision created, Function<void()> on_lost);
  // Drops the callback. Ignores an unknown key.
  void remove(const std::string& key, Revision created) { keys_.erase({key, created}); }
  // Reads the keys. An error is ignored, because the next call follows soon.
  void audit(Duration timeout);

 private:
  using Name = std::pair<std::string, Revision>;
  struct Held {
    Instant since;
    Function<void()> on_lost;
  };

  void read(std::vector<Name> names, Duration timeout);
  void on_read(const std::vector<Name>& names, const TxnResponse& response);

  Api& api_;
  const Duration youth_;
  std::map<Name, Held> keys_;
  Guard guard_;
};

}  // namespace witan::client
