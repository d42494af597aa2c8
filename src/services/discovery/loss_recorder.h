// LossRecorder: writes a key below kLostServices when the last instance of a service vanishes without an orderly end,
// and deletes the key when the service has an instance again.
//
// A crashed instance leaves nothing behind, so only an observer of its deletion can know of the crash. The result is a
// key, so that all members agree, and so that the report outlives their restarts. As with the Reaper, each member
// observes, the leader acts first, and the others act a few seconds later if the key is still wrong.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "services/discovery/committer.h"
#include "services/discovery/service_health.h"

namespace witan::discovery {

// The first kMaxLostServices records.
std::vector<Loss> losses_in(const View& view);

class LossRecorder final : private ViewObserver {
 public:
  // All references must outlive the recorder. The recorder of a client agent does nothing.
  LossRecorder(env::Loop& loop, LiveView& live, Committer& committer);

 private:
  // The facts about an instance that are needed after its deletion.
  struct Watched {
    std::string name;
    bool can_expire = false;  // has a lease, and has not announced its end
    std::string writer_key;   // exists only for a registration of Witan's library; otherwise empty
    // By the key of a critical check: the time from which a deletion counts as a result of that failure.
    registry::Catalog::Map<WallTime> deadlines;
  };
  // A change of a record that is not in the view yet.
  struct Change {
    std::optional<Loss> loss;  // nothing: delete the record
    Instant noticed;
    store::Revision seen{};  // a record up to this revision describes an earlier loss
  };

  void on_key(std::string_view key) override;
  void on_replaced() override;

  void on_instance(const std::string& key);
  void on_check(const registry::Check& check);
  // Returns nothing for an orderly end.
  std::optional<Loss::Cause> cause_of_end(const Watched& instance) const;
  void note_loss(const std::string& name, Loss::Cause cause);
  // Drops the pending change of the record `key` if the change is done or outdated, and notes a needed deletion.
  void review(const std::string& key);
  void run();
  void plan(Draft& draft);
  bool is_due(const Change& change) const;

  env::Loop& loop_;
  LiveView& live_;
  Committer& committer_;
  registry::Catalog::Map<Watched> watched_;  // by the key of the instance
  registry::Catalog::Map<Change> changes_;   // by the key of the record
  bool is_committing_ = false;
  env::OncePerTurn run_later_{loop_, [this] { run(); }};
  env::Timer timer_{loop_};
  Guard guard_;
};

}  // namespace witan::discovery
