// InitialEntries: creates the config entries of a member's configuration that the cluster lacks, once at each start of
// the member. An entry that exists is never changed, as in Consul.
#pragma once

#include <span>
#include <string>

#include "api/consul/context.h"
#include "foundation/base/lasting_warning.h"
#include "foundation/env/timer.h"

namespace witan::api::consul {

class InitialEntries {
 public:
  // `entries` are bodies of PUT /v1/config. Both arguments must outlive the object.
  InitialEntries(Context& context, std::span<const std::string> entries);

 private:
  void create_next();
  void finish(const Result<>& created);

  Context& context_;
  std::span<const std::string> waiting_;
  LastingWarning failure_{context_.log, "settings_not_stored"};
  LastingWarning skipped_{context_.log, "settings_not_stored"};
  env::Timer timer_;
  Guard guard_;
};

}  // namespace witan::api::consul
