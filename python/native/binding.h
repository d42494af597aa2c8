// Binding: gives Python the functions of one class of the library. All arguments are positional.
//
// Each function takes a member function, or a plain function whose first parameter is the object. Of several overloads,
// the compiler selects the one with the fitting result.
#pragma once

#include <cstddef>
#include <functional>
#include <tuple>
#include <utility>
#include "python/native/question.h"
#include "python/native/threads.h"
#include "witan/holding.h"
#include "witan/samples.h"

namespace witan::python {

// Reads the first parameters of the tuple `Parameters`.
template <class Parameters, size_t... kIndex>
auto read_arguments([[maybe_unused]] const Reader& reader, const nb::args& given,
                    std::index_sequence<kIndex...> /*indexes*/) {
  if (given.size() != sizeof...(kIndex)) throw nb::type_error("wrong number of arguments");
  return std::make_tuple(reader.read<std::remove_cvref_t<std::tuple_element_t<kIndex, Parameters>>>(given[kIndex])...);
}

template <class T>
class Binding {
 public:
  Binding(nb::module_& module, const char* name) : class_(module, name) {}

  // The static function `name` calls this constructor.
  template <class... P>
  Binding& made_from(const char* name = "make") {
    class_.def_static(name, [](const nb::args& given) {
      auto arguments = read_arguments<std::tuple<P...>>({}, given, std::index_sequence_for<P...>());
      return std::apply([](const P&... each) { return make_handle<T>(each...); }, arguments);
    });
    return *this;
  }

  // For a function that does not wait. Python gets its result, or its error as an exception.
  template <class R, class Base, class... P>
  Binding& now(const char* name, R (Base::*function)(P...) const) {
    return bind_now<R, P...>(name, function);
  }
  template <class R, class Base, class... P>
  Binding& now(const char* name, R (Base::*function)(P...)) {
    return bind_now<R, P...>(name, function);
  }
  template <class R, class Self, class... P>
  Binding& now(const char* name, R (*function)(Self&, P...)) {
    return bind_now<R, P...>(name, function);
  }

  // For a function whose last parameter is a callback. Python gets a Channel with the values of the callback.
  template <class... P>
  Binding& later(const char* name, void (T::*function)(P...) const) {
    return bind_later<void, P...>(name, function);
  }
  template <class... P>
  Binding& later(const char* name, void (T::*function)(P...)) {
    return bind_later<void, P...>(name, function);
  }
  template <class... P>
  Binding& later(const char* name, Watch (T::*function)(P...) const) {
    return bind_later<Watch, P...>(name, function);
  }
  template <class R, class Self, class... P>
  Binding& later(const char* name, R (*function)(Self&, P...)) {
    return bind_later<R, P...>(name, function);
  }

  // For a function that waits, and so runs on a thread of its own. Python gets a Channel with its result.
  template <class R, class... P>
  Binding& on_thread(const char* name, Result<R> (T::*function)(P...) const) {
    return bind_thread<P...>(name, function, run_on_thread);
  }
  template <class R, class Self, class... P>
  Binding& on_thread(const char* name, Result<R> (*function)(Self&, P...)) {
    return bind_thread<P...>(name, function, run_on_thread);
  }

  // The same for a function that the client's timeout ends, and that calls no handler.
  template <class R, class... P>
  Binding& in_pool(const char* name, Result<R> (T::*function)(P...) const) {
    return bind_thread<P...>(name, function, run_in_pool);
  }

  // Adds the functions of the base Holding.
  Binding& as_holding() {
    return now("key", &Holding::key)
        .now("fencing_token", &Holding::fencing_token)
        .now("remaining", &Holding::remaining)
        .now("stop_token", &Holding::stop_token)
        .now("transaction", &Holding::transaction)
        .now(
            "request_stop", +[](const T& self) { testing::request_stop(self); })
        .now("release", &Holding::release);
  }

 private:
  // The object is taken after the arguments, whose conversion may run Python and so end a loan.
  static decltype(auto) call(auto function, T& self, auto arguments) {
    return std::apply([&](auto&... each) -> decltype(auto) { return std::invoke(function, self, std::move(each)...); },
                      arguments);
  }

  template <class R, class... P>
  Binding& bind_now(const char* name, auto function) {
    class_.def(name, [function](const Handle<T>& self, const nb::args& given) -> nb::object {
      auto arguments = read_arguments<std::tuple<P...>>({}, given, std::index_sequence_for<P...>());
      if constexpr (std::is_void_v<R> || std::is_same_v<R, T&>) {
        call(function, self, std::move(arguments));
        return nb::none();
      } else {
        auto result = call(function, self, std::move(arguments));
        if constexpr (kIs<R, Result>) {
          if (!result) raise_error(result.error());
        }
        return to_python(std::move(result));
      }
    });
    return *this;
  }

  template <class R, class... P>
  Binding& bind_later(const char* name, auto function) {
    class_.def(name, [function](const Handle<T>& self, const nb::args& given) {
      Handle<Channel> channel = make_handle<Channel>();
      const Sender sender = channel.owned->sender();
      auto arguments = std::tuple_cat(
          read_arguments<std::tuple<P...>>({sender->stop_token()}, given, std::make_index_sequence<sizeof...(P) - 1>()),
          std::make_tuple([sender](auto value) { post_value(*sender, std::move(value)); }));
      if constexpr (std::is_void_v<R>) {
        call(function, self, std::move(arguments));
      } else {
        channel.owned->subscription = make_handle<R>(call(function, self, std::move(arguments))).owned;
      }
      return channel;
    });
    return *this;
  }

  template <class... P>
  Binding& bind_thread(const char* name, auto function, void (*run)(std::function<void()>)) {
    class_.def(name, [function, run](const Handle<T>& self, const nb::args& given) {
      Handle<Channel> channel = make_handle<Channel>();
      const Sender sender = channel.owned->sender();
      auto arguments = read_arguments<std::tuple<P...>>({sender->stop_token()}, given, std::index_sequence_for<P...>());
      run([function, object = self.owned, sender, arguments = std::move(arguments)]() mutable {
        if (sender->has_ended()) return;  // cancelled before its turn
        try {
          auto result = call(function, *object, std::move(arguments));
          object.reset();  // so that Python ends the object at once by dropping its own reference
          post_value(*sender, std::move(result));
        } catch (const std::exception& error) {
          post_value(*sender, Error{Code::Unknown, error.what()});
        }
      });
      return channel;
    });
    return *this;
  }

  nb::class_<Handle<T>> class_;
};

void bind_configuration(nb::module_& module);
void bind_coordination(nb::module_& module);
void bind_keys(nb::module_& module);
void bind_messages(nb::module_& module);
void bind_notices(nb::module_& module);
void bind_placement(nb::module_& module);
void bind_registry(nb::module_& module);
void bind_tasks(nb::module_& module);

}  // namespace witan::python
