// Publisher: makes the services and checks of an agent's node in the cluster equal to those of its own view.
//
// One request is in progress at a time. The order keeps the catalog from showing an instance as healthier than it is:
// changed checks and dropped services, then new checks before their services, then the other drops. The first group
// also passes at the memory quota.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "api/agent/access.h"
#include "api/agent/link.h"
#include "api/consul/link/protocol.h"
#include "foundation/base/lasting_warning.h"
#include "foundation/env/timer.h"
#include "services/discovery/live_view.h"

namespace witan::agent {

class Publisher final : private discovery::ViewObserver {
 public:
  // All references must outlive the publisher. Nothing is published while `may_publish` returns false.
  struct Parts {
    discovery::LiveView& live;
    Link& link;
    const Access& access;
  };
  Publisher(env::Loop& loop, const Parts& parts, Function<bool()> may_publish, Logger log);

  // Takes the records that the cluster has. Requires that activity() is the same as when they were requested.
  void compare(api::consul::Digests published);
  // Changes with the start and with the end of each request; odd while a request is in progress.
  uint64_t activity() const { return activity_; }
  // True if the publisher knows the records of the cluster.
  bool knows_cluster() const { return knows_cluster_; }
  // True if the cluster has the present status of each check that it has.
  bool statuses_are_published();
  // Calls `done` when all changes so far are published, or cannot be published now; at the latest after two seconds.
  // `done` may run within this call.
  void flush(Task done);
  // Publishes nothing more.
  void stop();

 private:
  enum class Group : uint8_t { Health, Additions, Drops };
  struct Batch;

  void on_key(std::string_view key) override;
  void on_replaced() override;
  // Compares the local record with the published one, and updates differing_.
  void examine(const std::string& key);
  // The place of a differing key in the order of the requests.
  Group group_of(const std::string& key) const;
  // The first differing keys of the group that fit into one request.
  Batch batch_of(Group group) const;
  // Sends a batch of the first group that has differences, unless a request is in progress.
  void publish();
  void send(Batch batch);
  void on_published(const Batch& batch, const Result<wire::Http1Answer>& answer);
  // Leaves the keys without a right out for a pause, so that the other additions go on.
  void postpone(const wire::Texts& denied);
  // Runs the callbacks of flush().
  void release_flushes();

  env::Loop& loop_;
  discovery::LiveView& live_;
  Link& link_;
  const Access& access_;
  Function<bool()> may_publish_;
  const Logger log_;
  api::consul::Digests published_;
  // The local tags of each key at the start, or at its last publication; none: the outcome is unknown. A digest omits
  // the tags that others may override, but a local change of these tags must be published.
  std::map<std::string, std::optional<registry::Texts>> tags_;
  bool knows_cluster_ = false;
  std::set<std::string> differing_;  // keys
  std::set<std::string> denied_;     // keys of services without a right, which wait for `denial_timer_`
  uint64_t activity_ = 0;
  bool stopped_ = false;
  Instant additions_at_;  // the earliest time of the next additions, after the cluster has refused some
  LastingWarning refusal_{log_, "records_refused"};
  std::vector<Task> flushes_;
  std::unique_ptr<env::Operation> request_;
  env::Timer publish_timer_{loop_};
  env::Timer flush_timer_{loop_};
  env::Timer denial_timer_{loop_};
};

}  // namespace witan::agent
