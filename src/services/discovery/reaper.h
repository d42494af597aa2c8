// Reaper: makes the changes that follow from the state and from time. It breaks the locks of ended sessions, ends
// lock-delays and the sessions of failed checks, expires TTL checks, and deregisters instances that stay critical.
//
// Each member derives these duties from its view, and counts a delay from the moment at which it saw the cause. So a
// duty is done late, but never early, whichever member does it. The leader acts first. The other members act a few
// seconds later, because a leader may run without a registry.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "foundation/base/log.h"
#include "services/discovery/committer.h"

namespace witan::discovery {

// The change that one key needs.
struct Duty {
  enum class Kind : uint8_t {
    Delete,
    BreakLock,
    EndSession,
    ExpireTtl,
    DoubtScript,  // the only member that can run the script is silent
    Deregister,
    FailAgent,
    DeleteNode
  } kind = Kind::Delete;
  Duration delay{};
  int64_t cause = 0;  // a revision; another value starts the delay again

  friend bool operator==(const Duty&, const Duty&) = default;
};

class Reaper final : private ViewObserver {
 public:
  // All references must outlive the reaper.
  Reaper(env::Loop& loop, LiveView& live, Committer& committer, Logger log);

 private:
  struct Scheduled {
    Duty duty;
    Instant due;
  };

  void on_key(std::string_view key) override;
  void on_replaced() override;
  void on_membership() override { run_later_.schedule(); }

  void examine(const std::string& key);
  void schedule(const std::string& key, std::optional<Scheduled> next);
  void run();
  void start(const std::string& key);

  env::Loop& loop_;
  LiveView& live_;
  Committer& committer_;
  const Logger log_;
  registry::Catalog::Map<Scheduled> duties_;         // by key
  std::set<std::pair<Instant, std::string>> queue_;  // the duties that are not in progress
  // The keys of checks that were seen with `has_passed`. An etcd client that sets a status does not store that field.
  std::set<std::string> passed_;
  size_t in_progress_ = 0;
  env::OncePerTurn run_later_{loop_, [this] { run(); }};
  env::Timer timer_{loop_};
  Guard guard_;
};

}  // namespace witan::discovery
