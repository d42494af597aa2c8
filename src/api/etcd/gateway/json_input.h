// JsonInput: cuts the body of a request into JSON objects. It checks only brackets and quotes.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "foundation/base/result.h"

namespace witan::api::etcd {

class JsonInput {
 public:
  // Allows 20 nested transactions, whose response stays below protobuf's limit of 64 levels.
  static constexpr size_t kMaxDepth = 64;

  explicit JsonInput(size_t max_object) : max_object_(max_object) {}

  // Takes bytes in pieces of any size.
  void feed(std::string_view bytes);
  // Returns the next object, or nothing if more bytes are needed. The view is valid until the next feed(). Errors,
  // after which the object must not be used: Invalid; Exhausted for an object above `max_object` bytes.
  Result<std::optional<std::string_view>> next();

  // Whether next() has stopped inside an object.
  bool is_inside_object() const { return depth_ > 0; }
  size_t memory() const { return bytes_.size(); }
  // Frees all bytes. Requires !is_inside_object().
  void release() {
    std::string().swap(bytes_);
    begin_ = scanned_ = 0;
  }

 private:
  void scan(char c);

  size_t max_object_;
  std::string bytes_;
  size_t begin_ = 0;  // of the current object; begin_ <= scanned_ <= bytes_.size()
  size_t scanned_ = 0;
  size_t depth_ = 0;
  bool in_string_ = false;
  bool escaped_ = false;
};

}  // namespace witan::api::etcd
