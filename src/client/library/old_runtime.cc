// Lets the library of the wheel run with the C++ runtime of g++ 11, which systems with glibc 2.34 have. A wheel cannot
// bring a newer runtime, because two of them disturb each other in one process.
//
// std::condition_variable::wait is the only function for which the linker would choose a later version. The linker's
// --wrap sends its calls here, and this file calls the earlier version. That version differs only if a waiting thread
// is cancelled, which neither the library nor Python does.

namespace witan::library {

void wait_of_old_runtime(void* variable, void* lock) asm("witan_old_wait");
asm(".symver witan_old_wait, _ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE@GLIBCXX_3.4.11");

// NOLINTNEXTLINE(misc-use-internal-linkage): the linker needs the symbol
void wrapped_wait(void* variable, void* lock) asm("__wrap__ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE");
void wrapped_wait(void* variable, void* lock) { wait_of_old_runtime(variable, lock); }

}  // namespace witan::library
