// The engines of this process: shuts an engine down when its last handle is gone, or when the process exits.
#pragma once

#include <memory>

namespace witan::library {

class Engine;

// Takes ownership. The last reference can be dropped on any thread, including the engine's threads, and at any time of
// the process's exit. The engine then flushes its requests and shuts down in the background.
std::shared_ptr<Engine> share(std::unique_ptr<Engine> engine);

}  // namespace witan::library
