// Blob: an immutable byte buffer that several owners share without copying it (core S6).
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string_view>
#include <utility>

namespace witan {

// A counted reference to an immutable buffer of exact size. A Blob takes 8 bytes; making a buffer costs one allocation,
// copying a Blob one atomic increment. A null Blob differs from an empty one because ZooKeeper distinguishes null from
// empty data. Different Blob objects that share a buffer may be used on different threads; one Blob object may not, as
// with an int.
class Blob {
 public:
  Blob() = default;
  // Copies `bytes` once.
  explicit Blob(std::string_view bytes);
  Blob(const Blob& other) noexcept : rep_(other.rep_) { retain(); }
  Blob(Blob&& other) noexcept : rep_(std::exchange(other.rep_, nullptr)) {}
  Blob& operator=(Blob other) noexcept {
    std::swap(rep_, other.rep_);
    return *this;
  }
  ~Blob() { release(); }

  // Returns a buffer of `size` bytes. The caller fills it through mutable_data() before it copies the Blob.
  static Blob uninitialized(size_t size);

  // Copies `bytes` into a buffer with kFrontBytes of room in front of it. An object that owns the Blob can be placed
  // there, so that object and bytes are one allocation. The room is freed with the last reference.
  static Blob with_front(std::string_view bytes);
  static constexpr size_t kFrontBytes = 56;
  // The room of with_front(); null for other buffers.
  void* front() const;
  bool is_shared() const { return rep_ != nullptr && count_of(rep_->references.load(std::memory_order_acquire)) > 1; }

  bool is_null() const { return rep_ == nullptr; }
  size_t size() const { return rep_ == nullptr ? 0 : rep_->size; }
  bool empty() const { return size() == 0; }
  const char* data() const { return rep_ == nullptr ? "" : bytes_of(rep_); }
  std::string_view view() const { return {data(), size()}; }
  operator std::string_view() const { return view(); }  // NOLINT: a Blob is used wherever bytes are read

  // Requires: this is the only reference (checked).
  char* mutable_data();

  // Bytes of memory that the buffer takes, header included; 0 when null. For memory budgets (core F4, S3).
  size_t memory() const { return rep_ == nullptr ? 0 : sizeof(Rep) + rep_->size; }

  // Equal bytes and equal nullness.
  friend bool operator==(const Blob& a, const Blob& b) { return a.is_null() == b.is_null() && a.view() == b.view(); }

 private:
  struct Rep {
    std::atomic<uint32_t> references;  // with kHasFront
    uint32_t size;
  };
  static constexpr uint32_t kHasFront = uint32_t{1} << 31;
  static uint32_t count_of(uint32_t references) { return references & ~kHasFront; }
  static void* front_of(Rep* rep);
  static char* bytes_of(Rep* rep) { return reinterpret_cast<char*>(rep + 1); }

  explicit Blob(Rep* rep) : rep_(rep) {}
  static Rep* allocate(size_t size, size_t front = 0);
  void retain() const {
    if (rep_ != nullptr) rep_->references.fetch_add(1, std::memory_order_relaxed);
  }
  void release() {
    if (rep_ != nullptr && count_of(rep_->references.fetch_sub(1, std::memory_order_acq_rel)) == 1) destroy(rep_);
  }
  static void destroy(Rep* rep);

  Rep* rep_ = nullptr;
};

}  // namespace witan
