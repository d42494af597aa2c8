// Converts the values of the library. Needs the GIL.
//
//   struct, pair     a tuple of the fields in their order, which witan/_codec.py turns into a dataclass
//   vector, map      a list; that of a map has pairs
//   string, enum     bytes, and int
//   time, duration   seconds
//   Result           the value or an exception object
//   any other class  a Handle
#pragma once

#include <unistd.h>
#include <algorithm>
#include <boost/pfr/core.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>
#include "python/native/scalars.h"
#include "witan/callable.h"
#include "witan/wait.h"

namespace witan::python {

template <class T, template <class...> class Kind>
inline constexpr bool kIs = false;
template <template <class...> class Kind, class... Parts>
inline constexpr bool kIs<Kind<Parts...>, Kind> = true;

// An object of the library in Python.
template <class T>
struct Handle {
  operator T&() const {  // NOLINT(google-explicit-constructor): a handle is passed in place of its object
    if (owned != nullptr) return *owned;
    if (lent.expired()) raise_error({Code::Refused, "the handler has returned, so its argument is lost"});
    return *lent.lock();
  }

  std::shared_ptr<T> owned;
  std::weak_ptr<T> lent{};  // in place of `owned`, for the argument of a handler. Expires only under the GIL
};

// A forked child leaks the object, because a thread of the parent may have been using it.
template <class T, class... Arguments>
Handle<T> make_handle(Arguments&&... arguments) {
  const auto destroy = [process = ::getpid()](T* object) {
    if (::getpid() == process) delete object;
  };
  return {std::shared_ptr<T>(new T(std::forward<Arguments>(arguments)...), destroy)};
}

template <class T>
nb::object to_python(T value) {  // NOLINT(performance-unnecessary-value-param): most types are moved
  const auto tuple_of = [](auto&... fields) { return nb::make_tuple(to_python(std::move(fields))...); };
  if constexpr (std::is_arithmetic_v<T> || kIs<T, Handle>) {
    return nb::cast(std::move(value));
  } else if constexpr (std::is_same_v<T, std::string>) {
    return nb::bytes(value.data(), value.size());
  } else if constexpr (std::is_enum_v<T>) {
    return nb::int_(static_cast<int>(value));
  } else if constexpr (kIs<T, std::chrono::duration>) {
    return nb::float_(std::chrono::duration<double>(value).count());
  } else if constexpr (kIs<T, std::chrono::time_point>) {
    return to_python(value.time_since_epoch());
  } else if constexpr (std::is_same_v<T, Error>) {
    return exception_for(value);
  } else if constexpr (std::is_same_v<T, Result<>>) {
    return value ? nb::none() : exception_for(value.error());
  } else if constexpr (kIs<T, Result>) {
    return value ? to_python(*std::move(value)) : exception_for(value.error());
  } else if constexpr (kIs<T, std::optional>) {
    return value ? to_python(*std::move(value)) : nb::none();
  } else if constexpr (kIs<T, std::vector> || kIs<T, std::map>) {
    nb::list items;
    for (auto& item : value) items.append(to_python(std::move(item)));
    return items;
  } else if constexpr (kIs<T, std::pair> || kIs<T, std::tuple>) {
    return std::apply(tuple_of, value);
  } else if constexpr (std::is_aggregate_v<T>) {
    return std::apply(tuple_of, boost::pfr::structure_tie(value));
  } else {
    return nb::cast(make_handle<T>(std::move(value)));
  }
}

// Makes a Callable that calls a handler of Python; see question.h.
template <class Function>
struct HandlerOf;

// Reads the arguments of one call.
struct Reader {
  // Returns an object that owns its data, and converts to T.
  template <class T>
  auto read(nb::handle value) const {
    if constexpr (std::is_same_v<T, bool>) {
      if (!nb::isinstance<nb::bool_>(value)) raise_type_error("bool", value);
      return nb::cast<bool>(value);
    } else if constexpr (std::is_integral_v<T>) {
      constexpr uint64_t kMost = std::min<uint64_t>(std::numeric_limits<T>::max(), INT64_MAX);
      return static_cast<T>(read_integer(value, std::numeric_limits<T>::min(), kMost));
    } else if constexpr (std::is_same_v<T, std::string> || std::is_same_v<T, std::string_view>) {
      return read_bytes(value);
    } else if constexpr (std::is_enum_v<T>) {
      return static_cast<T>(read_integer(value, 0, UINT8_MAX));
    } else if constexpr (kIs<T, std::chrono::duration>) {
      return read_duration(value);
    } else if constexpr (std::is_same_v<T, Error>) {
      return Error{static_cast<Code>(read_integer(value[0], 0, UINT8_MAX)), read_bytes(value[1])};
    } else if constexpr (std::is_same_v<T, Wait>) {
      return value.is_none() ? Wait(stop) : Wait(read_duration(value), stop);
    } else if constexpr (std::is_same_v<T, std::stop_token>) {
      return value.is_none() ? stop : *nb::cast<Handle<T>>(value).owned;
    } else if constexpr (kIs<T, Callable>) {
      return value.is_none() ? T() : HandlerOf<T>::make(value);
    } else if constexpr (kIs<T, std::optional>) {
      return value.is_none() ? T() : T(read<typename T::value_type>(value));
    } else if constexpr (kIs<T, std::vector> || kIs<T, std::map>) {
      return read_items<T>(value);
    } else if constexpr (kIs<T, std::pair>) {
      return T(read<std::remove_const_t<typename T::first_type>>(value[0]), read<typename T::second_type>(value[1]));
    } else if constexpr (std::is_aggregate_v<T>) {
      return read_fields<T>(value);
    } else {
      if (!nb::isinstance<Handle<T>>(value)) raise_type_error("another object of witan", value);
      return nb::cast<Handle<T>>(value);
    }
  }

  template <class T>
  T read_items(nb::handle value) const {
    if (nb::isinstance<nb::str>(value) || nb::isinstance<nb::bytes>(value)) raise_type_error("a list", value);
    T items;
    for (const nb::handle item : value) {
      typename T::value_type copy = read<typename T::value_type>(item);
      items.insert(items.end(), std::move(copy));
    }
    return items;
  }

  template <class T>
  T read_fields(nb::handle value) const {
    if (nb::len(value) != boost::pfr::tuple_size_v<T>) raise_type_error("a tuple with all fields", value);
    T record;
    boost::pfr::for_each_field(record, [&]<class Field>(Field& field, size_t i) { field = read<Field>(value[i]); });
    return record;
  }

  std::stop_token stop;  // of the call; for each Wait, and in place of None for a stop token
};

}  // namespace witan::python
