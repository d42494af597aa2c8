// The threads on which calls of the library wait if they have no form with a callback. The threads receive no signals.
#pragma once

#include <functional>

namespace witan::python {

// Both functions need the GIL, and throw ExhaustedError.

// For a call that can last, or that waits for a handler: runs `task` on a new thread.
void run_on_thread(std::function<void()> task);
// For a call that the client's timeout ends: runs `task` as soon as one of a limited number of threads is free.
void run_in_pool(std::function<void()> task);

}  // namespace witan::python
