// Configured: makes the catalog equal to the Definitions of this process, at its start and after each reload.
//
// The records have the origin "file:<name>", so a record of this origin without a definition is deleted. Each
// definition is one transaction, because the size of a transaction is limited.
//
// The release 2e35ca0 chose the node by the address of the process, so defined records may be on a *former node*. They
// move to the node of the process with the status of their checks. While a session depends on a check of the former
// node, they stay there, because a session cannot change its node.
#pragma once

#include <cstddef>
#include <vector>

#include "foundation/base/guard.h"
#include "foundation/base/lasting_warning.h"
#include "foundation/base/log.h"
#include "foundation/env/timer.h"
#include "services/discovery/committer.h"
#include "services/discovery/registration.h"

namespace witan::discovery {

// The services come first, because a check may name one. Error: Invalid, with the definition and the reason.
Result<std::vector<Registration>> parse_definitions(const Definitions& definitions);

// Error: Invalid, if the catalog would refuse a check of `definitions` because of its id or its service.
Result<> check_references(const View& view, const Definitions& definitions);

class Configured {
 public:
  using Scripts = registry::Catalog::Map<registry::Texts>;  // commands, by the key of their check

  // `loop` and `committer` must outlive this object. `on_scripts` receives the scripts of each new set of definitions.
  Configured(env::Loop& loop, Committer& committer, Function<void(Scripts)> on_scripts, Logger log);

  // Replaces the definitions, which parse_definitions() must accept. The work is repeated until the cluster has taken
  // it. `done` runs once: when the work is complete, with the first definition that was refused; or at the first failed
  // attempt; or when other definitions replace these.
  void set(const Definitions& definitions, Function<void(Result<>)> done);
  // True if no work is left.
  bool settled() const { return step_ == steps(); }

 private:
  // Step 0 writes the node, step 1 deletes and moves, and each further step registers one definition.
  size_t steps() const { return 2 + registrations_.size(); }
  void run_step();
  Result<> plan(Draft& draft);
  void on_step(const Result<>& result);
  void finish(Result<> result);

  Committer& committer_;
  Function<void(Scripts)> on_scripts_;
  const Logger log_;
  LastingWarning refused_{log_, "definitions_not_loaded", LogLevel::Error};
  Definitions definitions_;
  std::vector<Registration> registrations_;
  size_t step_ = 2;
  bool step_has_more_ = false;  // the step must run again, because it is too large for one transaction
  bool running_ = false;        // the committer has a step
  bool replaced_ = false;       // that step belongs to earlier definitions
  Result<> first_refusal_;
  Function<void(Result<>)> done_;
  env::Timer retry_;
  Guard guard_;
};

}  // namespace witan::discovery
