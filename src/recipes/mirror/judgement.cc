#include "recipes/mirror/judgement.h"

#include <fmt/format.h>

#include "foundation/base/check.h"

namespace witan::mirror {
namespace {

Checkpoint first_checkpoint(const Inspection& found, const Prefixes& prefixes) {
  return {.cluster = found.source.cluster_id, .prefix = prefixes.source};
}

// Returns the stored checkpoint if it belongs to this source.
Result<Checkpoint> own_checkpoint(const Inspection& found, const Prefixes& prefixes) {
  const client::KeyValue& stored = found.copies.own.stored;
  if (stored.mod_revision == 0) {
    if (!found.first_key) return first_checkpoint(found, prefixes);
    return fail(Code::Invalid, fmt::format("the destination: it has keys such as {}, which no mirror has written; use "
                                           "a narrower prefix, another --to-prefix, or --overwrite (in a failback: "
                                           "--demote), which deletes all keys that the source lacks",
                                           quoted_key(*found.first_key)));
  }
  Result<Checkpoint> last = decode_checkpoint(stored.value);
  if (!last) return described("destination", last.error());
  if (last->cluster == kLostSource) return lost_source();
  if (last->cluster == found.source.cluster_id && last->prefix == prefixes.source) return last;
  return fail(
      Code::Invalid,
      fmt::format("the destination: its keys are a copy of {} in the cluster {:x}, and not of {} "
                  "in the cluster {:x}; correct the command, or use --overwrite to replace them",
                  quoted_key(last->prefix), last->cluster, quoted_key(prefixes.source), found.source.cluster_id));
}

}  // namespace

Consent Consent::to(const Inspection& found, const Prefixes& prefixes) {
  return {.stored_at = found.copies.own.stored.mod_revision,
          .promoted_at = found.copies.promoted_at(),
          .is_foreign = !continuable_checkpoint(found, prefixes),
          .discards_until = found.destination_revision};
}

Result<> judge_promotion(Mode mode, const std::optional<Consent>& consent, const Copies& copies) {
  const client::Revision accepted = demotes(mode) && consent ? consent->promoted_at : 0;
  if (copies.promoted_at() <= accepted) return {};
  const std::string& promoted = copies.last_promoted()->prefix;
  return promoted_copy(promoted == copies.own.prefix ? std::nullopt : std::optional(promoted));
}

Result<Checkpoint> continuable_checkpoint(const Inspection& found, const Prefixes& prefixes) {
  TRY(judge_promotion(Mode::Follow, std::nullopt, found.copies));
  Checkpoint last = TRY(own_checkpoint(found, prefixes));
  if (last.is_ahead_of(found.source.revision)) return lost_source();
  return last;
}

Result<Beginning> judge_copy(Mode mode, const std::optional<Consent>& consent, const Inspection& found,
                             const Prefixes& prefixes) {
  CHECK(consent.has_value() == overwrites(mode));
  const bool may_replace = consent && !consent->is_spent(found.copies);
  TRY(judge_promotion(mode, may_replace ? consent : std::nullopt, found.copies));
  if (may_replace && consent->is_foreign) return Beginning{first_checkpoint(found, prefixes), "--overwrite"};
  const Checkpoint last = TRY(own_checkpoint(found, prefixes));
  if (may_replace) return Beginning{last, "--overwrite"};
  if (mode == Mode::Repair) return Beginning{last, "--repair"};
  if (found.copies.own.stored.mod_revision == 0) return Beginning{last, "there is no checkpoint"};
  return Beginning{last, last.revision == 0 ? "the last one is unfinished" : ""};
}

Error lost_source() {
  return {Code::Invalid,
          "the destination: its keys are newer than the source, which was restored, has lost its data or is another "
          "cluster; save what you need from the copy, and then use --overwrite once"};
}

Error promoted_copy(const std::optional<std::string>& other) {
  const std::string copy = other ? fmt::format("the overlapping copy {}", quoted_key(*other)) : "its copy";
  return {Code::Invalid,
          fmt::format("the destination: {} was promoted for a failover, so no mirror may write there; only if the "
                      "applications use the source, and the destination has no write that you need, replace its keys "
                      "with --demote",
                      copy)};
}

}  // namespace witan::mirror
