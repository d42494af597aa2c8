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

// The record is deleted last, so that an interrupted command loses no value. A record that a mirror has replaced
// meanwhile stays.
Result<> resolve_conflict(MirrorProcess& process, ConflictAction action, const client::KeyValue& record,
                          const mirror::Conflict& conflict) {
  const mirror::Clusters clusters = process.clusters();
  if (action != ConflictAction::Drop) {
    const bool to_source = action == ConflictAction::ApplyToSource;
    const client::PutRequest put{.key = to_source ? clusters.prefixes.original_of(conflict.key) : conflict.key,
                                 .value = conflict.value};
    const auto written = process.await<client::PutResponse>([&](const auto& end) {
      (to_source ? clusters.source : clusters.destination).put(put, mirror::kRequestTimeout, end);
    });
    if (!written) return mirror::described(to_source ? "source" : "destination", written.error());
  }
  const client::TxnRequest removal{
      .compare = {client::Compare::mod_revision(record.key, client::CompareResult::Equal, record.mod_revision)},
      .success = {{client::DeleteRangeRequest{.key = record.key}}}};
  const auto removed = process.await<client::TxnResponse>(
      [&](const auto& end) { clusters.destination.txn(removal, mirror::kRequestTimeout, end); });
  if (!removed) return mirror::described("destination", removed.error());
  return {};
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

Result<ConflictTally> visit_conflicts(MirrorProcess& process, ConflictAction action,
                                      const std::vector<std::string>& keys, bool json) {
  const std::string& prefix = process.prefixes().destination;
  const bool applies = action == ConflictAction::ApplyToSource || action == ConflictAction::ApplyToCopy;
  client::Pager pager(process.destination(), mirror::conflicts_range(prefix), client::Pager::Revisions::Latest);
  ConflictTally tally;
  while (!pager.finished()) {
    const auto page =
        process.await<client::RangeResponse>([&](const auto& end) { pager.read_page(mirror::kRequestTimeout, end); });
    if (!page) return mirror::described("destination", page.error());
    for (const client::KeyValue& record : page->kvs) {
      const std::optional<mirror::Conflict> conflict = mirror::Conflict::of_record(record);
      if (!conflict || !conflict->key.starts_with(prefix)) continue;
      if (!keys.empty() && !std::ranges::contains(keys, conflict->key)) continue;
      // A lock would return without its lease, and an uncertain value may be an old one of the source.
      const bool needs_name = applies && keys.empty() && conflict->kind != mirror::Conflict::Kind::Written;
      const ConflictAction taken = needs_name ? ConflictAction::List : action;
      if (taken != ConflictAction::List) TRY(resolve_conflict(process, taken, record, *conflict));
      ++(taken == ConflictAction::List ? tally.left : tally.resolved);
      print_output(conflict_line(*conflict, taken, json));
    }
  }
  return tally;
}

}  // namespace

int run_conflicts(MirrorProcess& process, const ClientCommand& command, const Arguments& arguments) {
  const Result<ConflictAction> action = choose_conflict_action(process, arguments);
  if (!action) return process.print_failure("apply the conflicts", action.error());
  const std::string_view task = *action == ConflictAction::List ? "list the conflicts" : "resolve the conflicts";
  const Result<ConflictTally> tally = visit_conflicts(process, *action, arguments.all("--only"), command.json);
  const int printed = print_now("");
  if (!tally) return process.print_failure(task, tally.error());
  if (*action != ConflictAction::List && tally->resolved + tally->left == 0) {
    return process.print_failure(task, {Code::NotFound, "no such value is set aside; check the prefix and --only"});
  }
  if (tally->left == 0 || printed != kDone) return printed;
  print_error(*action == ConflictAction::List
                  ? "witan: add --apply to write these values to the cluster that the applications use, or --drop"
                  : "witan: leased and uncertain values are applied only if --only names their keys");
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
