// Replicator: the leader of a secondary datacenter copies tokens, policies, roles, config entries and the roots of the
// mesh from the primary datacenter. It keeps one request open there, which a change answers.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "api/consul/federation/receipt.h"
#include "api/consul/federation/token_sweep.h"
#include "api/consul/routes.h"
#include "core/auth/tables.h"
#include "foundation/base/lasting_warning.h"
#include "foundation/env/timer.h"

namespace witan::api::consul {

// The endpoint in the primary datacenter.
WaitPtr serve_replica(const Request& request, Context& context, Respond respond);

class Replicator final : private ViewObserver {
 public:
  struct Status {
    uint32_t revision = 0;  // of the tables of the primary datacenter
    WallTime last_success;
    WallTime last_error;
    std::string error;  // the last one
    bool is_failing = false;
  };

  // `context` must have a federation, and must outlive the replicator.
  explicit Replicator(Context& context);

  // Describes this member's time as the leader.
  const Status& status() const { return status_; }
  void measure(env::MetricPage& page) const;

 private:
  using Step = std::function<bool(const auth::Tables& own, auth::Change& change)>;
  using Done = Function<void(Result<>)>;

  void on_access() override { hash_secrets(); }
  // Commits the steps of plan_hashing_step().
  void hash_secrets();
  // Commits steps until one returns false, or until this member no longer leads.
  void change_tables(Step step, Done done);
  // Begins a round, which continues with take(), store_receipt(), apply_tables(), apply_keys() and finish().
  void fetch();
  void on_fetched(const std::string& token, Result<Reply> reply);
  // Updates the last copy. The reply has only the parts whose versions have changed.
  Result<> take(Result<Reply> reply);
  // Records that the primary datacenter has accepted the token, unless the receipt says so already.
  void store_receipt(const std::string& token);
  // Each commits bounded steps until the own data equals the copy.
  void apply_tables();
  void apply_keys();
  // Records the result, and schedules the next round.
  void finish(const Result<>& round);

  // The steps of a round in which the primary datacenter has refused the replication token.
  // Continues with `next` if the copy is from this primary datacenter, and otherwise ends the round.
  void confirm_primary(const Error& refusal, Task next);
  // Finds out whether the token was revoked (receipt.h), and continues with revoke_copy() or keep_copy().
  void judge_refusal(const std::string& token, const Error& refusal);
  // Deletes all global tokens.
  void revoke_copy(const Error& refusal);
  // Deletes only the global tokens that the primary datacenter refuses, too.
  void keep_copy(const Error& refusal);
  // Sends a request without a token. `respond` runs in a later turn, so that it may send the next request.
  void ask_primary(std::string_view path, Respond respond);

  Context& context_;
  // The last copy. Each round compares it with the own data, which a restore or an old leader may have changed.
  std::optional<auth::Tables> tables_;  // none: access control is off in the primary datacenter
  wire::TextMap keys_;
  std::string tables_version_;
  std::string keys_version_;
  TablesPosition position_;
  TokenSweep sweep_{context_};
  Status status_;
  bool is_hashing_ = false;
  LastingWarning open_access_{context_.log, "secondary_is_open"};
  Instant current_at_;  // the end of the last complete round, or the start of the leadership
  WaitPtr request_;
  env::Timer timer_;
  Guard guard_;
};

}  // namespace witan::api::consul
