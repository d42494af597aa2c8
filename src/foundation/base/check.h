// CHECK aborts the process when an invariant does not hold. CHECK is active in every build, because a process with a
// broken invariant could give wrong answers to clients or write wrong data to disk.
#pragma once

#include <string>
#include <string_view>

#include <fmt/format.h>

namespace witan {

// Prints the message to standard error and aborts. Never returns, never throws.
[[noreturn]] void die(const char* file, int line, std::string_view condition, std::string_view message = {});

// Installs a function that is called with the text of a failed CHECK before the process aborts. The simulator uses it
// to print the seed of the world. The hook is process-wide; install it once, from main().
using DeathHook = void (*)(std::string_view message);
void on_death(DeathHook hook);

}  // namespace witan

// CHECK(condition) or CHECK(condition, "format {}", arguments...)
#define CHECK(condition, ...) \
  do { \
    if (!(condition)) [[unlikely]] { \
      ::witan::die(__FILE__, __LINE__, #condition __VA_OPT__(, ::fmt::format(__VA_ARGS__))); \
    } \
  } while (false)
