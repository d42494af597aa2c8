// Guard: disables callbacks when the object that they refer to is destroyed.
#pragma once

#include <memory>
#include <utility>

namespace witan {

// Must be a member of the object to which the callbacks refer. All calls must run on one loop.
class Guard {
 public:
  Guard() = default;
  Guard(const Guard&) = delete;
  Guard& operator=(const Guard&) = delete;

  // Returns a callback that runs `call`, but does nothing after this Guard is destroyed.
  template <class F>
  auto wrap(F call) const {
    return [watch = watch(), call = std::move(call)](auto&&... arguments) mutable {
      if (!watch.expired()) call(std::forward<decltype(arguments)>(arguments)...);
    };
  }
  std::weak_ptr<const char> watch() const { return alive_; }

 private:
  std::shared_ptr<const char> alive_ = std::make_shared<const char>('\0');
};

}  // namespace witan
