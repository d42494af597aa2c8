#include "client/connection/picker.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <ranges>
#include <utility>

#include "client/connection/messages.h"
#include "foundation/base/check.h"
#include "foundation/base/crc32c.h"

namespace witan::client {
namespace {

// The entries that Picker::loads_ may gain between two removals, at least.
constexpr size_t kSpareLoads = 64;

// Returns the positions of the keys that start with `prefix`, which must not be empty.
std::pair<size_t, size_t> positions_of(const Table& table, const std::string& prefix) {
  return {table.count_below(prefix), table.count_below(prefix_end(prefix))};
}

bool is_usable(const InstanceSet& instances, const std::string& path) {
  const auto [first, end] = positions_of(instances.usable(), path);
  return first != end;
}

// Returns "<node>/<id>".
std::string_view hashed_name(std::string_view path) { return path.substr(0, path.find('/', path.find('/') + 1)); }

// Maps 64 bits to a number between 0 and 1, without both ends. 48 bits leave a double enough room for exact products.
double fraction_of(uint64_t bits) { return (static_cast<double>(bits >> 16) + 0.5) / 0x1p48; }

// Multiples of the golden ratio fill a line evenly, so the turns of a heavy instance lie between those of the others.
constexpr uint64_t kGoldenStep = 0x9e3779b97f4a7c15;

// The highest of these scores goes to each instance in proportion to its weight. Among equal weights, the order is that
// of the plain scores. The bits of positive doubles sort as their values.
uint64_t weighted_score(uint64_t score, uint64_t weight) {
  return std::bit_cast<uint64_t>(static_cast<double>(weight) / -std::log(fraction_of(score)));
}

}  // namespace

Picker::Picker(Rng rng, std::string_view zone, Shares shares)
    : rng_(rng), turn_(rng_.below(UINT32_MAX)), zone_prefix_(zone.empty() ? "" : InstanceSet::prefix_of_zone(zone)),
      shares_(shares) {}

void Picker::quarantine(const InstanceSet& instances, const std::string& path, Instant until) {
  if (!is_usable(instances, path)) return;
  quarantines_[path] = until;
  version_.reset();
}

void Picker::refresh(const InstanceSet& instances, Instant now) {
  CHECK(instances.usable().size() != 0);
  if (version_ == instances.version() && now < best_until_) return;
  version_ = instances.version();
  hashes_.clear();
  std::erase_if(quarantines_,
                [&](const auto& each) { return each.second <= now || !is_usable(instances, each.first); });
  best_until_ = Instant::never();
  for (const auto& [path, end] : quarantines_) best_until_ = std::min(best_until_, end);

  Candidates near = zone_prefix_.empty() ? Candidates() : candidates(instances, true);
  best_ = near.size() != 0 ? near : candidates(instances, false);
  all_in_quarantine_ = best_.size() == 0;
  if (all_in_quarantine_) {
    if (near.first != near.end) best_ = std::move(near);
    best_.skipped.clear();
  }
  if (shares_ == Shares::Weighted) weigh_candidates(instances);
}

void Picker::weigh_candidates(const InstanceSet& instances) {
  weight_sums_.clear();
  bool differ = false;
  for (size_t i = 0; i < best_.size(); ++i) {
    weight_sums_.push_back((i == 0 ? 0 : weight_sums_.back()) + InstanceSet::entry_of(candidate(instances, i)).weight);
    differ = differ || weight_of(i) != weight_of(0);
  }
  if (!differ) weight_sums_.clear();
}

size_t Picker::candidate_at(uint64_t point) const {
  const auto offset = static_cast<uint64_t>(fraction_of(point) * static_cast<double>(weight_sums_.back()));
  return static_cast<size_t>(std::ranges::upper_bound(weight_sums_, offset) - weight_sums_.begin());
}

const Item& Picker::weighted_of_two(const InstanceSet& instances) {
  const size_t first = candidate_at(rng_.next());
  const size_t second = candidate_at(rng_.next());
  const auto load = [&](size_t i) {
    return static_cast<double>(load_of(candidate(instances, i))) / static_cast<double>(weight_of(i));
  };
  return candidate(instances, load(first) <= load(second) ? first : second);
}

bool Picker::has_choice(const InstanceSet& instances, Instant now) {
  if (instances.usable().size() == 0) return false;
  refresh(instances, now);
  return !all_in_quarantine_;
}

Picker::Candidates Picker::candidates(const InstanceSet& instances, bool near) const {
  const Table& table = near ? instances.zoned() : instances.usable();
  const auto [first, end] = near ? positions_of(table, zone_prefix_) : std::pair<size_t, size_t>(0, table.size());
  Candidates found{.near = near, .first = first, .end = end};
  for (const auto& [path, until] : quarantines_) {
    auto [position, after] = positions_of(table, near ? zone_prefix_ + path : path);
    while (position < after) found.skipped.push_back(position++);
  }
  return found;
}

const Item& Picker::candidate(const InstanceSet& instances, size_t index) const {
  // Finds the number of skipped positions before the candidate. skipped[i] - i - first candidates precede skipped[i].
  const auto precedes = [&](size_t i) { return best_.skipped[i] - i - best_.first <= index; };
  const std::ranges::iota_view all(size_t{0}, best_.skipped.size());
  const auto skips = static_cast<size_t>(std::ranges::partition_point(all, precedes) - all.begin());
  const size_t position = best_.first + index + skips;
  if (!best_.near) return instances.usable().at(position);
  return *instances.usable().find(instances.zoned().at(position).key().substr(zone_prefix_.size()));
}

const Item& Picker::round_robin(const InstanceSet& instances, Instant now) {
  refresh(instances, now);
  if (!weight_sums_.empty()) return candidate(instances, candidate_at(turn_++ * kGoldenStep));
  return candidate(instances, turn_++ % best_.size());
}

const Item& Picker::random_of_two(const InstanceSet& instances, Instant now) {
  refresh(instances, now);
  if (!weight_sums_.empty()) return weighted_of_two(instances);
  const size_t size = best_.size();
  if (size == 1) return candidate(instances, 0);
  const size_t index = rng_.below(size);
  const Item& first = candidate(instances, index);
  if (load_of(first) == 0) return first;
  const Item& second = candidate(instances, (index + 1 + rng_.below(size - 1)) % size);
  return load_of(first) <= load_of(second) ? first : second;
}

const Item& Picker::by_hash(const InstanceSet& instances, Instant now, std::string_view key) {
  refresh(instances, now);
  if (hashes_.empty()) hash_candidates(instances);
  const uint64_t key_hash = crc32c(key);
  size_t chosen = 0;
  uint64_t highest = 0;
  for (size_t i = 0; i < hashes_.size(); ++i) {
    // Rng mixes the bits, because a CRC is linear and would favour one instance.
    uint64_t score = Rng(key_hash << 32 | hashes_[i]).next();
    if (!weight_sums_.empty()) score = weighted_score(score, weight_of(i));
    if (score <= highest) continue;
    highest = score;
    chosen = i;
  }
  return candidate(instances, chosen);
}

void Picker::hash_candidates(const InstanceSet& instances) {
  const std::string_view prefix = best_.near ? zone_prefix_ : std::string_view();
  size_t position = best_.first;
  auto skipped = best_.skipped.begin();
  (best_.near ? instances.zoned() : instances.usable()).for_each(prefix, [&](const Item& item) {
    if (skipped != best_.skipped.end() && *skipped == position) {
      ++skipped;
    } else {
      hashes_.push_back(crc32c(hashed_name(item.key().substr(prefix.size()))));
    }
    return ++position < best_.end;
  });
}

long Picker::load_of(const Item& instance) const {
  const auto found = loads_.find(instance.key());
  return found == loads_.end() ? 0 : found->second.use_count();
}

std::shared_ptr<const void> Picker::add_load(const Item& instance) {
  if (loads_.size() >= prune_at_) {
    std::erase_if(loads_, [](const auto& each) { return each.second.expired(); });
    prune_at_ = 2 * loads_.size() + kSpareLoads;
  }
  std::weak_ptr<const void>& known = loads_[std::string(instance.key())];
  std::shared_ptr<const void> load = known.lock();
  if (load == nullptr) known = load = std::make_shared<char>();
  return load;
}

}  // namespace witan::client
