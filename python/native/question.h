// Question: one call of a handler. A thread of the library posts it and waits, and a thread of Python answers.
#pragma once

#include <cstddef>
#include <future>
#include <memory>
#include <stdexcept>
#include <string>
#include <tuple>
#include <utility>
#include <vector>
#include "python/native/mailbox.h"
#include "python/native/values.h"

namespace witan::python {

// Needs the GIL from the moment when Python has it. A question that is destroyed without an answer fails.
class Question {
 public:
  virtual ~Question() = default;

  // Requires that there is no answer yet.
  virtual nb::object arguments() = 0;
  // Throws, and is no answer, if `value` has the wrong type. Only the first answer or failure counts.
  virtual void answer(nb::handle value) = 0;
  virtual void fail(Error error) = 0;
};

// Arguments that the handler may change are lent until the answer, and the others are copied.
template <class T, class... Arguments>
class QuestionFor final : public Question {
 public:
  explicit QuestionFor(Arguments&... arguments) : arguments_(arguments...) {}
  ~QuestionFor() override { finish(Error{Code::Unknown, "the handler has ended without an answer"}); }

  std::future<Result<T>> future() { return answer_->get_future(); }

  nb::object arguments() override {
    if (answer_ == nullptr) throw std::logic_error("the question has its answer");
    return std::apply([this](auto&... each) { return nb::make_tuple(this->pass(each)...); }, arguments_);
  }

  void answer([[maybe_unused]] nb::handle value) override {
    if constexpr (std::is_void_v<T>) {
      finish({});
    } else {
      finish(Reader().read<T>(value));
    }
  }

  void fail(Error error) override { finish(std::move(error)); }

 private:
  template <class Argument>
  nb::object pass(Argument& argument) const {
    if constexpr (std::is_const_v<Argument> || std::is_arithmetic_v<Argument>) {
      return to_python(argument);
    } else {
      return nb::cast(Handle<Argument>{nullptr, std::shared_ptr<Argument>(answer_, &argument)});
    }
  }

  void finish(Result<T> result) {
    if (answer_ != nullptr) std::exchange(answer_, nullptr)->set_value(std::move(result));
  }

  std::tuple<Arguments&...> arguments_;
  // Null after the answer, which ends the loans.
  std::shared_ptr<std::promise<Result<T>>> answer_ = std::make_shared<std::promise<Result<T>>>();
};

template <class T, class... Arguments>
Result<T> ask(Mailbox& mailbox, Arguments&... arguments) {
  auto question = std::make_shared<QuestionFor<T, Arguments...>>(arguments...);
  std::future<Result<T>> answer = question->future();
  mailbox.post({[question = std::move(question)] { return nb::cast(Handle<Question>{question}); }});
  return answer.get();
}

// Estimates the memory that a value owns.
template <class T>
size_t bytes_in(const T& value) {
  size_t bytes = 0;
  if constexpr (std::is_same_v<T, std::string>) {
    bytes = value.size();
  } else if constexpr (kIs<T, std::optional> || (kIs<T, Result> && !std::is_same_v<T, Result<>>)) {
    bytes = value ? bytes_in(*value) : 0;
  } else if constexpr (kIs<T, std::vector>) {
    for (const auto& item : value) bytes += sizeof(item) + bytes_in(item);
  } else if constexpr (std::is_aggregate_v<T>) {
    boost::pfr::for_each_field(value, [&](const auto& field) { bytes += bytes_in(field); });
  }
  return bytes;
}

// Only a value that can be copied may be read more than once.
template <class T>
void post_value(Mailbox& mailbox, T value) {
  const size_t bytes = sizeof(Letter) + sizeof(T) + bytes_in(value);
  auto open = [stored = std::make_shared<T>(std::move(value))] {
    if constexpr (std::is_copy_constructible_v<T>) {
      if (stored.use_count() > 1) return to_python(*stored);
    }
    return to_python(std::move(*stored));
  };
  mailbox.post({std::move(open), bytes});
}

// A function without a result only posts the tuple of its arguments, because it may run on the thread of all callbacks.
template <class Returned, class... Arguments>
struct HandlerOf<Callable<Returned(Arguments...)>> {
  static Callable<Returned(Arguments...)> make(nb::handle channel) {
    return [sender = Reader().read<Channel>(channel).owned->sender()](Arguments... arguments) -> Returned {
      if constexpr (std::is_void_v<Returned>) {
        post_value(*sender, std::make_tuple(arguments...));
      } else if constexpr (kIs<Returned, Result>) {
        return ask<typename Returned::value_type>(*sender, arguments...);
      } else {
        Result<Returned> answer = ask<Returned>(*sender, arguments...);
        if (!answer) throw std::runtime_error(answer.error().message);
        return *std::move(answer);
      }
    };
  }
};

}  // namespace witan::python
