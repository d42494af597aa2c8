#include "core/serving/access/token_uses.h"

#include <algorithm>
#include <cstdlib>
#include <span>

#include "foundation/base/coding.h"

namespace witan::api {
namespace {

constexpr uint64_t kSecondsMask = UINT32_MAX;
constexpr size_t kEncodedUseBytes = sizeof(uint32_t) + sizeof(uint64_t);

bool is_same_token(uint64_t a, uint64_t b) { return (a & ~kSecondsMask) == (b & ~kSecondsMask); }

}  // namespace

bool TokenUses::is_recent(uint64_t slot, WallTime now) const {
  if (slot == 0) return false;
  const int64_t used_at_ms = static_cast<int64_t>(slot & kSecondsMask) * 1000;
  return std::abs(now.ms - used_at_ms) < ttl_ / milliseconds(1);
}

void TokenUses::note(uint64_t id, WallTime at) {
  const auto second = static_cast<uint32_t>((at.ms + 999) / 1000);
  store(id % kBuckets, (id & ~kSecondsMask) | second, at);
}

void TokenUses::store(size_t bucket, uint64_t slot, WallTime now) {
  const auto last_use = [&](uint64_t one) { return is_recent(one, now) ? one & kSecondsMask : 0; };
  const auto slots = std::span(slots_).subspan(bucket * kBucketSlots, kBucketSlots);
  // The choice is repeated if another thread has changed the chosen slot.
  for (bool stored = false; !stored;) {
    auto chosen = std::ranges::find_if(slots, [&](const auto& one) { return is_same_token(one.load(), slot); });
    if (chosen == slots.end()) {
      chosen = std::ranges::min_element(slots, {}, [&](const auto& one) { return last_use(one.load()); });
    }
    uint64_t before = chosen->load();
    if (last_use(before) >= last_use(slot)) return;
    stored = chosen->compare_exchange_strong(before, slot);
  }
}

bool TokenUses::is_in_use(uint64_t id, WallTime now) const {
  const auto slots = std::span(slots_).subspan(id % kBuckets * kBucketSlots, kBucketSlots);
  return std::ranges::any_of(slots, [&](uint64_t slot) { return is_same_token(slot, id) && is_recent(slot, now); });
}

std::string TokenUses::encode(WallTime now) const {
  std::string out(kNone);
  for (size_t i = 0; i < slots_.size(); ++i) {
    const uint64_t slot = slots_[i].load();
    if (!is_recent(slot, now)) continue;
    put_fixed32(out, static_cast<uint32_t>(i / kBucketSlots));
    put_fixed64(out, slot);
  }
  return out;
}

bool TokenUses::merge(std::string_view bytes, WallTime now) {
  if (!bytes.starts_with(kNone)) return false;
  bytes.remove_prefix(kNone.size());
  if (bytes.size() % kEncodedUseBytes != 0 || bytes.size() > slots_.size() * kEncodedUseBytes) return false;
  for (ByteReader in(bytes); !in.done();) {
    const size_t bucket = in.fixed32() % kBuckets;
    store(bucket, in.fixed64(), now);
  }
  return true;
}

}  // namespace witan::api
