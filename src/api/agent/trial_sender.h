// TrialSender: during a trial of access control, passes the needs of the requests that the agent answers itself to a
// member, which has the rights and the report. No request waits for that.
#pragma once

#include <cstddef>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "api/agent/link.h"

namespace witan::agent {

class TrialSender {
 public:
  // Further needs are dropped. Equal needs wait once, so only an outage fills the queue.
  static constexpr size_t kMaxWaitingBytes = size_t{1} << 20;

  // `link` must outlive this object.
  explicit TrialSender(Link& link) : link_(link) {}

  // See api::consul::RemoteAccess::try_out().
  void add(const std::string& token, std::string needs);

 private:
  // Sends one of the waiting needs, unless a request is in progress.
  void send_next();

  Link& link_;
  std::set<std::pair<std::string, std::string>> waiting_;  // tokens with their needs
  size_t waiting_bytes_ = 0;
  std::unique_ptr<env::Operation> request_;
};

}  // namespace witan::agent
