// The functions of Past that predict the verdicts of apply_revert() for an undo of several pages. Apply uses none of
// them.
#include <algorithm>
#include <cstdint>
#include <set>
#include <string_view>
#include <vector>
#include "core/store/accounting.h"
#include "core/store/past.h"
#include "core/store/path.h"
#include "core/store/revert.h"
#include "core/store/state.h"

namespace witan::store {

namespace {

// As history_bytes_of(), for one change.
int64_t history_growth_of(const State& state, const RevertedKey& item) {
  const Version* const present = state.index.latest(item.key);
  const int64_t replaced = present == nullptr ? 0 : kStepBytes + bytes_of(*present);
  return kChangeBytes + replaced + (item.deletes ? kStepBytes + kKeyBytes + kBlobBytes + std::ssize(item.key) : 0);
}

// Adds the ancestors of a znode that have no directory to `counted`. Returns how many were added.
int64_t count_new_directories(const State& state, std::string_view path, std::set<std::string_view>& counted) {
  int64_t added = 0;
  for (; path != "/"; ++added) {
    path = parent_of(path);
    if (state.directories.has_row(path) || counted.contains(path)) break;
    counted.insert(path);
  }
  return added;
}

// Only the quotas of this page get a new verdict. The sums come from a client, which could otherwise probe the usage of
// a prefix that the client may not write.
void add_to_quotas(const State& state, const PrefixQuotas::Plan& page, std::vector<QuotaForecast>& sums) {
  for (const auto& [row, more] : page.growth()) {
    const PrefixQuota& quota = state.prefix_quotas.rows()[row];
    auto sum = std::ranges::find(sums, quota.prefix, &QuotaForecast::prefix);
    if (sum == sums.end()) sum = sums.insert(sum, QuotaForecast{quota.prefix});
    sum->growth.bytes += more.bytes;
    sum->growth.keys += more.keys;
    sum->growth.present += more.present;
    sum->growth.written += more.written;
    const QuotaResource full = quota.exceeded_by(sum->growth, QuotaRoom::Repair);
    sum->refusal = full == QuotaResource::None ? "" : quota.describe_full(full);
  }
}

}  // namespace

// The keys ascend, so an ancestor that this page shares with earlier pages is an ancestor of the last created znode.
void Past::forecast(const Revert& revert, const std::vector<std::string_view>& vanishing, RevertForecast& sum) const {
  PrefixQuotas::Plan quotas(state_.prefix_quotas);
  std::set<std::string_view> directories;
  // The work grows with the square of the path's length, so only root may name a key that the history lacks.
  if (is_znode(sum.last_created) && (last_change(sum.last_created) > Revision(0) || may_do_everything())) {
    quotas.assume_created(sum.last_created);
    count_new_directories(state_, sum.last_created, directories);
  }
  std::string_view last_created;
  int64_t growth = 0;
  for (const RevertedKey& item : revert.keys) {
    quotas.revert(item);
    growth += growth_of(state_, item);
    sum.history += history_growth_of(state_, item);
    if (item.deletes || item.expected != Revision(0) || !is_znode(item.key)) continue;
    sum.memory += kBytesOfRow * count_new_directories(state_, item.key, directories);
    last_created = item.key;
  }
  for (const std::string_view path : vanishing) quotas.drop_directory(path);
  add_to_quotas(state_, quotas, sum.quotas);
  sum.memory += growth - kBytesOfRow * std::ssize(vanishing);
  if (growth > 0) sum.has_growing_page = true;
  if (!last_created.empty()) sum.last_created = last_created;
}

bool Past::lacks_space_for(const Revert& revert) const {
  return state_.alarms.active(AlarmKind::NoSpace) && !passes_nospace(state_, revert);
}

}  // namespace witan::store
