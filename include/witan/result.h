// Result<T>: a value or an Error. Every function of Witan that can fail returns one.
#pragma once

#include <concepts>
#include <cstdint>
#include <expected>
#include <format>
#include <memory>
#include <new>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "witan/export.h"

namespace witan {

// A code is added only where a caller reacts to it differently.
enum class Code : uint8_t {
  Invalid,      // the input is wrong; a retry fails in the same way
  NotFound,     // the named thing does not exist
  Exists,       // the named thing exists already
  Refused,      // valid input that the current state does not allow; certainly not done
  NotLeader,    // only the leader can do this; certainly not done
  Unavailable,  // no leader, no quorum or stopping; certainly not done
  Exhausted,    // a limit was reached; certainly not done
  OutOfRange,   // no such revision or offset
  Timeout,      // the wait ended; the operation may or may not have been done
  Unknown,      // the outcome is lost; the operation may or may not have been done
  Corrupt,      // stored bytes differ from what was written
  Io,           // the operating system reported an error
};

constexpr std::string_view code_name(Code code) {
  switch (code) {
    case Code::Invalid: return "invalid";
    case Code::NotFound: return "not found";
    case Code::Exists: return "exists";
    case Code::Refused: return "refused";
    case Code::NotLeader: return "not leader";
    case Code::Unavailable: return "unavailable";
    case Code::Exhausted: return "exhausted";
    case Code::OutOfRange: return "out of range";
    case Code::Timeout: return "timeout";
    case Code::Unknown: return "unknown";
    case Code::Corrupt: return "corrupt";
    case Code::Io: return "input/output";
  }
  return "?";
}

// Describes a failure to a person: what happened, where, and what to do next.
struct Error {
  // Tells apart errors that have the same code.
  enum class Kind : uint8_t {
    Other,
    // With Timeout: a wait for a lock, permit, leadership or barrier has ended because of other holders, as the last
    // response of a server has shown. The kind is Other if the cause may be that no server responded.
    Busy,
    Lost,  // with Refused: the Holding is lost or released; a condition that does not hold has the kind Other
    // With any code: the error of a handler. The handler has run, and may have made changes.
    Handler,
  };

  Code code = Code::Unknown;
  std::string message;
  Kind kind = Kind::Other;

  friend bool operator==(const Error&, const Error&) = default;
};

template <class T = void>
class Result;
class Holding;

namespace detail {

template <class T>
inline constexpr bool is_result = false;
template <class T>
inline constexpr bool is_result<Result<T>> = true;

// Types from which a Result has constructors of its own, so that they never convert to its value.
template <class T>
inline constexpr bool is_outcome = is_result<T> || std::same_as<T, Error>;
template <class E>
inline constexpr bool is_outcome<std::unexpected<E>> = true;
template <class T>
inline constexpr bool is_outcome<std::expected<T, Error>> = true;

[[noreturn]] WITAN_API void throw_no_value(const Error& error);
[[noreturn]] WITAN_API void throw_no_error();

}  // namespace detail

// The functions behave like those of std::expected, with
// one difference: * and -> are checked, too. Reading the value of an error, or the error of a value, is a bug of the
// caller and throws std::logic_error. The move constructor of T must not throw.
template <class T>
class [[nodiscard]] Result {
 public:
  using value_type = T;

  Result()
    requires std::is_default_constructible_v<T>
      : value_() {}
  template <class U = T>
    requires(!detail::is_outcome<std::remove_cvref_t<U>> && std::is_constructible_v<T, U>)
  explicit(!std::is_convertible_v<U, T>) Result(U&& value) : value_(std::forward<U>(value)) {}
  template <class U>
    requires(!std::same_as<U, T> && std::is_convertible_v<U, T>)
  Result(Result<U> other) {
    construct(std::move(other));
  }
  // The constructors from errors are templates, so that a list in braces initialises the value.
  template <std::same_as<Error> E>
  Result(E error) : error_(std::move(error)), has_value_(false) {}
  template <std::same_as<Error> E>
  Result(std::unexpected<E> error) : error_(std::move(error).error()), has_value_(false) {}
  template <std::same_as<std::expected<T, Error>> Expected>
  Result(Expected other) : Result(other ? Result(*std::move(other)) : Result(std::move(other).error())) {}

  Result(const Result& other)
    requires std::is_copy_constructible_v<T>
  {
    construct(other);
  }
  Result(Result&& other) noexcept { construct(std::move(other)); }
  Result& operator=(Result other) noexcept {
    destroy();
    construct(std::move(other));
    return *this;
  }
  ~Result() { destroy(); }

  bool has_value() const noexcept { return has_value_; }
  explicit operator bool() const& noexcept { return has_value(); }
  explicit operator bool() const&& noexcept {
    static_assert(!std::is_base_of_v<Holding, T>,
                  "this temporary releases its lock at once: keep it, as in `if (auto lock = mutex.lock(5s))`");
    return has_value();
  }

  T& value() & { return value_of(*this); }
  const T& value() const& { return value_of(*this); }
  T&& value() && { return std::move(value_of(*this)); }
  T& operator*() & { return value_of(*this); }
  const T& operator*() const& { return value_of(*this); }
  T&& operator*() && { return std::move(value_of(*this)); }
  T* operator->() { return std::addressof(value_of(*this)); }
  const T* operator->() const { return std::addressof(value_of(*this)); }

  template <class U>
  T value_or(U&& other) const& {
    return has_value() ? value() : static_cast<T>(std::forward<U>(other));
  }
  template <class U>
  T value_or(U&& other) && {
    return has_value() ? std::move(*this).value() : static_cast<T>(std::forward<U>(other));
  }

  Error& error() & { return error_of(*this); }
  const Error& error() const& { return error_of(*this); }
  Error&& error() && { return std::move(error_of(*this)); }

  template <class Self>
  std::expected<T, Error> to_expected(this Self&& self) {
    if (!self.has_value()) return std::unexpected(std::forward<Self>(self).error());
    return std::forward<Self>(self).value();
  }

  // Also compares with a value or an error, which are converted.
  friend bool operator==(const Result& a, const Result& b) {
    return a.has_value_ == b.has_value_ && (a.has_value_ ? a.value_ == b.value_ : a.error_ == b.error_);
  }

 private:
  template <class U>
  friend class Result;

  template <class Other>
  void construct(Other&& other) {
    has_value_ = other.has_value_;
    if (has_value_) {
      ::new (std::addressof(value_)) T(std::forward<Other>(other).value_);
    } else {
      ::new (&error_) Error(std::forward<Other>(other).error_);
    }
  }
  void destroy() noexcept { has_value_ ? value_.~T() : error_.~Error(); }

  template <class Self>
  static auto& value_of(Self& self) {
    if (!self.has_value_) detail::throw_no_value(self.error_);
    return self.value_;
  }
  template <class Self>
  static auto& error_of(Self& self) {
    if (self.has_value_) detail::throw_no_error();
    return self.error_;
  }

  // A std::variant would add many templates to the build for each T.
  union {
    T value_;
    Error error_;
  };
  bool has_value_ = true;
};

// Result<>: success without a value, or an error.
template <>
class [[nodiscard]] Result<void> {
 public:
  using value_type = void;

  Result() = default;
  template <std::same_as<Error> E>
  Result(E error) : error_(std::move(error)) {}
  template <std::same_as<Error> E>
  Result(std::unexpected<E> error) : error_(std::move(error).error()) {}
  template <std::same_as<std::expected<void, Error>> Expected>
  Result(Expected other) {
    if (!other) error_ = std::move(other).error();
  }

  bool has_value() const noexcept { return !error_.has_value(); }
  explicit operator bool() const noexcept { return has_value(); }

  void value() const {
    if (error_) detail::throw_no_value(*error_);
  }
  void operator*() const { value(); }

  Error& error() & {
    if (!error_) detail::throw_no_error();
    return *error_;
  }
  const Error& error() const& {
    if (!error_) detail::throw_no_error();
    return *error_;
  }
  Error&& error() && { return std::move(error()); }

  std::expected<void, Error> to_expected() const {
    if (error_) return std::unexpected(*error_);
    return {};
  }

  friend bool operator==(const Result&, const Result&) = default;

 private:
  std::optional<Error> error_;
};

}  // namespace witan

// std::format("{}", error) is the message. A Result shows its value, "ok" without one, or "error: " and the message.
template <>
struct std::formatter<witan::Code> : std::formatter<std::string_view> {
  auto format(witan::Code code, auto& context) const {
    return std::formatter<std::string_view>::format(witan::code_name(code), context);
  }
};

template <>
struct std::formatter<witan::Error> : std::formatter<std::string_view> {
  auto format(const witan::Error& error, auto& context) const {
    return std::formatter<std::string_view>::format(error.message, context);
  }
};

template <class T>
  requires(std::is_void_v<T> || std::formattable<T, char>)
struct std::formatter<witan::Result<T>> : std::formatter<std::conditional_t<std::is_void_v<T>, std::string_view, T>> {
  auto format(const witan::Result<T>& result, auto& context) const {
    if (!result) return std::format_to(context.out(), "error: {}", result.error());
    if constexpr (std::is_void_v<T>) {
      return std::formatter<std::string_view>::format("ok", context);
    } else {
      return std::formatter<T>::format(*result, context);
    }
  }
};
