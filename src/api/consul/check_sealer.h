// CheckSealer: seals the secrets of the checks that an earlier release or a client of etcd has stored in plain text.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "api/consul/context.h"
#include "foundation/env/timer.h"

namespace witan::api::consul {

// Gives the cluster its auth::Settings::sealing_secret, unless it has one. Errors: those of TableChanges::run().
void store_sealing_secret(Context& context, Function<void(Result<>)> done);

// Runs on each member. The leader acts first, and the other members act later, because a leader may have no registry.
class CheckSealer final : private discovery::ViewObserver {
 public:
  // Also lets the committer of `context` store the secret.
  explicit CheckSealer(Context& context);

 private:
  void on_key(std::string_view key) override;
  // Starts the next transaction after `delay`, if any key is left.
  void schedule(Duration delay);
  // Seals the first keys of plain_, and drops the keys that need no write.
  Result<> plan(Draft& draft);

  Context& context_;
  std::set<std::string, std::less<>> plain_;  // the keys that may have plain secrets
  bool busy_ = false;                         // a delay or a transaction is in progress
  env::Timer timer_;
  Guard guard_;
};

}  // namespace witan::api::consul
