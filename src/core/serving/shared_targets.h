// SharedTargets: the receivers of connections, for any number of listeners.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "foundation/env/network.h"

namespace witan::api {

class SharedTargets {
 public:
  explicit SharedTargets(std::vector<env::AcceptTarget> targets)
      : targets_(std::make_shared<std::vector<env::AcceptTarget>>(std::move(targets))) {}

  // Returns the targets for one more listener. They keep the receivers alive.
  std::vector<env::AcceptTarget> share() const {
    std::vector<env::AcceptTarget> more;
    more.reserve(targets_->size());
    for (env::AcceptTarget& target : *targets_) {
      more.push_back({target.loop, [owner = targets_, &target](std::unique_ptr<env::Connection> connection) {
                        target.on_accept(std::move(connection));
                      }});
    }
    return more;
  }

 private:
  std::shared_ptr<std::vector<env::AcceptTarget>> targets_;
};

}  // namespace witan::api
