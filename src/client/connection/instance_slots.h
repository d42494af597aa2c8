// InstanceSlots: lets the registrations of one session for the same instance know of each other, so that a program can
// replace its registration without a gap.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>

namespace witan::client {

struct InstanceSlot {
  size_t starting = 0;  // the registrations whose first attempt has not ended
  std::string token;    // of the last registration that has written the instance
  std::string probe;    // the encoded check of that registration's probe
};

class InstanceSlots {
 public:
  // The slot exists as long as a result refers to it, and may outlive this object.
  std::shared_ptr<InstanceSlot> at(const std::string& key) {
    std::weak_ptr<InstanceSlot>& known = (*slots_)[key];
    if (std::shared_ptr<InstanceSlot> slot = known.lock()) return slot;
    const auto forget = [slots = std::weak_ptr(slots_), key](const InstanceSlot* unused) {
      delete unused;
      if (const auto alive = slots.lock()) alive->erase(key);
    };
    const std::shared_ptr<InstanceSlot> slot(new InstanceSlot, forget);
    known = slot;
    return slot;
  }

 private:
  using Slots = std::map<std::string, std::weak_ptr<InstanceSlot>>;
  std::shared_ptr<Slots> slots_ = std::make_shared<Slots>();
};

}  // namespace witan::client
