// FirstStartCheck: asks the members of the initial cluster whether an empty member has run before (core M1g). A
// majority of such members would otherwise found the cluster a second time, and serve an empty store.
#pragma once

#include <string>

#include "core/node/founding/peer_messenger.h"
#include "core/node/identity.h"

namespace witan::node::founding {

class FirstStartCheck {
 public:
  // `self` is the identity that the empty directory would get. `done` runs once and later, within a few seconds, and
  // must not destroy this object. Error: Exists, with the next step. A silent member is no error.
  FirstStartCheck(const Options& options, const Environment& environment, Identity self, Function<void(Result<>)> done);

 private:
  void judge(const ServerReport& report);

  const Identity self_;
  const std::string peer_url_;
  Function<void(Result<>)> done_;
  PeerMessenger messenger_;
  size_t unanswered_ = 0;
  Result<> result_;
};

}  // namespace witan::node::founding
