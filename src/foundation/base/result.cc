#include "foundation/base/result.h"

#include <stdexcept>

namespace witan {

void detail::throw_no_value(const Error& error) {
  throw std::logic_error("a Result without a value was read: " + error.message);
}

void detail::throw_no_error() { throw std::logic_error("the error of a successful Result was read"); }

std::unexpected<Error> fail(Code code, std::string message) { return std::unexpected(Error{code, std::move(message)}); }

std::unexpected<Error> fail(Code code, const char* message) { return fail(code, std::string(message)); }

}  // namespace witan
