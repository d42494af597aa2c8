// Stage: the objects with which one row of callback_contract_test.cc makes the library call a function of the user.
#pragma once

#include <atomic>
#include <chrono>
#include <exception>
#include <functional>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "witan/witan.h"

namespace witan::callback_contract_test {

inline constexpr std::string_view kMishap = "the mishap";  // the text of the exception

// The user's function. It converts to any callback, and runs `first_call` once.
struct Hook {
  struct State {
    std::function<void()> first_call;
    std::atomic<int> calls = 0;
  };

  void operator()(auto&&...) const {
    if (state->calls++ == 0) state->first_call();
  }
  // A handler that runs the hook, and returns `result`.
  template <class T>
  auto returning(T result) const {
    return [hook = *this, result](auto&&...) {
      hook();
      return result;
    };
  }

  std::shared_ptr<State> state;
};

// A text that any thread may write.
class SharedText {
 public:
  void add(std::string_view text) const {
    const std::lock_guard lock(state_->first);
    state_->second += text;
  }
  bool has_mishap() const {
    const std::lock_guard lock(state_->first);
    return state_->second.contains(kMishap);
  }

 private:
  std::shared_ptr<std::pair<std::mutex, std::string>> state_ = std::make_shared<std::pair<std::mutex, std::string>>();
};

struct Stage {
  Stage(const std::string& endpoint, std::string the_name, Hook the_hook)
      : client(endpoint, {.timeout = std::chrono::seconds(60)}), name(std::move(the_name)), hook(std::move(the_hook)) {}
  ~Stage() {
    while (!owners.empty()) owners.pop_back();
  }
  Stage(const Stage&) = delete;
  Stage& operator=(const Stage&) = delete;

  // Constructs an object that lives as long as the stage.
  template <class T, class... Arguments>
  T& make(Arguments&&... arguments) {
    const auto object = std::make_shared<T>(std::forward<Arguments>(arguments)...);
    owners.push_back(object);
    return *object;
  }
  template <class T>
  T& keep(T object) {
    return make<T>(std::move(object));
  }
  // Makes a call that waits, on a thread. `seen` gets its exception.
  void run(std::function<void(const std::stop_token&)> call) {
    has_waiting_call = true;
    make<std::jthread>([seen = seen, call = std::move(call)](const std::stop_token& stop) {
      try {
        call(stop);
      } catch (const std::exception& error) {
        seen.add(error.what());
      }
    });
  }

  Client client;
  Session session{client, std::chrono::seconds(600)};
  const std::string name;  // a key that no other stage uses
  Hook hook;
  SharedText seen;
  // For a handler: whether its work has failed by the exception. By default, whether `seen` has the exception.
  std::function<bool()> has_failed = [this] { return seen.has_mishap(); };
  std::vector<std::shared_ptr<void>> owners;
  bool has_waiting_call = false;  // see run()
};

enum class Kind : uint8_t {
  Callback,       // its exception is printed
  Handler,        // its exception fails its work
  LoggedHandler,  // both
  Inline,         // its exception leaves the call that has received the function
};

struct Row {
  const char* place;  // "<header> <function or field>"
  Kind kind;
  void (*arrange)(Stage&);
};

// A row for each function that the public headers accept.
std::vector<Row> all_rows();

}  // namespace witan::callback_contract_test
