#include "recipes/mirror/commands/mirror_conflicts.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "client/connection/pager.h"
#include "foundation/wire/json_object.h"
#include "program/cli/key_text.h"
#include "program/cli/terminal.h"
#include "recipes/mirror/conflicts.h"
#include "recipes/mirror/inspection.h"

namespace witan::cli {
namespace {

enum class ConflictAction : uint8_t { List, ApplyToSource, ApplyToCopy, Drop };

// A value belongs into the cluster that the applications use. That is the source, unless the copy is promoted.
Result<ConflictAction> choose_conflict_action(MirrorProcess& process, const Arguments& arguments) {
  if (!arguments.has("--apply")) return arguments.has("--drop") ? ConflictAction::Drop : ConflictAction::List;
  const mirror::Clusters clusters = process.clusters();
  const mirror::Inspection found =
      TRY(process.await<mirror::Inspection>([&](const auto& end) { mirror::inspect_destination(clusters, end); }));
  if (found.copies.promoted_at() != 0) return ConflictAction::ApplyToCopy;
  const client::ResponseHeader source =
      TRY(process.await<client::ResponseHeader>([&](const auto& end) { clusters.read_source(end); }));
  const Result<mirror::Checkpoint> last = mirror::decode_checkpoint(found.copies.own.stored.value);
  if (last && last->cluster == source.cluster_id && last->prefix == clusters.prefixes.source) {
    return ConflictAction::ApplyToSource;
  }
  return fail(Code::Invalid,
              "the destination has no copy of this prefix of this source; use the clusters and prefixes of the mirror");
}

struct ConflictSelection {
  std::vector<std::string> keys;  // empty: all
  bool overwrites = false;        // --apply may replace another value
};

// Returns false if the key has another value, which stays. The two clusters have no common order, so that value may
// be the newer one.
Result<bool> apply_conflict(MirrorProcess& process, bool to_source, const mirror::Conflict& conflict, bool overwrites) {
  const mirror::Clusters clusters = process.clusters();
  const std::string key = to_source ? clusters.prefixes.original_of(conflict.key) : conflict.key;
  client::TxnRequest request{.success = {{client::PutRequest{.key = key, .value = conflict.value}}},
                             .failure = {{client::RangeRequest{.key = key}}}};
  if (!overwrites) request.compare = {client::Compare::version(key, client::CompareResult::Equal, 0)};
  const auto response = process.await<client::TxnResponse>([&](const auto& end) {
    (to_source ? clusters.source : clusters.destination).txn(request, mirror::kRequestTimeout, end);
  });
  if (!response) return mirror::described(to_source ? "source" : "destination", response.error());
  if (response->succeeded) return true;
  const client::RangeResponse* const present = response->range(0);
  return present != nullptr && std::ranges::contains(present->kvs, conflict.value, &client::KeyValue::value);
}

// Returns false if the conflict stays. The record is deleted last, so that an interrupted command loses no value. A
// record that a mirror has replaced meanwhile stays.
Result<bool> resolve_conflict(MirrorProcess& process, ConflictAction action, const ConflictSelection& selection,
                              const client::KeyValue& record, const mirror::Conflict& conflict) {
  if (action == ConflictAction::List) return false;
  if (action != ConflictAction::Drop) {
    // A lock would return without its lease, and an uncertain value may be an old one of the source.
    if (selection.keys.empty() && conflict.kind != mirror::Conflict::Kind::Written) return false;
    const bool is_applied =
        TRY(apply_conflict(process, action == ConflictAction::ApplyToSource, conflict, selection.overwrites));
    if (!is_applied) return false;
  }
  const mirror::Clusters clusters = process.clusters();
  const client::TxnRequest removal{
      .compare = {client::Compare::mod_revision(record.key, client::CompareResult::Equal, record.mod_revision)},
      .success = {{client::DeleteRangeRequest{.key = record.key}}}};
  const auto removed = process.await<client::TxnResponse>(
      [&](const auto& end) { clusters.destination.txn(removal, mirror::kRequestTimeout, end); });
  if (!removed) return mirror::described("destination", removed.error());
  return true;
}

std::string conflict_line(const mirror::Conflict& conflict, ConflictAction action, bool json) {
  const std::string_view state = action == ConflictAction::List   ? "set aside"
                                 : action == ConflictAction::Drop ? "dropped"
                                                                  : "applied";
  if (!json) {
    return fmt::format("{:<9}  {:<9}  {}\t{}\n", state, name_of(conflict.kind), one_line_of(conflict.key),
                       one_line_of(conflict.value));
  }
  wire::JsonObject line;
  line.bytes("key", conflict.key).bytes("value", conflict.value);
  return line.field("kind", name_of(conflict.kind)).field("state", state).line();
}

struct ConflictTally {
  size_t resolved = 0;
  size_t left = 0;
};

Result<ConflictTally> visit_conflicts(MirrorProcess& process, ConflictAction action, const ConflictSelection& selection,
                                      bool json) {
  const std::string& prefix = process.prefixes().destination;
  client::Pager pager(process.destination(), mirror::conflicts_range(prefix), client::Pager::Revisions::Latest);
  ConflictTally tally;
  while (!pager.finished()) {
    const auto page =
        process.await<client::RangeResponse>([&](const auto& end) { pager.read_page(mirror::kRequestTimeout, end); });
    if (!page) return mirror::described("destination", page.error());
    for (const client::KeyValue& record : page->kvs) {
      const std::optional<mirror::Conflict> conflict = mirror::Conflict::of_record(record);
      if (!conflict || !conflict->key.starts_with(prefix)) continue;
      if (!selection.keys.empty() && !std::ranges::contains(selection.keys, conflict->key)) continue;
      const bool is_resolved = TRY(resolve_conflict(process, action, selection, record, *conflict));
      ++(is_resolved ? tally.resolved : tally.left);
      print_output(conflict_line(*conflict, is_resolved ? action : ConflictAction::List, json));
    }
  }
  return tally;
}

}  // namespace

int run_conflicts(MirrorProcess& process, const ClientCommand& command, const Arguments& arguments) {
  const Result<ConflictAction> action = choose_conflict_action(process, arguments);
  if (!action) return process.print_failure("apply the conflicts", action.error());
  const std::string_view task = *action == ConflictAction::List ? "list the conflicts" : "resolve the conflicts";
  const ConflictSelection selection{.keys = arguments.all("--only"), .overwrites = arguments.has("--overwrite")};
  const Result<ConflictTally> tally = visit_conflicts(process, *action, selection, command.json);
  const int printed = print_now("");
  if (!tally) return process.print_failure(task, tally.error());
  if (*action != ConflictAction::List && tally->resolved + tally->left == 0) {
    return process.print_failure(task, {Code::NotFound, "no such value is set aside; check the prefix and --only"});
  }
  if (tally->left == 0 || printed != kDone) return printed;
  print_error(*action == ConflictAction::List
                  ? "witan: add --apply to write these values to the cluster that the applications use, or --drop"
                  : "witan: some values were not applied. Add --overwrite to replace the present value of a key, "
                    "which may be newer. Leased and uncertain values also need --only with their keys");
  return kCopyNeedsAttention;
}

Result<int64_t> count_conflicts(MirrorProcess& process) {
  client::RangeRequest records = mirror::conflicts_range(process.prefixes().destination);
  records.count_only = true;
  const client::RangeResponse response = TRY(process.await<client::RangeResponse>(
      [&](const auto& end) { process.destination().range(records, mirror::kRequestTimeout, end); }));
  return response.count;
}

}  // namespace witan::cli
