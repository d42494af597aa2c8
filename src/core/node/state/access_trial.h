// AccessTrial: the findings of this member during a trial of access control. They are kept in memory only, and never
// influence a request. Runs on the state's loop.
#pragma once

#include <memory>
#include <string_view>

#include "core/auth/trial.h"
#include "core/node/ports/consensus_port.h"
#include "core/node/ports/remote.h"
#include "core/node/state/known_members.h"
#include "core/store/store.h"
#include "foundation/base/function.h"
#include "foundation/base/log.h"
#include "foundation/env/loop.h"

namespace witan::node {

class AccessTrial {
 public:
  // Both references must outlive this object. A snapshot may replace the store.
  AccessTrial(env::Loop& loop, const std::unique_ptr<store::Store>& store, Logger logger);

  bool is_running() const { return store_->access()->settings.trial; }
  // Must be called after each change of the tables. Forgets the findings of a trial that has ended.
  void on_access();

  // Notes the rights that the caller lacks for an encoded proposal or read.
  void try_command(const auth::TriedCaller& caller, std::string_view command);
  // Notes the rights that the caller lacks on the keys of a lease.
  void try_lease(const auth::TriedCaller& caller, auth::Verb verb, store::LeaseId lease);
  // See Client::try_session().
  void try_session(const auth::TriedCaller& caller, store::LeaseId session);
  void note(const auth::TriedCaller& caller, const auth::MissingRights& missing);

  // See Client::trial_report(). `done` may run within this call.
  void collect(const Remote<ConsensusPort>& consensus, const KnownMembers& members, bool clear,
               Function<void(auth::TrialReport)> done);
  // Returns the reply to a call of the kind Trial.
  Blob answer(std::string_view request);

 private:
  // Returns this member's findings.
  auth::TrialReport own_report(bool clear);
  // Forgets all findings, and begins a new time of observation.
  void restart_log();

  env::Loop& loop_;
  const std::unique_ptr<store::Store>& store_;
  const Logger logger_;
  bool was_running_ = false;  // at the last on_access()
  auth::TrialLog log_;
  Instant log_begin_;  // log_ has all findings since then
};

}  // namespace witan::node
