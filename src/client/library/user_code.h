// Calls of the user's code, and the name of the user's process.
#pragma once

#include <unistd.h>

#include <array>
#include <exception>
#include <optional>
#include <string>

#include <fmt/format.h>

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

// "<host>:<process id>"
inline std::string process_name() {
  std::array<char, 65> host{};  // HOST_NAME_MAX and a final zero
  ::gethostname(host.data(), host.size() - 1);
  return fmt::format("{}:{}", host.data(), ::getpid());
}

}  // namespace witan::library
