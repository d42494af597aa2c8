// Copier: one attempt of the active mirror, from the checkpoint to the first error.
//
// Each transaction compares the leadership and the checkpoint, and writes the checkpoint. So neither a mirror that has
// lost its leadership nor a late transaction with an unknown outcome can take the copy back.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/log.h"
#include "client/watch.h"
#include "env/timer.h"
#include "mirror/checkpoint.h"
#include "mirror/comparison.h"

namespace witan::mirror {

struct Progress {
  client::Revision revision = 0;         // of the source, up to which the copy has all changes
  client::Revision source_revision = 0;  // the latest known one
  std::optional<Instant> current_at;     // the copy has all changes that were acknowledged before this time
  uint64_t changes = 0;                  // keys written or deleted
  uint64_t comparisons = 0;
};

// Names the cluster in the message of an error. A missing right becomes Invalid, because no further attempt gains it.
Error described(std::string_view cluster, const Error& error);

class Copier {
 public:
  // All references must outlive the copier.
  struct Parts {
    client::Api& source;
    client::Api& destination;
    const Prefixes& prefixes;
    Progress& progress;
    const Logger& log;
  };
  struct Handlers {
    // The last callback, which may destroy the copier. The codes Invalid and Corrupt mean that another attempt would
    // fail, too.
    Function<void(Error)> on_error;
    Task on_current;  // Progress::current_at has risen; must not destroy the copier
  };

  // `leadership` is the condition of the election. With `overwrite`, the copier begins with a comparison, whatever
  // the destination has, and resets the flag after its first transaction.
  Copier(const Parts& parts, client::Compare leadership, bool& overwrite, Handlers handlers);

 private:
  // The revision of the source at a time.
  struct Probe {
    Instant sent;
    client::Revision revision = 0;
  };

  void read_source(Function<void(const client::ResponseHeader&)> done);
  void read_checkpoint(const client::ResponseHeader& source);
  Result<> take_checkpoint(const client::TxnResponse& response, const client::ResponseHeader& source);
  void check_overlap();
  void begin_comparison(std::string_view reason);
  void give_up_source();
  void start_comparison();
  void continue_comparison();
  void watch();
  void on_batch(client::WatchBatch batch);
  void proceed();
  void commit(std::vector<client::RequestOp> operations, client::Revision revision);
  void probe();
  void note_quiet(client::Revision revision);
  void note_progress(client::Revision revision);
  void fail_with(std::string_view cluster, const Error& error);

  const Parts parts_;
  const client::Compare leadership_;
  bool& overwrite_;
  Handlers handlers_;
  const std::string checkpoint_key_;
  Checkpoint checkpoint_;           // as stored, after the transaction in progress
  client::Revision stored_at_ = 0;  // the revision of the checkpoint in the destination; 0: it does not exist
  uint64_t restores_ = 0;           // of the source
  bool source_is_lost_ = false;     // it lacks revisions that the copy has
  bool busy_ = true;                // a read for the start or for a comparison, or a transaction, is in progress
  std::string comparison_reason_;   // not empty: a comparison begins after the work in progress
  std::optional<Comparison> comparison_;
  Instant reported_at_;  // the last line about the comparison
  Changes changes_;
  std::unique_ptr<client::Watch> watch_;  // null during a comparison, and while `changes_` is full
  client::Revision received_ = 0;         // `changes_` or the copy have all changes up to this revision
  Probe quiet_;                           // the source has no further change up to this revision
  std::optional<Probe> probe_;            // the copy has not reached it yet
  env::Timer timer_;
  Guard guard_;
};

}  // namespace witan::mirror
