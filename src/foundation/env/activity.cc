#include "foundation/env/activity.h"

#include <algorithm>
#include <tuple>

namespace witan::env {
namespace {

// Sorts by `measure`, the largest first, and then by name, so that the order of a hash map has no effect.
void sort_loads(std::vector<Load>& loads, double Load::* measure) {
  std::ranges::sort(loads, [measure](const Load& a, const Load& b) {
    return std::tie(b.*measure, a.name) < std::tie(a.*measure, b.name);
  });
}

}  // namespace

void HotList::add(Instant now, std::string_view name, size_t bytes) {
  if (counts_.empty() || now - window_ >= kWindow) begin_window(now);
  name = name.substr(0, kMaxNameBytes);
  if (last_ == nullptr || last_->first != name) {
    if (counts_.size() >= kMaxNames) drop_light_names();
    last_ = &*counts_.try_emplace(absl::string_view(name.data(), name.size())).first;
  }
  ++last_->second[1].requests;
  last_->second[1].bytes += bytes;
}

void HotList::begin_window(Instant now) {
  last_ = nullptr;
  if (now - window_ >= 2 * kWindow) counts_.clear();
  since_ = counts_.empty() ? now : window_;
  window_ = now;
  for (auto& [name, counts] : counts_) counts = {counts[1], Count()};
  absl::erase_if(counts_, [](const auto& entry) { return entry.second[0].requests == 0; });
}

// Keeps at most a quarter of the names for their requests and a quarter for their bytes.
void HotList::drop_light_names() {
  const auto total = [](const Counts& counts, uint64_t Count::* measure) {
    return counts[0].*measure + counts[1].*measure;
  };
  const auto limit_of = [&](uint64_t Count::* measure) {
    std::vector<uint64_t> totals;
    totals.reserve(counts_.size());
    for (const auto& [name, counts] : counts_) totals.push_back(total(counts, measure));
    const auto limit = totals.end() - kMaxNames / 4;
    std::ranges::nth_element(totals, limit);
    return *limit;
  };
  const uint64_t requests = limit_of(&Count::requests);
  const uint64_t bytes = limit_of(&Count::bytes);
  absl::erase_if(counts_, [&](const auto& entry) {
    return total(entry.second, &Count::requests) <= requests && total(entry.second, &Count::bytes) <= bytes;
  });
}

void HotList::report(Instant now, std::string_view label, std::vector<Load>& out) const {
  if (now - window_ >= 2 * kWindow) return;
  const bool with_previous = now - window_ < kWindow;
  const Duration span = std::max<Duration>(now - (with_previous ? since_ : window_), seconds(1));
  const double span_s = std::chrono::duration<double>(span).count();
  std::vector<Load> all;
  for (const auto& [name, counts] : counts_) {
    const Count before = with_previous ? counts[0] : Count();
    if (before.requests + counts[1].requests == 0) continue;
    all.push_back({std::string(label) + name, static_cast<double>(before.requests + counts[1].requests) / span_s,
                   static_cast<double>(before.bytes + counts[1].bytes) / span_s});
  }
  for (const auto measure : {&Load::requests_per_s, &Load::bytes_per_s}) {
    sort_loads(all, measure);
    const auto end = all.begin() + static_cast<std::ptrdiff_t>(std::min(kShown, all.size()));
    out.insert(out.end(), all.begin(), end);
    all.erase(all.begin(), end);
  }
}

std::string_view prefix_of(std::string_view key) {
  key = key.substr(0, HotList::kMaxNameBytes);
  const size_t first = key.find('/', 1);
  if (first == std::string_view::npos) return key;
  const size_t second = key.find('/', first + 1);
  return key.substr(0, (second == std::string_view::npos ? first : second) + 1);
}

void Activity::add(const Activity& other) {
  clients.insert(clients.end(), other.clients.begin(), other.clients.end());
  reads.insert(reads.end(), other.reads.begin(), other.reads.end());
  writes.insert(writes.end(), other.writes.begin(), other.writes.end());
  users.insert(users.end(), other.users.begin(), other.users.end());
  slowed.insert(slowed.end(), other.slowed.begin(), other.slowed.end());
  slow.insert(slow.end(), other.slow.begin(), other.slow.end());
}

}  // namespace witan::env
