#include "core/serving/change_interest.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/auth/rights.h"
#include "core/node/state_client.h"
#include "core/store/types.h"
#include "foundation/base/function.h"

namespace witan::api {
namespace {

std::string_view common_prefix(std::string_view a, std::string_view b) {
  return {a.begin(), std::ranges::mismatch(a, b).in1};
}

// Returns a prefix of all keys in [begin, end), as a part of `begin`.
std::string_view prefix_of_keys(std::string_view begin, std::string_view end) {
  const size_t same = common_prefix(begin, end).size();
  // The end is not in the range, so all keys from "a/x" to "a0" begin with "a/".
  const bool ends_prefix = same < begin.size() && end.size() == same + 1 &&
                           static_cast<unsigned char>(end[same]) == static_cast<unsigned char>(begin[same]) + 1;
  return begin.substr(0, ends_prefix ? same + 1 : same);
}

store::KeyRange keys_with_prefix(std::string_view prefix) { return {std::string(prefix), auth::end_of_prefix(prefix)}; }

}  // namespace

ChangeInterest::ChangeInterest(node::StateClient& client, Function<void(Visit&)> list)
    : client_(client), list_(std::move(list)) {
  report_all();
}

void ChangeInterest::on_watcher(const store::KeyRange& range) {
  std::optional<store::KeyRange> added = add(range);
  if (!added) return;
  if (ranges_.size() <= kMaxRanges) return client_.wake_also_for(std::move(*added));
  merge();
  report_all();
}

void ChangeInterest::on_changes(Counts counts) {
  batches_ += counts.batches;
  if (counts.watchers > 0 && batches_ < kBatchesUntilRenewal + counts.watchers) return;
  batches_ = 0;
  const auto ranges_before = std::exchange(ranges_, {});
  const auto prefix_before = std::exchange(prefix_, std::nullopt);
  Visit visit = [this](const store::KeyRange& range) {
    add(range);
    if (ranges_.size() > kMaxRanges) merge();
  };
  if (counts.watchers > 0) list_(visit);
  if (ranges_ != ranges_before || prefix_ != prefix_before) report_all();
}

std::optional<store::KeyRange> ChangeInterest::add(const store::KeyRange& range) {
  const std::string_view prefix = prefix_of_keys(range.begin, range.end).substr(0, kMaxKeyBytes);
  if (prefix_ && prefix.starts_with(*prefix_)) return std::nullopt;
  const bool is_long = std::max(range.begin.size(), range.end.size()) > kMaxKeyBytes;
  store::KeyRange bounded = is_long ? keys_with_prefix(prefix) : range;
  const auto [place, is_new] = ranges_.insert({std::move(bounded.begin), std::move(bounded.end)});
  if (!is_new) return std::nullopt;
  return store::KeyRange{place->first, place->second};
}

void ChangeInterest::merge() {
  std::string prefix = prefix_.value_or(ranges_.begin()->first);
  for (const auto& [begin, end] : ranges_) prefix.resize(common_prefix(prefix, prefix_of_keys(begin, end)).size());
  prefix_ = std::move(prefix);
  ranges_.clear();
}

void ChangeInterest::report_all() {
  std::vector<store::KeyRange> all;
  all.reserve(ranges_.size() + 1);
  for (const auto& [begin, end] : ranges_) all.push_back({begin, end});
  if (prefix_) all.push_back(keys_with_prefix(*prefix_));
  client_.wake_for(std::move(all));
}

}  // namespace witan::api
