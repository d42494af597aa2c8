// FuzzInput: takes bytes from the front of a fuzzer's input. A fuzz target chooses its operations and arguments by
// them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace witan {

class FuzzInput {
 public:
  explicit FuzzInput(std::string_view bytes) : rest_(bytes) {}

  bool empty() const { return rest_.empty(); }
  // Returns the next byte, or 0 at the end of the input.
  uint8_t byte() {
    if (rest_.empty()) return 0;
    const auto value = static_cast<uint8_t>(rest_[0]);
    rest_.remove_prefix(1);
    return value;
  }
  // Returns the next `n` bytes, fewer at the end of the input.
  std::string_view bytes(size_t n) {
    const std::string_view out = rest_.substr(0, n);
    rest_.remove_prefix(out.size());
    return out;
  }

 private:
  std::string_view rest_;
};

}  // namespace witan
