// PolicyRepair: corrects the stored policies that grant more than their text. Release d5b3b0e has compiled repeated
// lines for `acl` and `operator` into the highest level, whereas the last line counts.
#pragma once

#include <cstdint>
#include <vector>

#include "api/consul/context.h"
#include "core/auth/tables.h"
#include "foundation/env/timer.h"

namespace witan::api::consul {

// Returns the rules of the policy without the rights on `acl` and `operator` that its text does not give.
std::vector<auth::Rule> repaired_rules(const auth::Policy& policy);

// Checks each new version of a policy, because a member of that release may still store policies. Not for a secondary
// datacenter, which copies the rules of the primary.
class PolicyRepair final : private discovery::ViewObserver {
 public:
  // `context` must outlive the object.
  explicit PolicyRepair(Context& context);

 private:
  void on_access() override { check(); }
  void on_replaced() override { check(); }

  void check();
  // The corrected forms of the policies that have changed after checked_.
  std::vector<auth::Policy> corrections(const auth::Tables& tables) const;

  Context& context_;
  uint32_t checked_ = 0;  // a revision of the tables in which all policies were correct
  bool busy_ = false;     // a change or the pause after it is under way
  env::Timer pause_;
  Guard guard_;
};

}  // namespace witan::api::consul
