// Result<T>: the return type of every function that can fail. The definition is part of the installed client library.
#pragma once

#include <expected>
#include <string>
#include <utility>

#include "witan/result.h"

namespace witan {

std::unexpected<Error> fail(Code code, std::string message);
std::unexpected<Error> fail(Code code, const char* message);

}  // namespace witan

// TRY(expression) is the value of a Result. If the Result is an error, TRY returns it from the calling function:
//   const Config config = TRY(read_config(path));
#define TRY(...) \
  __extension__({ \
    auto&& try_result = (__VA_ARGS__); \
    if (!try_result) return std::unexpected(std::move(try_result).error()); \
    std::move(try_result).value(); \
  })
