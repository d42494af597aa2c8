// PlacementSurvey: all keys of a placement at one revision, as its controller would understand them.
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
  client::Revision read_at = 0;
};

Result<client::TxnResponse> run_placement_txn(Engine& engine, const client::TxnRequest& request);
// Errors: NotFound; Corrupt; those of the servers.
Result<StoredDefinition> read_definition(Engine& engine, const placement::Keys& keys);

// Runs on the user's thread, because its work grows with the placement.
class PlacementSurvey {
 public:
  // Errors: as read_definition().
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

  // Describes the running programs that cannot obey the extensions, each with the remedy.
  std::vector<std::string> unfit_programs(const placement::Extensions& extensions) const;

  // Each of these functions may be called once.
  PlacementStatus status();
  Result<PlacementPlan> plan(const PlanQuery& query);

 private:
  void add(client::KeyValue kv);
  void note(const std::string& key, const std::string& problem);
  void add_preference_problem(std::vector<std::string>& problems) const;
  // Names the first capacity of a participant that belongs to no dimension, which is usually a typing error.
  void add_capacity_problem(std::vector<std::string>& problems) const;
  void add_preference_moves(std::vector<PlacementPlan::Move>& moves) const;

  const placement::Keys keys_;
  const StoredDefinition stored_;
  placement::Board board_;
  bool records_are_current_ = true;  // of the participants
  std::optional<placement::ControllerRecord> controller_;
  client::Revision controller_created_ = 0;
  std::vector<std::string> old_controllers_;  // the names of the candidates that know no extensions
  std::vector<std::string> problems_;
  size_t more_problems_ = 0;
};

// Errors: Invalid if `next` breaks a limit, or changes what cannot change.
Result<placement::Definition> next_definition(const placement::Definition& present, const PlacementSettings& next);

}  // namespace witan::library
