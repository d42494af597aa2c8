// TokenSweep: finds the global tokens that the primary datacenter no longer knows, while the secondary cannot
// replicate. Each request carries the secret of the token in question, and so needs no replication token.
//
// The leader checks all tokens in turn, because it does not know which tokens the callers of other members use.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "api/consul/routes.h"

namespace witan::api::consul {

// True if a member that is up to date has refused the token, and not the link.
bool refuses_token(const Result<Reply>& reply);

class TokenSweep {
 public:
  using Done = Function<void(std::vector<std::string> refused_accessors)>;

  // `context` must have a federation, and must outlive the sweep.
  explicit TokenSweep(Context& context) : context_(context) {}

  // Checks the next batch of tokens. A token without an answer stays until the next sweep. `done` runs within this call
  // if no token is due. Requires that the last call is done.
  void check_next(Done done);

 private:
  void on_answer(const std::string& accessor, const Result<Reply>& reply);

  Context& context_;
  std::string last_accessor_;  // of the last batch; empty between two sweeps
  Instant next_sweep_;
  std::vector<WaitPtr> requests_;
  size_t unanswered_ = 0;
  std::vector<std::string> refused_;
  Done done_;
};

}  // namespace witan::api::consul
