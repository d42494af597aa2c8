// MemoryFile: a file in a string, for tests and the fuzzer.
#pragma once

#include <algorithm>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "foundation/env/disk.h"

namespace witan::migrate::etcd::testing {

struct MemoryFile final : env::File {
  explicit MemoryFile(std::string contents = {}) : bytes(std::move(contents)) {}

  Result<size_t> read_at(uint64_t offset, std::span<char> out) override {
    return offset > bytes.size() ? 0 : bytes.copy(out.data(), out.size(), offset);
  }
  Result<> write_at(uint64_t offset, std::span<const std::string_view> pieces) override {
    for (const std::string_view piece : pieces) {
      bytes.resize(std::max<size_t>(bytes.size(), offset + piece.size()));
      offset += piece.copy(bytes.data() + offset, piece.size());
    }
    return {};
  }
  Result<> sync() override { return {}; }
  Result<> allocate(uint64_t size) override { return truncate(std::max<uint64_t>(size, bytes.size())); }
  Result<> truncate(uint64_t size) override {
    bytes.resize(size);
    return {};
  }
  Result<uint64_t> size() override { return bytes.size(); }

  std::string bytes;
};

inline void ignore_progress(std::string_view /*stage*/, uint64_t /*done*/, uint64_t /*total*/) {}

}  // namespace witan::migrate::etcd::testing
