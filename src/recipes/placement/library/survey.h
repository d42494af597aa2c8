// PlacementSurvey: a snapshot of a placement, for its status and for dry runs of the planner.
//
// The controller has no API, and does not store its plan. A survey therefore reads all keys at one revision into a
// private Board, the controller's own state machine, and computes what the controller would do. The writes that the
// board proposes are never sent.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/connection/messages.h"
#include "client/library/engine.h"
#include "recipes/placement/board.h"
#include "recipes/placement/keys.h"
#include "recipes/placement/records.h"
#include "witan/placement.h"

namespace witan::library {

struct StoredDefinition {
  placement::Definition definition;
  client::Revision created = 0;
  client::Revision modified = 0;
  client::Revision read_at = 0;   // the revision of the store at the read
  client::Revision restored = 0;  // as in client::RangeResponse
};

// Runs the transaction on the engine's loop, and blocks until the response arrives.
Result<client::TxnResponse> run_placement_txn(Engine& engine, const client::TxnRequest& request);
// Errors: NotFound; Corrupt; those of the servers.
Result<StoredDefinition> read_definition(Engine& engine, const placement::Keys& keys);

// Runs on the user's thread, because its work grows with the placement.
class PlacementSurvey {
 public:
  // Reads the snapshot in pages. Errors: as read_definition().
  static Result<std::unique_ptr<PlacementSurvey>> take(const std::shared_ptr<Engine>& engine,
                                                       const placement::Keys& keys);
  PlacementSurvey(placement::Keys keys, StoredDefinition stored);

  const placement::Board& board() const { return board_; }
  placement::Board& board() { return board_; }
  client::Revision revision() const { return stored_.read_at; }
  // Errors: NotFound if no key names the id.
  Result<const placement::Member*> member(const std::string& id) const;
  // The input of the planner if the definition were `definition`.
  placement::PlanJob job_for(const placement::Definition& definition);

  // Returns a message for each running program that does not support the extensions (data versions and weights).
  std::vector<std::string> unfit_programs(const placement::Extensions& extensions) const;

  // Returns the replicas, participants and problems. May be called once, because it changes the board.
  PlacementStatus status();
  // Returns the moves that would follow from the query's settings and removed participants. May be called once, too.
  Result<PlacementPlan> plan(const PlanQuery& query);

 private:
  // Passes one key to the board, and notes its problems and the leading controller.
  void add(client::KeyValue kv);
  void add_key_problem(const std::string& key, const std::string& problem);
  // A *preference* is an operator's list of participants for one partition. Reports the first list that is too short.
  void add_preference_problem(std::vector<std::string>& problems) const;
  // Names the first capacity of a participant that belongs to no dimension, which is usually a typing error.
  void add_capacity_problem(std::vector<std::string>& problems) const;
  // Adds the moves of the partitions with a preference, which the planner does not see.
  void add_preference_moves(std::vector<PlacementPlan::Move>& moves) const;

  // Whether the controller has no transition and no record of holders left to write. Requires a board with a plan.
  bool controller_is_done() const;

  const placement::Keys keys_;
  const StoredDefinition stored_;
  placement::Board board_;
  bool records_are_current_ = true;  // the controller has recorded all changes of the participants
  std::optional<placement::ControllerRecord> controller_;  // the leader of the election
  client::Revision controller_created_ = 0;
  std::vector<std::string> problems_;
  size_t omitted_problems_ = 0;
};

// Applies new settings to a definition, and keeps its extensions.
// Errors: Invalid if `next` breaks a limit, or changes what cannot change.
Result<placement::Definition> next_definition(const placement::Definition& present, const PlacementSettings& next);

}  // namespace witan::library
