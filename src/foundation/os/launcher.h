// env::Launcher over ProcessTree.
#pragma once

#include <cstddef>
#include <memory>

#include "foundation/env/launcher.h"
#include "foundation/env/loop.h"

namespace witan::os {

// A program inherits the directory and the environment of this process, but no secret, descriptor or signal setting.
// A program and its descendants are killed when this process ends, also by SIGKILL. main() must call run_if_watchdog().
// `spare_descriptors` is as in NetworkOptions.
std::unique_ptr<env::Launcher> make_launcher(env::Loop& loop, size_t spare_descriptors);

}  // namespace witan::os
