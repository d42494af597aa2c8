#include "core/store/types.h"

#include <new>

namespace witan::store {

// The room in front of a value that is not shared is free, because a version in that room would share the value.
Version* new_version(Blob value) {
  void* const room = value.is_shared() ? nullptr : value.front();
  Version* const version = room != nullptr ? new (room) Version : new Version;
  version->value = std::move(value);
  return version;
}

void delete_version(const Version* version) {
  if (version->value.front() != version) return delete version;
  const Blob memory = version->value;  // outlives the version
  version->~Version();
}

}  // namespace witan::store
