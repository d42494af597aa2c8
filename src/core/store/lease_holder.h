// LeaseHolder: the client of a lease or session, for operators and for has_revoked_holder().
#pragma once

#include <cstddef>
#include <string_view>

#include "foundation/base/blob.h"

namespace witan::store {

// Immutable, and as large as a pointer. Copies share their bytes, and may be used on any thread.
class LeaseHolder {
 public:
  // Longer texts are cut. Both limits are rules of apply (feature_level.h).
  static constexpr size_t kMaxSubject = 128;
  static constexpr size_t kMaxAddress = 64;

  // An empty part is unknown.
  struct Parts {
    std::string_view subject;  // core/auth/judge.h
    std::string_view address;  // with the port
  };

  LeaseHolder() = default;
  explicit LeaseHolder(Parts parts);

  bool empty() const { return bytes_.is_null(); }
  std::string_view subject() const;
  std::string_view address() const;
  const Blob& bytes() const { return bytes_; }

  friend bool operator<(const LeaseHolder& a, const LeaseHolder& b) { return a.bytes_.view() < b.bytes_.view(); }

 private:
  Blob bytes_;  // the size of the address in one byte, the address, the subject; null if both parts are empty
};

}  // namespace witan::store
