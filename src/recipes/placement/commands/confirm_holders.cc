// `witan placement confirm-holders`.
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <absl/strings/numbers.h>
#include <fmt/format.h>

#include "client/library/access.h"
#include "foundation/wire/json.h"
#include "program/cli/actions.h"
#include "program/cli/key_text.h"
#include "recipes/placement/commands/actions.h"
#include "recipes/placement/commands/status_text.h"
#include "recipes/placement/library/conversions.h"
#include "recipes/placement/library/survey.h"
#include "recipes/placement/loss.h"

namespace witan::cli {
namespace {

constexpr std::string_view kConfirmHoldersHelp = R"(Examples:
  witan placement confirm-holders /placement/db --holder 7=db2 --holder 8=db1
      after a restore of the cluster, continues these partitions from the participants that have the newest data
  witan placement confirm-holders /placement/db --unchanged
      continues all other partitions with the holders of the backup, which must still have all writes
A restore rolls the record of the holders back, but not the replicas' data. So partitions whose participants name
their storage stay offline until this command has confirmed their holders, unless the placement compares versions.
)";

// Returns the participant that each partition continues from. An empty id keeps the restored holders.
Result<std::map<placement::PartitionId, std::string>> chosen_holders(const placement::Board& board,
                                                                     const Arguments& arguments) {
  std::map<placement::PartitionId, std::string> chosen;
  for (const std::string& text : arguments.all("--holder")) {
    const size_t equals = text.find('=');
    int partition = 0;
    if (equals == std::string::npos || equals + 1 == text.size() ||
        !absl::SimpleAtoi(text.substr(0, equals), &partition)) {
      return fail(Code::Invalid, "--holder: expected PARTITION=ID, such as 7=db2");
    }
    TRY(placement::check_partition(board.definition(), partition));
    const bool is_new = chosen.emplace(partition, text.substr(equals + 1)).second;
    if (!is_new) return fail(Code::Invalid, fmt::format("--holder names partition {} twice", partition));
  }
  for (placement::PartitionId each = 0; arguments.has("--unchanged") && each < board.partitions().size(); ++each) {
    if (board.has_restored_holders(board.partitions()[each])) chosen.try_emplace(each);
  }
  if (chosen.empty()) return fail(Code::Refused, "no partition waits for the confirmation of its holders");
  return chosen;
}

// Checks all partitions before the first write, so that a misspelt id changes nothing.
Result<std::vector<int64_t>> confirm_holders(const Client& client, const Arguments& arguments) {
  const std::shared_ptr<library::Engine> engine = library::Access::engine(client);
  const placement::Keys keys = TRY(library::placement_keys(arguments.text("NAME")));
  const std::unique_ptr<library::PlacementSurvey> survey = TRY(library::PlacementSurvey::take(engine, keys));
  std::map<placement::PartitionId, client::TxnRequest> requests;
  const std::map<placement::PartitionId, std::string> chosen = TRY(chosen_holders(survey->board(), arguments));
  for (const auto& [partition, id] : chosen) {
    requests[partition] = TRY(placement::confirmation_of_holders(survey->board(), keys, partition, id));
  }
  std::vector<int64_t> confirmed;
  for (const auto& [partition, request] : requests) {
    if (!TRY(library::run_placement_txn(*engine, request)).succeeded) {
      return fail(Code::Refused, fmt::format("partition {} was changed meanwhile, and only the lower partitions are "
                                             "confirmed: see `witan placement show`",
                                             partition));
    }
    confirmed.push_back(partition);
  }
  return confirmed;
}

int run_confirm_holders(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const Result<std::vector<int64_t>> confirmed = confirm_holders(client, arguments);
  if (!confirmed) return fail_with_named(command, "confirm the holders", confirmed.error());
  if (!command.json) {
    return print_now(fmt::format("Confirmed the holders of {}.\n", counted(confirmed->size(), "partition")));
  }
  wire::JsonWriter out;
  out.open('{').key("confirmed").open('[');
  for (const int64_t partition : *confirmed) out.value(partition);
  return print_now(out.close(']').close('}').take() + "\n");
}

}  // namespace

Subcommand placement_confirm_holders_command() {
  using enum Parameter::Kind;
  return {.name = "confirm-holders",
          .summary = "After a restore, say who has the data of a placement.",
          .help = kConfirmHoldersHelp,
          .parameters = {{"NAME", Name, "the placement", {}, true},
                         {"--holder", Texts, "make this participant the only holder; may be repeated", "PARTITION=ID"},
                         {"--unchanged", Switch, "keep the restored holders of all other partitions"}},
          .run = run_confirm_holders,
          .exit_codes = {kNoSuchPlacement},
          .rules = {{"--holder --unchanged", Subcommand::Rule::AtLeastOne, "",
                     "say who has the data, with --holder or --unchanged"}}};
}

}  // namespace witan::cli
