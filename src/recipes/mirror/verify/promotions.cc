#include "recipes/mirror/verify/promotions.h"

#include <algorithm>

#include <fmt/format.h>

#include "foundation/base/printable.h"

namespace witan::verify {
namespace {

// A demotion that overlaps the promotion in time may have come second.
int64_t last_protected_revision(const Truth& truth, const FailoverHistory& history,
                                const FailoverHistory::Promotion& promotion) {
  int64_t last = truth.revision();
  for (const FailoverHistory::Demotion& demotion : history.demotions) {
    if (demotion.ended >= promotion.begun) last = std::min(last, truth.revision_by(demotion.begun));
  }
  return last;
}

}  // namespace

std::vector<Violation> check_promotions(const Truth& truth, const FailoverHistory& history) {
  Findings findings;
  for (const FailoverHistory::Promotion& promotion : history.promotions) {
    const int64_t last = last_protected_revision(truth, history, promotion);
    for (int64_t revision = truth.revision_by(promotion.ended) + 1; revision <= last; ++revision) {
      const std::vector<Change>& changes = truth.changes(revision);
      const auto found =
          std::ranges::find_if(changes, [&](const Change& one) { return one.key.starts_with(promotion.copy); });
      if (found == changes.end()) continue;
      findings.add("promoted", fmt::format("a mirror writes to the promoted copy {}", printable(promotion.copy)),
                   {fmt::format("the promotion has ended at {}", describe(promotion.ended)),
                    fmt::format("revision {} changes {}", revision, printable(found->key))});
      break;
    }
  }
  return findings.take();
}

}  // namespace witan::verify
