// FollowedService: keeps the InstanceSet of one service up to date. Private to this module: see Registry.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/connection/api.h"
#include "client/connection/backoff.h"
#include "client/connection/instance_set.h"
#include "client/connection/messages.h"
#include "client/connection/pager.h"
#include "client/connection/service_index.h"
#include "client/connection/table.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/time.h"
#include "foundation/env/once_per_turn.h"
#include "foundation/env/timer.h"
#include "services/registry/records.h"

namespace witan::client {

// Changes of the registry's keys, of whole revisions. All followed services share the object.
struct RegistryNews {
  std::vector<TableChange> changes;
  Revision revision = 0;  // all changes of checks and nodes up to this revision were passed on
  Instant confirmed;      // the same for all changes that were acknowledged before this time
};

// Reads the keys of the service at one revision, and then applies the news in rounds. A round applies all news that
// have arrived, reads the nodes that have become relevant at the revision of these news, and publishes the instance
// set. All work runs in slices. The service is read again if a needed revision was compacted, or if too many news wait.
class FollowedService {
 public:
  // Calls `on_change` with the first instance set and with each changed instance set, or with the refusal of a read,
  // which is retried. `on_change` must not use this object.
  FollowedService(Api& api, std::string name, Function<void(const Result<InstanceSet>&)> on_change);
  ~FollowedService();

  // Reads the service anew. Requires: add() receives all changes that are made from now on.
  void start(const registry::Settings& settings);
  // Keeps the published instance set, and ignores all news until the next start().
  void stop();
  void add(std::shared_ptr<const RegistryNews> news);
  // Passes `error` to `on_change`. The next complete round then publishes its instance set, also without a change.
  void refuse(const Error& error);

  // Null before the first instance set is complete.
  const std::optional<InstanceSet>& instances() const { return published_; }
  // The published instance set has all changes that were acknowledged before this time.
  Instant confirmed() const { return published_confirmed_; }

 private:
  void proceed();
  bool apply_fetched();
  bool apply_news();
  bool read();
  void on_read(const std::vector<RequestOp>& ranges, TxnResponse response);
  void on_error(const std::vector<RequestOp>& ranges, const Error& error);
  void publish();

  Api& api_;
  const std::string name_;
  Function<void(const Result<InstanceSet>&)> on_change_;
  registry::Settings settings_;
  std::unique_ptr<ServiceIndex> index_;  // null: stopped
  uint64_t starts_ = 0;                  // responses to the reads of earlier starts are ignored
  Revision first_ = 0;                   // the revision of the first read; 0 before its response
  Revision revision_ = 0;                // of the index at the end of this round
  Instant confirmed_;                    // the same as a time

  std::deque<RangeRequest> unread_;
  std::vector<KeyValue> fetched_;  // read, but not applied
  PageSize page_size_;             // the limit for all ranges of a read together
  bool busy_ = false;              // a read or a pause is in progress
  bool refused_ = false;           // the last call of on_change_ had an error

  std::deque<std::shared_ptr<const RegistryNews>> news_;
  size_t round_ = 0;    // the number of news that this round has yet to apply
  size_t applied_ = 0;  // changes of the first news
  size_t backlog_ = 0;  // the number of news and of their changes

  InstanceSet instances_;  // between two states during a round
  std::optional<InstanceSet> published_;
  Instant published_confirmed_;
  Backoff backoff_;
  env::Timer pause_;
  env::OncePerTurn next_slice_;
  Guard guard_;
};

}  // namespace witan::client
