// Copier: one attempt of the active mirror, from the checkpoint to the first error.
//
// Each transaction compares the leadership and the checkpoint, and writes the checkpoint. So neither a mirror that has
// lost its leadership nor a late transaction with an unknown outcome can take the copy back.
//
// A transaction can write a key only once, so each change of a busy key needs its own transaction. To keep up over a
// long link, the copier sends a *train* of transactions at once. Each transaction after the first requires the
// checkpoint that its predecessor writes. So a transaction that arrives out of order fails, and joins the next train.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/connection/view_watch.h"
#include "foundation/base/log.h"
#include "foundation/env/timer.h"
#include "recipes/mirror/checkpoint.h"
#include "recipes/mirror/comparison.h"
#include "recipes/mirror/judgement.h"

namespace witan::mirror {

struct Progress {
  client::Revision revision = 0;         // of the source, up to which the copy has all changes
  client::Revision source_revision = 0;  // the latest known one
  std::optional<Instant> current_at;     // the copy has all changes that were acknowledged before this time
  uint64_t changes = 0;                  // keys written or deleted
  uint64_t comparisons = 0;
  client::Revision destination_revision = 0;  // at which the copy had `revision`
  size_t train_bytes = Changes::kMaxBytes;    // which the link to the destination carries in time
  client::LeaseId unrecorded_lease = 0;  // in no checkpoint yet; the next attempt takes it, so that retries leak none
};

class Copier {
 public:
  struct Start {
    client::Compare leadership;  // the condition of the election
    Inspection found;            // under this leadership
    Beginning beginning;
  };
  // No callback runs inside the constructor.
  struct Handlers {
    // The last callback, which must destroy the copier. The codes Invalid and Corrupt mean that another attempt would
    // fail, too.
    Function<void(Error)> on_error;
    // A key does not fit into the destination, and the copier waits. Called repeatedly; must not destroy the copier.
    Function<void(const Error&)> on_blocked;
    Task on_current;  // Progress::current_at has risen; may destroy the copier
  };

  // All references must outlive the copier.
  Copier(const Clusters& clusters, Start start, Progress& progress, const Logger& log, Handlers handlers);

 private:
  // The revision has all changes that the source acknowledged before the time.
  struct Milestone {
    Instant time;
    client::Revision revision = 0;
  };

  struct Transaction {
    Portion portion;
    Checkpoint checkpoint;  // which the transaction writes
    Result<client::TxnResponse> answer{};
  };

  // Starts the next piece of work, unless one is in progress.
  void proceed();
  // Lets the present piece of work end only after `pause`.
  void proceed_after(Duration pause);
  // Calls on_error.
  void fail_with(const Error& error);
  // Records the revision of a linearizable read, or the loss of the source. `known` is the source's revision before.
  void note_source(const client::ResponseHeader& source, client::Revision known);
  // Marks the checkpoint, and ends the attempt after that write.
  void give_up_source();

  // Renews lease_ before all other work. If the lease has ended, as in a restore, a comparison writes its keys again.
  void renew_lease();
  // Grants lease_ for the first change that needs it.
  void grant_lease();
  void queue(Change change);

  // Follows the source from the state that the copy and the waiting changes add up to.
  void watch(const client::ViewStart& start);
  // Queues the changes of a batch.
  void on_batch(client::ViewBatch batch);
  // Chooses between a new watch, a comparison and the end.
  void on_watch_end(const client::ViewEnd& end);
  // Publishes that the copy has reached `revision`. May destroy the copier.
  void note_progress(client::Revision revision);

  // Reads the revision to compare with, and marks the checkpoint as unfinished.
  void start_comparison();
  // Queues the differences of the next page, or starts the watch after the last page.
  void continue_comparison();

  // Writes the next changes, which may be none, with the checkpoint that they lead to.
  void commit();
  // Adds a transaction to the train, and sends it. `expected` is the condition on the stored checkpoint.
  void send(const Portion& portion, client::Compare expected);
  // All answers have arrived. Takes the transactions before the first failure as written.
  void finish_train();
  // Adapts Progress::train_bytes to the outcome of a train.
  void fit_trains_to_link(const std::vector<Transaction>& train);
  // Returns the checkpoint that describes the copy after `portion`.
  Checkpoint checkpoint_after(const Portion& portion) const;
  // Continues with smaller transactions if the error names a limit.
  void on_commit_error(const Portion& portion, const Error& error);
  // The first change does not fit alone. Reads whether the source still has such a value.
  void check_large_key(const Error& refusal);
  // Waits and writes again, or passes over the key by a comparison.
  void on_large_key(const client::RangeResponse& original, const Error& refusal);

  const Clusters& clusters_;
  const client::Compare leadership_;
  Progress& progress_;
  const Logger& log_;
  Handlers handlers_;
  Checkpoint checkpoint_;          // as stored, or as in Start before the first transaction
  client::Revision stored_at_;     // the revision of the checkpoint in the destination; 0: it does not exist
  Instant committed_at_;           // the end of the last transaction, or the start
  bool source_is_lost_;            // it lacks revisions that it had
  bool busy_ = false;              // a read, a transaction or the pause after a large key is in progress
  std::string comparison_reason_;  // not empty: a comparison begins after the waiting changes
  std::optional<Comparison> comparison_;
  Instant reported_at_;  // the last line about the comparison
  Changes changes_;
  client::LeaseId lease_ = 0;                     // Checkpoint::lease of the next transaction
  bool needs_lease_ = false;                      // lease_ is 0, and a waiting change is leased
  bool knows_leases_ = checkpoint_.knows_leases;  // for the next transaction
  std::vector<Transaction> train_;
  Instant train_sent_;
  size_t unanswered_ = 0;  // of train_
  int rate_refusals_ = 0;  // of the first transactions of trains, in a row
  // At most twice the transactions that the last train wrote, so that a destination that reorders or refuses
  // transactions gets few useless requests.
  size_t longest_train_ = 2;
  std::unique_ptr<client::ViewWatch> watch_;  // null during a comparison
  client::Revision watched_from_ = 0;         // the start of watch_
  client::Revision received_ = 0;             // the copy and changes_ add up to the source at this revision
  std::optional<Milestone> milestone_;        // the copy has not reached it yet
  env::Timer timer_;
  Guard guard_;
};

}  // namespace witan::mirror
