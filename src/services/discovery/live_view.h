// LiveView: keeps a View up to date. It reads the keys once and then applies the change batches of its loop. After a
// gap (core F4) or a change of the settings it builds a new view in slices, and serves the old view meanwhile.
#pragma once

#include <deque>
#include <list>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/node/state_client.h"
#include "foundation/base/guard.h"
#include "foundation/env/once_per_turn.h"
#include "foundation/env/timer.h"
#include "services/discovery/view.h"

namespace witan::discovery {

// The view is consistent during all calls.
class ViewObserver {
 public:
  virtual ~ViewObserver() = default;
  virtual void on_topics(const std::set<std::string>& /*changed*/) {}
  // The key was changed or deleted, or is reported by LiveView::rescan().
  virtual void on_key(std::string_view /*key*/) {}
  // A new view has replaced the old view, so anything may have changed. A rescan follows.
  virtual void on_replaced() {}
  // The members or the leader may have changed.
  virtual void on_membership() {}
  // StateClient::progress() has changed.
  virtual void on_progress() {}
  // Tokens or rights may have changed.
  virtual void on_access() {}
};

// The error that Consul has for a refusal of the member.
Error error_of(const node::NotApplied& refusal);

class LiveView final : private node::ChangeListener {
 public:
  // All parameters and all observers must outlive this object. Becomes the listener of `client`.
  LiveView(env::Loop& loop, node::StateClient& client, const Options& options);
  void add(ViewObserver& observer) { observers_.push_back(&observer); }

  // The reference is valid until the end of the turn.
  const View& view() const { return *view_; }
  // True if a restore has taken back the state of this revision (core B5).
  bool was_skipped(store::Revision revision) const { return client_.view().skipped.contains(revision); }
  bool is_leader() const { return client_.view().is_leader; }
  // The time for which this member has known no leader, or has made no progress under its leader; otherwise zero.
  Duration leaderless() const;

  // Calls `done` when the view contains every write that was acknowledged before this call. The calls of one turn share
  // one request to the leader. Errors: there is no leader, or the view is not rebuilt within kRequestTimeout.
  void sync(Function<void(Result<>)> done);
  void adopt_changes(const View& past) { view_->adopt_changes(past); }
  // Calls on_key() for each key below registry::kRoot, in slices.
  void rescan();

 private:
  // Callers of sync() whose revision the view has not reached.
  struct Lagging {
    explicit Lagging(env::Loop& loop) : timeout(loop) {}
    store::Revision revision;
    std::vector<Function<void(Result<>)>> callers;
    env::Timer timeout;
  };

  void on_changes(std::span<const store::ChangeBatchPtr> batches) override;
  // Only the last revision matters to the view.
  void on_unwatched_changes(std::span<const store::ChangeBatchPtr> batches) override { on_changes(batches.last(1)); }
  void on_gap(store::Revision from, store::Revision to) override;
  void on_view(const node::View& view) override;
  void on_access() override;
  void on_progress() override;
  void on_stop() override { stopped_ = true; }

  void load(registry::Settings settings);
  void on_loaded(registry::Settings settings, node::Answer<node::Done> answer);
  void build_slice();
  void apply_slice();
  void apply(const store::ChangeBatch& batch);
  void announce_topics();
  CheckSeal present_seal() const;
  // Follows the feature level and the secret of the cluster. A rescan follows each change.
  void update_seal();
  void read_members();
  void send_sync();
  void release_lagging();
  void rescan_slice();

  env::Loop& loop_;
  node::StateClient& client_;
  bool held_writes_ = false;  // at the last on_view()
  const Options& options_;
  std::vector<ViewObserver*> observers_;
  std::unique_ptr<View> view_;
  std::optional<Instant> leader_lost_;
  bool stopped_ = false;

  bool loading_ = false;  // from load() until `next_` replaces `view_`
  std::unique_ptr<View> next_;
  std::vector<store::KeyVersion> loaded_;  // keys that are not in `next_` yet
  std::vector<std::pair<Blob, Blob>> loaded_acls_;
  store::Revision loaded_revision_;
  std::deque<store::ChangeBatchPtr> batches_;  // not applied yet
  store::Revision gap_end_;                    // the last revision whose batch is missing

  std::vector<Function<void(Result<>)>> unsent_syncs_;
  std::list<Lagging> lagging_;
  store::KeyRange rescan_rest_;

  env::OncePerTurn build_later_{loop_, [this] { build_slice(); }};
  env::OncePerTurn apply_later_{loop_, [this] { apply_slice(); }};
  env::OncePerTurn sync_later_{loop_, [this] { send_sync(); }};
  env::OncePerTurn rescan_later_{loop_, [this] { rescan_slice(); }};
  env::Timer load_timer_{loop_};
  env::Timer members_timer_{loop_};
  Guard guard_;
};

}  // namespace witan::discovery
