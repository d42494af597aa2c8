// Converts texts, numbers, durations and errors. All functions need the GIL, and throw the exceptions of Python.
#pragma once

#include <nanobind/nanobind.h>
#include <chrono>
#include <cstdint>
#include <string>
#include "witan/result.h"

namespace witan::python {

namespace nb = nanobind;

// Takes a str, as UTF-8, or an object with bytes.
std::string read_bytes(nb::handle value);
int64_t read_integer(nb::handle value, int64_t least, int64_t most);
// Takes seconds or a timedelta.
std::chrono::nanoseconds read_duration(nb::handle value);

[[noreturn]] void raise_type_error(const char* expected, nb::handle value);
// Returns an instance of the class of witan.errors for the error.
nb::object exception_for(const Error& error);
[[noreturn]] void raise_error(const Error& error);

}  // namespace witan::python
