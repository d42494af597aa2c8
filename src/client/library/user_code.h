// Calls of the user's code (docs/reference/callbacks.md), and the name of the user's process.
//
// A handler is called through exception_of(), and its caller fails the handler's work with the text. A callback has no
// work that could fail, and is called through run_callback().
#pragma once

#include <unistd.h>

#include <array>
#include <exception>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/printable.h"

namespace witan::library {

// Calls user code. Returns the text of its exception, if any.
template <class Code>
std::optional<std::string> exception_of(Code code) {
  try {
    code();
    return {};
  } catch (const std::exception& error) {
    return error.what();
  } catch (...) {
    return "an exception that is no std::exception";
  }
}

// Writes to standard error. Uses write(), because the program may hold the lock of stderr.
inline void print_line(std::string_view text) {
  constexpr std::string_view kPrefix = "witan: ";  // some errors of the server have it already
  const std::string line = fmt::format("{}{}\n", text.starts_with(kPrefix) ? "" : kPrefix, printable(text));
  [[maybe_unused]] const ssize_t written = ::write(STDERR_FILENO, line.data(), line.size());
}

// Prints the exception of the callback, if any, because no caller could take it.
template <class Callback, class... Arguments>
void run_callback(const Callback& callback, Arguments&&... arguments) {
  const auto thrown = exception_of([&] { callback(std::forward<Arguments>(arguments)...); });
  if (thrown) print_line("a callback threw, and the program continues: " + *thrown);
}

// "<host>:<process id>"
inline std::string process_name() {
  std::array<char, 65> host{};  // HOST_NAME_MAX and a final zero
  ::gethostname(host.data(), host.size() - 1);
  return fmt::format("{}:{}", host.data(), ::getpid());
}

}  // namespace witan::library
