// env::Dialer over TCP and OpenSSL.
#pragma once

#include <cstddef>
#include <memory>

#include "foundation/env/dialer.h"

namespace witan::os {

// `loop` must be an os::Loop. `spare_descriptors` is as in NetworkOptions. The capacity is a quarter of the descriptors
// of the process, so that clients can still connect. A TLS connection is closed after it has received 4 MiB.
std::unique_ptr<env::Dialer> make_dialer(env::Loop& loop, size_t spare_descriptors);

}  // namespace witan::os
