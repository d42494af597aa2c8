// The unit tests of the portable build link with the C++ runtime of Debian 12. GoogleTest prints a duration with
// std::format(), whose code in GCC 16's headers calls one function of a later runtime. The product does not use
// std::format(), so this function is not in runtime_additions.cc.

#include <cstdlib>
#include <format>

// It is called only for a type of argument that a later GCC has added.
template <class Context>
// NOLINTNEXTLINE(bugprone-reserved-identifier): this is the name of the runtime
auto std::basic_format_arg<Context>::_M_handle_unrecognized() const -> handle {
  std::abort();
}

template auto std::basic_format_arg<std::format_context>::_M_handle_unrecognized() const -> handle;
