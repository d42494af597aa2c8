// Callable: the type of every function that a program passes to the library.
#pragma once

#include <concepts>
#include <cstddef>
#include <functional>
#include <memory>
#include <type_traits>
#include <utility>

namespace witan {

template <class Signature>
class Callable;

// Like std::function, but also accepts a function that can only be moved. Copies share such a function, so that the
// structs of options stay copyable.
template <class Returned, class... Arguments>
class Callable<Returned(Arguments...)> {
 public:
  Callable() = default;
  Callable(std::nullptr_t) {}  // NOLINT(google-explicit-constructor): as std::function
  template <class Given>
    requires(!std::same_as<std::remove_cvref_t<Given>, Callable> &&
             std::is_invocable_r_v<Returned, std::decay_t<Given>&, Arguments...>)
  Callable(Given&& given) {  // NOLINT(google-explicit-constructor): likewise
    using Stored = std::decay_t<Given>;
    if constexpr (requires { given.operator bool(); }) {
      if (!given) return;
    }
    if constexpr (std::is_copy_constructible_v<Stored>) {
      function_ = std::forward<Given>(given);
    } else {
      function_ = [shared = std::make_shared<Stored>(std::forward<Given>(given))](Arguments... arguments) -> Returned {
        return std::invoke_r<Returned>(*shared, std::forward<Arguments>(arguments)...);
      };
    }
  }

  Returned operator()(Arguments... arguments) const { return function_(std::forward<Arguments>(arguments)...); }
  explicit operator bool() const noexcept { return function_ != nullptr; }
  friend bool operator==(const Callable& callable, std::nullptr_t) noexcept { return !callable; }

 private:
  std::function<Returned(Arguments...)> function_;
};

}  // namespace witan
