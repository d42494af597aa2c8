// Slices: the loop of a client renews leases, so work that grows with the data runs in slices of a fixed size.
#pragma once

#include <cstddef>
#include <iterator>
#include <utility>

#include "foundation/env/loop.h"

namespace witan::client {

// The number of keys in one slice. A key takes a few microseconds, so a slice takes about a millisecond.
inline constexpr size_t kSliceKeys = 256;

// Destroys the elements of a standard container, one slice in each turn of the loop.
template <class Container>
void discard(env::Loop& loop, Container elements) {
  if (elements.size() <= kSliceKeys) return;
  loop.post([&loop, rest = std::move(elements)]() mutable {
    for (size_t i = 0; i < kSliceKeys; ++i) rest.erase(std::prev(rest.end()));
    discard(loop, std::move(rest));
  });
}

}  // namespace witan::client
