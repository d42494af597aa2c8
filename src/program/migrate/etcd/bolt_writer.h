// BoltWriter: writes a new bbolt database from sorted entries. Memory: one key for each page of the current bucket.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/env/disk.h"
#include "program/migrate/etcd/bolt_layout.h"

namespace witan::migrate::etcd {

// The only error is Io, after which the writer can only be destroyed.
class BoltWriter {
 public:
  static constexpr size_t kPageSize = 4096;

  // `file` is empty, and must outlive the writer.
  explicit BoltWriter(env::File& file) : file_(file) {}

  // Adds an entry to the current bucket. Keys are not empty, and ascend.
  Result<> put(std::string_view key, std::string_view value);
  // Names the bucket of the entries since the last call. Names differ, and may have any order.
  Result<> end_bucket(std::string_view name);
  // Completes the database, and returns its size. Does not sync the file.
  Result<uint64_t> finish();

  // For a database that is sent before it is complete. A database has kHeadPages, the pages of its buckets, and with up
  // to 100 short names one page for its root, which is the last page.
  static constexpr uint64_t kHeadPages = 3;
  // The pages of a bucket whose entries all have `entry_bytes`, with keys of at most 18 bytes.
  static uint64_t pages_of_bucket(uint64_t entries, size_t entry_bytes);
  // The first pages, which finish() writes last.
  static std::string head(uint64_t pages);

 private:
  struct Element {
    std::string key;
    std::string value{};  // of a leaf
    uint64_t page = 0;    // of a branch
  };

  Result<> end_leaf();
  Result<uint64_t> end_tree();
  Result<uint64_t> write_page(PageKind kind, std::span<const Element> elements);
  Result<> flush();

  env::File& file_;
  std::vector<Element> leaf_;
  size_t leaf_bytes_ = kPageHeader;
  uint32_t leaf_flags_ = 0;
  std::vector<Element> leaves_;  // the first key of each finished leaf of the bucket
  std::map<std::string, uint64_t, std::less<>> roots_;
  uint64_t pages_ = kHeadPages;  // after the two meta pages and the free list
  std::string pending_;          // the last pages, which are not in the file yet
};

}  // namespace witan::migrate::etcd
