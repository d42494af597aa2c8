#include "foundation/base/blob.h"

#include <cstdlib>
#include <limits>
#include <new>

#include "foundation/base/check.h"

namespace witan {

Blob::Rep* Blob::allocate(size_t size, size_t front) {
  CHECK(size <= std::numeric_limits<uint32_t>::max(), "a blob of {} bytes; the limit is 4 GiB", size);
  char* const memory = static_cast<char*>(::operator new(front + sizeof(Rep) + size));
  return new (memory + front) Rep{.references = front == 0 ? 1 : 1 | kHasFront, .size = static_cast<uint32_t>(size)};
}

void* Blob::front_of(Rep* rep) {
  const bool has_front = (rep->references.load(std::memory_order_relaxed) & kHasFront) != 0;
  return has_front ? reinterpret_cast<char*>(rep) - kFrontBytes : nullptr;
}

void Blob::destroy(Rep* rep) {
  void* const front = front_of(rep);
  rep->~Rep();
  ::operator delete(front != nullptr ? front : rep);
}

Blob::Blob(std::string_view bytes) : rep_(allocate(bytes.size())) {
  if (!bytes.empty()) std::memcpy(bytes_of(rep_), bytes.data(), bytes.size());
}

Blob Blob::with_front(std::string_view bytes) {
  Blob blob(allocate(bytes.size(), kFrontBytes));
  if (!bytes.empty()) std::memcpy(bytes_of(blob.rep_), bytes.data(), bytes.size());
  return blob;
}

void* Blob::front() const { return rep_ == nullptr ? nullptr : front_of(rep_); }

Blob Blob::uninitialized(size_t size) { return Blob(allocate(size)); }

char* Blob::mutable_data() {
  CHECK(rep_ != nullptr && !is_shared(), "a shared blob is immutable");
  return bytes_of(rep_);
}

}  // namespace witan
