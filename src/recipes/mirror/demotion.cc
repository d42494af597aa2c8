#include "recipes/mirror/demotion.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/check.h"
#include "recipes/mirror/loop_detector.h"

namespace witan::mirror {
namespace {

// Returns the source's checkpoint, if the source is or was a copy of the destination. `records` are the source's.
std::optional<Checkpoint> reverse_checkpoint(const client::RangeResponse& records, const Prefixes& prefixes,
                                             uint64_t destination_id) {
  const auto stored = std::ranges::find(records.kvs, checkpoint_key(prefixes.source), &client::KeyValue::key);
  if (stored == records.kvs.end()) return std::nullopt;
  Result<Checkpoint> last = decode_checkpoint(stored->value);
  if (!last || last->cluster != destination_id || last->prefix != prefixes.destination) return std::nullopt;
  return *std::move(last);
}

client::Revision copied_revision(const std::optional<Checkpoint>& reverse) {
  return reverse ? std::max(reverse->revision, reverse->comparing) : 0;
}

Result<> check_direction(const std::optional<Checkpoint>& reverse, const Inspection& found) {
  if (reverse && !reverse->promoted) {
    return fail(Code::Invalid,
                "the source is a copy of the destination that was not promoted, so it may lack the destination's last "
                "writes; mirror in the other direction with --once, and then with --promote");
  }
  const CopyRecords* const promoted = found.copies.last_promoted();
  if (promoted == nullptr || !promoted->fence) return {};
  if (promoted->prefix != found.copies.own.prefix && !reverse) {
    return fail(Code::Invalid, fmt::format("the destination: the overlapping copy {} was promoted, and the source has "
                                           "none of its writes since then; use that prefix",
                                           quoted_key(promoted->prefix)));
  }
  // All three revisions are the destination's. Each further promotion changes the fence, and may be a further failover.
  const client::Revision copied = copied_revision(reverse);
  if (copied >= promoted->fence->mod_revision) return {};
  if (copied >= promoted->fence->create_revision) {
    return fail(Code::Invalid,
                "the destination: it was promoted again after the source had copied it, so either side may be the "
                "newer one; make the side that the applications use the source, and add --overwrite");
  }
  return fail(Code::Invalid,
              "the destination: it was promoted, and the source has none of its writes since then; for a failback, "
              "swap the source and the destination. To discard those writes, as after a drill, add --overwrite");
}

}  // namespace

void check_demotion(const Clusters& clusters, const Inspection& found, Mode mode,
                    client::Api::Done<client::Revision> done) {
  CHECK(demotes(mode));
  auto judge = [prefixes = clusters.prefixes, found, mode,
                done = std::move(done)](const Result<client::RangeResponse>& records) mutable {
    if (!records) return done(described(fmt::format("source, below {}", kMirrorRecords), records.error()));
    const std::optional<Checkpoint> reverse = reverse_checkpoint(*records, prefixes, found.destination_id);
    Result<> checked = check_no_reverse_mirror(*records, prefixes, found.destination_id);
    if (checked && mode != Mode::ForcedFailback) checked = check_direction(reverse, found);
    if (!checked) return done(checked.error());
    done(reverse ? reverse->revision : 0);
  };
  clusters.source.range(records_range(), kRequestTimeout, std::move(judge));
}

}  // namespace witan::mirror
