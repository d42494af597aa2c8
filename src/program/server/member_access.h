// MemberAccess: the parts of access control that the front ends of a member share: the threads for logins, the keys
// for JWTs, the counters of the limits, the audit log, and the log of denials.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "api/zookeeper/options.h"
#include "core/serving/access/options.h"
#include "core/serving/access/setup.h"
#include "foundation/base/log.h"
#include "foundation/os/line_file.h"
#include "foundation/os/loop.h"
#include "program/server/denial_log.h"
#include "program/settings/config.h"

namespace witan::server {

// Must outlive the front ends.
class MemberAccess {
 public:
  explicit MemberAccess(env::ClusterTime time = {}) { options_.time = std::move(time); }

  // Reads the files that the configuration names. Errors: Io and Invalid, with the flag.
  Result<> open(const config::Config& config, const Logger& log);
  // Must be called before the API loops are destroyed, because the threads post to them.
  void stop() {
    for (os::LoopThread& thread : hashing_) thread.stop();
    if (tickets_) tickets_->stop();
  }
  void add_kerberos(api::zookeeper::Options& options);

  const api::AccessOptions& options() const { return options_; }
  const api::AccessWishes& wishes() const { return wishes_; }

 private:
  std::deque<os::LoopThread> hashing_;
  api::zookeeper::KerberosAcceptor kerberos_;
  std::optional<os::LoopThread> tickets_;  // only with `kerberos_`
  std::unique_ptr<os::LineFile> audit_;
  std::optional<DenialLog> denials_;
  api::AccessOptions options_;
  api::AccessWishes wishes_;
};

// Names the krb5.conf of the configuration to MIT's library. Requires: the process has one thread.
void choose_krb5_file(const config::Config& config);

// Returns a function that reads the number in Consul's file acl-bootstrap-reset of the data directory.
std::function<std::optional<uint64_t>()> bootstrap_reset_of(const config::Config& config);

}  // namespace witan::server
