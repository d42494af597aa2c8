// Mirror: keeps the keys with a prefix in one cluster equal to those in another cluster. It uses only etcd's API.
//
// The mirrors of one prefix elect the active one in the destination. That one runs a Copier, and another one after each
// error.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "client/connection/election.h"
#include "foundation/env/metrics.h"
#include "recipes/mirror/copier.h"
#include "recipes/mirror/demotion.h"
#include "recipes/mirror/loop_detector.h"
#include "recipes/mirror/room.h"
#include "recipes/mirror/verification.h"

namespace witan::mirror {

struct Options {
  Prefixes prefixes;  // check() must accept them
  std::string name;   // shown in the election
  Duration ttl = seconds(10);
  Mode mode = Mode::Follow;
  bool drops_acls = false;  // copies znodes without their ACLs; otherwise the mirror ends at such a znode
  uint64_t id = 1;          // not 0; differs between all mirrors that could form a loop
};

class Mirror {
 public:
  // Both Apis have one loop, and must outlive the mirror. `on_end` runs once, and must not destroy the mirror.
  // The Resumption of the destination decides on the refusals of both clusters.
  Mirror(client::Api& source, client::Api& destination, Options options, Function<void(Result<>)> on_end, Logger log);
  // Leaves the election in the background, without a call of `on_end`.
  ~Mirror();

  // Calls `on_end` with `result`, unless the mirror has ended.
  void stop(Result<> result);
  const Progress& progress() const { return progress_; }
  // True from an error until the copy is up to date again, or another mirror is active.
  bool is_failing() const { return !problem_.empty(); }
  void measure(env::MetricPage& page) const;

 private:
  // The steps of an attempt, in their order.
  // Inspects the clusters if the mode depends on their state before the election.
  void begin();
  // Records what a mode that overwrites may replace, and checks the direction of a demotion.
  void take_consent(const Inspection& found);
  // Compares all keys without a write, so that a limit of the destination leaves no mixture of both states.
  void rehearse(const Inspection& found);
  // Reads whether other mirrors run.
  void read_election();
  // Waits for the leadership until `limit`.
  void campaign(Instant limit);
  // Ends a waiting mirror when the active one has reached `target`; none: the present revision of the source.
  void await_active_mirror(std::optional<client::Revision> target);
  // Deletes the keys that are ahead in the election, until this mirror leads.
  void displace_others();
  // Refuses to copy a prefix into itself.
  void check_overlap();
  // Continues when no other mirrors lead back to the source.
  void detect_loops();
  // Inspects the clusters, and starts the copier.
  void copy();
  void start_copier(Copier::Start start);
  // Ends a mirror that does not last, when its copier has finished.
  void complete();
  // Ends the mirror with a success only if the copy equals the source, because a checkpoint does not show the writes of
  // other clients.
  void confirm(Comparison::Revisions revisions);

  // Runs a verification of this attempt. `done` runs in a later turn, so that it may end the attempt.
  void verify(Comparison::Revisions revisions, Function<void(const Findings&)> done);
  // The condition of each write.
  client::Compare right_to_write() const { return fence_ ? *fence_ : leadership_->owns(); }
  // Logs a problem, unless it was the last one.
  void warn(const Error& error);
  // Ends the attempt, and begins another one if that can help.
  void on_error(const Error& error);
  void retry(Duration pause);
  // Cancels the work of the attempt, and leaves the election.
  void end_attempt();

  const Clusters clusters_;
  const Options options_;
  std::optional<Consent> consent_;  // from the first inspection of a mode that overwrites
  // A demotion of a fenced copy writes under that fence and not as a leader, so that a failure leaves the fence.
  std::optional<client::Compare> fence_;
  Function<void(Result<>)> on_end_;  // null after the end
  const Logger log_;
  const Instant started_;
  client::Session session_;
  client::Session::ListenerId listener_ = 0;
  client::Troubles::ListenerId trouble_listener_ = 0;  // of the destination
  client::Election election_;
  std::optional<client::Place> leadership_;
  Progress progress_;
  std::unique_ptr<Copier> copier_;
  std::optional<LoopDetector> loop_detector_;
  Room room_;  // of the rehearsal
  std::optional<Verification> verification_;
  int compacted_verifications_ = 0;
  client::Life life_ = client::Life::Starting;  // Running after the first progress, or as a standby
  bool has_warned_of_loops_ = false;
  std::string problem_;  // the last one that was logged
  env::Timer timer_;
  std::optional<client::Ticket> ticket_;  // of the campaign of this attempt
  std::optional<Guard> attempt_;          // disables the callbacks of an attempt that has ended
};

}  // namespace witan::mirror
