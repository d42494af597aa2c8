// Reporter: keeps the report of one follower in the cluster, under each lease of a session.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "client/connection/messages.h"
#include "client/connection/session.h"
#include "foundation/base/function.h"
#include "recipes/configuration/format.h"

namespace witan::configuration {

// Each lease has a key of its own. A key that someone else has changed or deleted is written again after the next
// renewal of the lease. All calls and callbacks run on the loop of the session's Api.
class Reporter {
 public:
  // `token` must be random. Calls `on_change` when created() or denial_at_start() may have changed. `session` must
  // outlive the reporter.
  Reporter(client::Session& session, const Keys& keys, uint64_t token, Task on_change);
  // Deletes the key in the background.
  ~Reporter();
  Reporter(const Reporter&) = delete;
  Reporter& operator=(const Reporter&) = delete;

  // Writes in the background, with retries. A report replaces an earlier report that was not sent yet.
  void set(const Report& report);
  // Looks at once whether someone else has changed the key.
  void audit();
  // The last part of the key.
  std::string id() const;
  // The create revision of the key; 0 unless the key is known to exist under a valid lease.
  client::Revision created() const;
  // Set while the user may not write the key, unless a report was written before.
  const std::optional<Error>& denial_at_start() const;

 private:
  class Writer;
  std::shared_ptr<Writer> writer_;  // shared with the listener of the session, which keeps it until the key is deleted
};

}  // namespace witan::configuration
