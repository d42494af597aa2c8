// The functions that the headers of GCC 16 expect in the C++ runtime, and that the runtime of Debian 12 lacks. With
// them, the shipped files run on systems without GCC 16. tests/library/test_old_runtime.py names a missing function.
//
// The Python module compiles this file, too, so it includes nothing of the project.

#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <climits>
#include <cstdlib>
#include <ctime>
#include <ios>
#include <string>

// NOLINTBEGIN(bugprone-reserved-identifier, bugprone-std-namespace-modification): these are the names of the runtime

template void std::basic_string<char>::_M_replace_cold(char*, size_type, const char*, size_type, size_type);

namespace std {

// <iostream> refers to this name, to demand a runtime that initialises std::cout by itself. Older ones need an Init.
void ios_base_library_init();
void ios_base_library_init() { static const ios_base::Init streams; }
[[gnu::constructor]] static void initialise_streams() { ios_base_library_init(); }

// The next two functions are behind std::atomic<int>::wait(), and so behind ~stop_callback(), which waits for a running
// callback. Stop tokens pass between a program and the client library, so one of them may wait and the other wake. But
// the program's runtime wakes only the waiters that it has counted itself, so a wait here also ends after 100 ms. The
// callers check their condition again after each return.
namespace __detail {

__wait_result_type __wait_impl(const void* address, __wait_args_base& arguments) {
  constexpr timespec kLongestWait{.tv_sec = 0, .tv_nsec = 100'000'000};
  syscall(SYS_futex, address, FUTEX_WAIT_PRIVATE, static_cast<int>(arguments._M_old), &kLongestWait);
  return {};
}

void __notify_impl(const void* address, bool all, const __wait_args_base&) {
  syscall(SYS_futex, address, FUTEX_WAKE_PRIVATE, all ? INT_MAX : 1);
}

}  // namespace __detail
}  // namespace std

// NOLINTEND(bugprone-reserved-identifier, bugprone-std-namespace-modification)

namespace witan {

// This is std::basic_format_arg::_M_handle_unrecognized(), which std::format() calls for a type of argument that a
// later GCC has added. The unit tests need it, because GoogleTest prints durations with std::format(). It is defined
// by its symbol, so that this file does not depend on the private declarations of <format>.
[[noreturn]] void unrecognized_format_argument() asm(
    "_ZNKSt16basic_format_argISt20basic_format_contextINSt8__format10_Sink_iterIcEEcEE22_M_handle_unrecognizedEv");
void unrecognized_format_argument() { std::abort(); }

}  // namespace witan
