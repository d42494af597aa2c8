// Function: a callable that can be moved but not copied, so that closures can own sockets, buffers and other closures.
//
// absl::AnyInvocable and std::move_only_function do the same. They instantiate many templates for each closure, which
// makes the build much slower (docs/internals/decisions/0007-build-time.md). This class instantiates three.
#pragma once

#include <cstddef>
#include <new>
#include <type_traits>

namespace witan {

template <class Signature>
class Function;

namespace detail {

// The part of Function that does not depend on the signature: it owns a closure of any type.
class Closure {
 public:
  Closure() = default;
  Closure(Closure&& other) noexcept { take(other); }
  // The old closure is destroyed last, because it may own `other`.
  Closure& operator=(Closure&& other) noexcept {
    if (this == &other) return *this;
    const Closure old(static_cast<Closure&&>(*this));
    take(other);
    return *this;
  }
  ~Closure() {
    if (manage_ != nullptr) manage_(storage_, nullptr);
  }

 private:
  template <class Signature>
  friend class witan::Function;

  union Storage {
    void* allocated;
    std::byte bytes[2 * sizeof(void*)];
  };

  template <class F>
  static constexpr bool kIsInline =
      sizeof(F) <= sizeof(Storage) && alignof(F) <= alignof(Storage) && __is_nothrow_constructible(F, F&&);

  // Moves the closure from `from` to `to`, or destroys it if `to` is null.
  template <class F>
  static void manage(Storage& from, Storage* to) noexcept {
    if constexpr (kIsInline<F>) {
      F* closure = __builtin_launder(static_cast<F*>(static_cast<void*>(from.bytes)));
      if (to != nullptr) ::new (to->bytes) F(static_cast<F&&>(*closure));
      closure->~F();
    } else if (to != nullptr) {
      to->allocated = from.allocated;
    } else {
      delete static_cast<F*>(from.allocated);
    }
  }

  void take(Closure& other) noexcept {
    manage_ = other.manage_;
    call_ = other.call_;
    other.manage_ = nullptr;
    other.call_ = nullptr;
    if (manage_ != nullptr) {
      manage_(other.storage_, &storage_);
    } else {
      storage_ = other.storage_;
    }
  }

  Storage storage_{};
  void (*manage_)(Storage& from, Storage* to) noexcept = nullptr;  // null: the closure is plain bytes
  void (*call_)() = nullptr;                                       // Function knows the real type; null: empty
};

template <class F>
inline constexpr bool kCanBeNull = false;
template <class F>
inline constexpr bool kCanBeNull<F*> = true;
template <class Signature>
inline constexpr bool kCanBeNull<Function<Signature>> = true;

}  // namespace detail

// A closure of at most two pointers is stored without an allocation. A Function is empty after it was moved from, and
// if it was made from a null pointer or an empty Function. An empty Function must not be called.
template <class R, class... Args>
class Function<R(Args...)> {
 public:
  Function() = default;
  Function(std::nullptr_t) {}
  template <class Given, class F = std::decay_t<Given>>
    requires(!std::is_same_v<F, Function>) && requires(F& f, Args&&... args) {
      requires std::is_void_v<R> || std::is_convertible_v<decltype(f(static_cast<Args&&>(args)...)), R>;
      f(static_cast<Args&&>(args)...);
    }
  Function(Given&& given) {
    if constexpr (detail::kCanBeNull<std::remove_cvref_t<Given>>) {
      if (!given) return;
    }
    if constexpr (Closure::kIsInline<F>) {
      ::new (closure_.storage_.bytes) F(static_cast<Given&&>(given));
    } else {
      closure_.storage_.allocated = new F(static_cast<Given&&>(given));
    }
    if constexpr (!Closure::kIsInline<F> || !__is_trivially_copyable(F)) closure_.manage_ = &Closure::manage<F>;
    closure_.call_ = reinterpret_cast<void (*)()>(&call<F>);
  }

  explicit operator bool() const { return closure_.call_ != nullptr; }
  bool operator==(std::nullptr_t) const { return closure_.call_ == nullptr; }

  R operator()(Args... args) {
    using Call = R (*)(Closure::Storage&, Args&&...);
    return reinterpret_cast<Call>(closure_.call_)(closure_.storage_, static_cast<Args&&>(args)...);
  }

 private:
  using Closure = detail::Closure;

  template <class F>
  static R call(Closure::Storage& storage, Args&&... args) {
    F* closure = __builtin_launder(static_cast<F*>(Closure::kIsInline<F> ? storage.bytes : storage.allocated));
    return static_cast<R>((*closure)(static_cast<Args&&>(args)...));
  }

  Closure closure_;
};

using Task = Function<void()>;

}  // namespace witan
