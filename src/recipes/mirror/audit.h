// Audit: finds the values that other clients have written into a copy since the checked revision, and sets them aside.
// The mirror may then replace all values up to the revision of the audit (authorship.h).
//
// An audit changes no key of the copy. A value is set aside in a transaction of its own, because the old and the new
// value of a key may not fit into one request. The mirror must not write during an audit.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "client/connection/pager.h"
#include "foundation/base/guard.h"
#include "recipes/mirror/authorship.h"
#include "recipes/mirror/clusters.h"
#include "recipes/mirror/conflicts.h"

namespace witan::mirror {

// The error of a transaction whose conditions on the leadership and the checkpoint have failed.
Error lost_right_to_write();

class Audit {
 public:
  struct Outcome {
    client::Revision revision = 0;  // of the destination; the new checked revision
    bool has_found_keys = false;    // of any author, after the former checked revision
  };
  struct Handlers {
    Function<void(const std::string& key)> on_conflict;  // must not destroy the audit
    client::Api::Done<Outcome> done;  // runs once, and must destroy the audit. Errors name their cluster
  };

  // `conditions` are those on the leadership and the checkpoint. Both references must outlive the audit.
  Audit(const Clusters& clusters, const Authorship& authorship, std::vector<client::Compare> conditions,
        Handlers handlers);

 private:
  // Starts waiting jobs. Without any job, reads the next page or ends the audit.
  void proceed();
  void end_job();
  void end(Result<Outcome> outcome);
  // Adds a job for each revision of the page whose author may be another client.
  void on_page(const client::RangeResponse& page);

  // The jobs. The first one adds a job for each of `keys`, unless a mirror has written `revision`.
  void find_author(client::Revision revision, std::vector<std::string> keys);
  void read_value(Conflict conflict, client::Revision revision);
  // The steps after read_value(). A value that the source has, too, is no conflict.
  void compare_with_source(Conflict conflict, client::Revision revision);
  void set_aside(const Conflict& conflict, client::Revision revision);
  void add_jobs(const std::vector<std::string>& keys, client::Revision revision, Conflict::Kind kind);

  const Clusters& clusters_;
  const Authorship& authorship_;
  const std::vector<client::Compare> conditions_;
  Handlers handlers_;
  client::Pager pager_;
  Outcome outcome_;
  std::deque<Task> jobs_;  // that wait; each calls end_job() or end() later
  size_t running_ = 0;
  Guard guard_;
};

}  // namespace witan::mirror
