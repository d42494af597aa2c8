// ContextToken: replaces the tokens that an agent has from its context, after `witan grant --renew`.
//
// The new token is used only after the cluster has rejected the old one, so that a wrong file cannot stop an agent.
#pragma once

#include <string>

#include "api/agent/access.h"
#include "api/agent/agent.h"
#include "api/agent/link.h"
#include "api/agent/presence.h"
#include "foundation/base/lasting_warning.h"
#include "foundation/base/log.h"
#include "foundation/env/timer.h"

namespace witan::agent {

class ContextToken {
 public:
  // All must outlive this object.
  struct Parts {
    env::Loop& loop;
    Access& access;
    Link& link;
    Presence& presence;
  };

  ContextToken(Parts parts, TokenSource source, Logger log);

 private:
  void poll();
  void replace_tokens();

  const Parts parts_;
  TokenSource source_;
  const Logger log_;
  LastingWarning unreadable_{log_, "context_unreadable"};
  Result<std::string> last_read_;
  env::Timer timer_;
};

}  // namespace witan::agent
