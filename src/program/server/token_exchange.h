// TokenExchange: sends the login tokens that are in use to the other members, and receives theirs, so that a client can
// change its member without a new login. The uses are not logged, because a lost use only costs a login.
#pragma once

#include <cstddef>
#include <string>

#include "core/node/node.h"
#include "core/serving/access/options.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/env/timer.h"

namespace witan::server {

// Belongs to the loop of consensus.
class TokenExchange {
 public:
  // All must outlive this object. Requires AccessOptions::token_uses.
  TokenExchange(env::Loop& loop, node::Node& node, const api::AccessOptions& options);

  // `informed` runs when one other member has answered, or all have failed; within this call if there is none.
  void start(Task informed);

 private:
  WallTime now() const { return time_.now(loop_); }
  // Keeps the ClusterTime up to date.
  void follow_clock();
  // Sends the uses at each interval, unless there are none.
  void schedule();
  void send(const std::string& uses);
  void on_answer(const Result<Blob>& answer);

  env::Loop& loop_;
  node::Node& node_;
  api::TokenUses& uses_;
  const env::ClusterTime time_;
  const Duration interval_;
  env::Timer timer_;
  env::Timer clock_timer_;
  Task informed_;  // null after its run
  size_t unanswered_ = 0;
  Guard guard_;
};

}  // namespace witan::server
