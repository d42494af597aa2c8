#include "client/picker.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/crc32c.h"

namespace witan::client {

void Picker::set_targets(const std::vector<Target>& targets) {
  const auto old_slots = std::exchange(slots_, {});
  const auto old_indexes = std::exchange(indexes_, {});
  for (const Target& target : targets) {
    const auto old = old_indexes.find(target.name);
    indexes_.emplace(target.name, slots_.size());
    slots_.push_back(old != old_indexes.end() ? old_slots[old->second]
                                              : Slot{.hash = crc32c(target.name), .load = std::make_shared<char>()});
    slots_.back().near = target.near;
  }
}

void Picker::quarantine(const std::string& name, Instant until) {
  if (const auto found = indexes_.find(name); found != indexes_.end()) slots_[found->second].quarantine_end = until;
}

std::vector<size_t> Picker::best(Instant now) const {
  CHECK(!slots_.empty());
  const auto rank = [now](const Slot& slot) { return std::pair(slot.quarantine_end <= now, slot.near); };
  const auto highest = rank(*std::ranges::max_element(slots_, {}, rank));
  std::vector<size_t> indexes;
  for (size_t i = 0; i < slots_.size(); ++i) {
    if (rank(slots_[i]) == highest) indexes.push_back(i);
  }
  return indexes;
}

Picker::Choice Picker::round_robin(Instant now) {
  const std::vector<size_t> usable = best(now);
  return choose(usable[turn_++ % usable.size()]);
}

Picker::Choice Picker::random_of_two(Instant now) {
  std::vector<size_t> usable = best(now);
  if (usable.size() == 1) return choose(usable.front());
  std::swap(usable.back(), usable[rng_.below(usable.size())]);
  const size_t first = usable.back();
  const size_t second = usable[rng_.below(usable.size() - 1)];
  return choose(slots_[first].load.use_count() <= slots_[second].load.use_count() ? first : second);
}

Picker::Choice Picker::by_hash(Instant now, std::string_view key) const {
  const uint64_t key_hash = crc32c(key);
  // Rng mixes the bits, because a CRC is linear and would favour one target.
  const auto score = [&](size_t index) { return Rng(key_hash << 32 | slots_[index].hash).next(); };
  return choose(std::ranges::max(best(now), {}, score));
}

}  // namespace witan::client
