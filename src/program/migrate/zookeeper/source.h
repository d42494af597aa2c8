// Sources for plain and compressed files of ZooKeeper.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "foundation/base/result.h"
#include "foundation/env/disk.h"
#include "program/migrate/zookeeper/input.h"

struct z_stream_s;

namespace witan::migrate::zookeeper {

class FileSource final : public Source {
 public:
  explicit FileSource(env::File& file) : file_(file) {}  // must outlive the source
  Result<size_t> read(std::span<char> out) override;

 private:
  env::File& file_;
  uint64_t at_ = 0;
};

// Decompresses gzip data with one or more members.
class GzipSource final : public Source {
 public:
  explicit GzipSource(Source& compressed);  // must outlive the source
  ~GzipSource() override;
  Result<size_t> read(std::span<char> out) override;

 private:
  Result<bool> fill();  // false at the end of the compressed bytes

  Source& compressed_;
  std::unique_ptr<z_stream_s> stream_;
  std::array<char, 64 << 10> in_;
  bool between_members_ = true;
};

// Decompresses the stream format of snappy-java: a header, then blocks, each with its compressed length first.
class SnappySource final : public Source {
 public:
  explicit SnappySource(Source& compressed);  // must outlive the source
  Result<size_t> read(std::span<char> out) override;

 private:
  Result<> next_block();

  Input in_;
  std::string block_;
  size_t at_ = 0;  // in block_
  bool begun_ = false;
};

}  // namespace witan::migrate::zookeeper
