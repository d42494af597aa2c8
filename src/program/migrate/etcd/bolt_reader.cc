#include "program/migrate/etcd/bolt_reader.h"

#include <bit>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "foundation/base/coding.h"
#include "program/migrate/etcd/bolt_layout.h"

namespace witan::migrate::etcd {
namespace {

// Every branch has at least two children, so no file has a deeper tree.
constexpr int kMaxTreeDepth = 48;
constexpr size_t kMaxBuckets = 1000;  // etcd has ten

Result<std::string> read_exactly(env::File& file, uint64_t offset, size_t size) {
  std::string bytes(size, '\0');
  const size_t read = TRY(file.read_at(offset, bytes));
  if (read < size) return damaged_at(offset + read, "the file ends too early");
  return bytes;
}

struct BoltMeta {
  uint64_t page_size = 0;
  uint64_t root = 0;
  uint64_t pages = 0;
  uint64_t transaction = 0;
};

// The fields of a meta page that are used here, by their offset after the page header:
//   0 magic, 4 version, 8 page size, 16 root page, 40 number of pages, 48 transaction id, 56 checksum
Result<BoltMeta> read_meta(env::File& file, uint64_t offset) {
  const std::string page = TRY(read_exactly(file, offset, kPageHeader + kMetaFields + 8));
  const char* const fields = page.data() + kPageHeader;
  if (!is_bolt_database(page) || get_fixed64(fields + kMetaFields) != meta_checksum({fields, kMetaFields})) {
    return damaged_at(offset, "the checksum of a meta page does not match");
  }
  if (get_fixed32(fields + 4) != kBoltVersion) return damaged_at(offset, "the version of the database is unknown");
  const BoltMeta meta{.page_size = get_fixed32(fields + 8),
                      .root = get_fixed64(fields + 16),
                      .pages = get_fixed64(fields + 40),
                      .transaction = get_fixed64(fields + 48)};
  // The page size is that of the machine that has made the database.
  if (!std::has_single_bit(meta.page_size) || meta.page_size < 512 || meta.page_size > uint64_t{1} << 20) {
    return damaged_at(offset, "the page size is invalid");
  }
  return meta;
}

}  // namespace

std::unexpected<Error> damaged_at(uint64_t offset, std::string_view what) {
  return fail(Code::Corrupt, fmt::format("at byte {}: {}", offset, what));
}

bool is_bolt_database(std::string_view head) {
  return head.size() >= kPageHeader + 4 && get_fixed32(head.data() + kPageHeader) == kBoltMagic;
}

// Visits one tree. A page may occur once, and the data of elements may not overlap, so that no byte is visited twice.
class BoltReader::Walk {
 public:
  Walk(const BoltReader& reader, const Visit& visit, uint32_t flags)
      : reader_(reader), visit_(visit), flags_(flags), seen_(reader.pages_) {}

  // `from` is the offset of the reference to the page.
  Result<> page(uint64_t number, uint64_t from, int depth) {
    if (number < 2 || number >= reader_.pages_) return damaged_at(from, "a page is outside the database");
    if (depth > kMaxTreeDepth) return damaged_at(from, "the tree is too deep");
    const uint64_t offset = number * reader_.page_size_;
    std::string bytes = TRY(read_exactly(*reader_.file_, offset, reader_.page_size_));
    const uint64_t more = get_fixed32(bytes.data() + 12);
    if (get_fixed64(bytes.data()) != number || more >= reader_.pages_ - number) {
      return damaged_at(offset, "the header of a page is invalid");
    }
    for (uint64_t each = number; each <= number + more; ++each) {
      if (seen_[each]) return damaged_at(from, "a page is used twice");
      seen_[each] = true;
    }
    if (more > 0) bytes = TRY(read_exactly(*reader_.file_, offset, (more + 1) * reader_.page_size_));
    read_ += bytes.size();
    return elements(bytes, offset, depth);
  }

  // Visits the elements of one page of the B+ tree. Sizes are in bytes:
  //
  //   page:            number (8) | kind (2) | count (2) | overflow pages (4) | elements | keys and values
  //   branch element:  key offset (4) | key size (4) | child page (8)
  //   leaf element:    flags (4) | key offset (4) | key size (4) | value size (4)
  //
  // A key offset counts from its element, and the value follows the key.
  Result<> elements(std::string_view bytes, uint64_t offset, int depth) {
    if (bytes.size() < kPageHeader) return damaged_at(offset, "a page is too short");
    const uint32_t kind_and_count = get_fixed32(bytes.data() + 8);
    const auto kind = static_cast<PageKind>(kind_and_count & 0xffff);
    const size_t table_end = kPageHeader + (kind_and_count >> 16) * kElement;
    if ((kind != PageKind::Branch && kind != PageKind::Leaf) || table_end > bytes.size()) {
      return damaged_at(offset, "the header of a page is invalid");
    }
    uint64_t data_end = table_end;
    for (size_t at = kPageHeader; at < table_end; at += kElement) {
      const char* const element = bytes.data() + at;
      if (kind == PageKind::Branch) {
        TRY(page(get_fixed64(element + 8), offset + at, depth + 1));
        continue;
      }
      const uint64_t key = at + get_fixed32(element + 4);
      const uint64_t value = key + get_fixed32(element + 8);
      const uint64_t end = value + get_fixed32(element + 12);
      if (key < std::exchange(data_end, end) || end > bytes.size() || get_fixed32(element) != flags_) {
        return damaged_at(offset + at, "an element of a page is invalid");
      }
      TRY(entry({bytes.substr(key, value - key), bytes.substr(value, end - value), offset + key, read_}));
    }
    return {};
  }

 private:
  Result<> entry(const BoltEntry& entry) {
    if (entry.key <= last_key_) return damaged_at(entry.offset, "the keys are out of order");
    last_key_ = entry.key;
    return visit_(entry);
  }

  const BoltReader& reader_;
  const Visit& visit_;
  const uint32_t flags_;  // of every leaf element, because etcd has no nested buckets
  std::vector<bool> seen_;
  std::string last_key_;
  uint64_t read_ = 0;
};

// A copy of a database has two valid meta pages. The newer one counts.
Result<BoltReader> BoltReader::open(env::File& file, uint64_t size) {
  const BoltMeta first = TRY(read_meta(file, 0));
  const BoltMeta second = TRY(read_meta(file, first.page_size));
  const BoltMeta& meta = second.transaction > first.transaction ? second : first;
  if (meta.pages > size / meta.page_size) {
    return damaged_at(
        size, fmt::format("the file ends, but its database has {} pages of {} bytes", meta.pages, meta.page_size));
  }
  BoltReader reader(file);
  reader.page_size_ = meta.page_size;
  reader.pages_ = meta.pages;
  const Visit add_bucket = [&](const BoltEntry& entry) -> Result<> {
    if (entry.value.size() < kBucketHeader || reader.buckets_.size() == kMaxBuckets) {
      return damaged_at(entry.offset, "a bucket is invalid");
    }
    reader.buckets_.emplace(entry.key, Bucket{std::string(entry.value), entry.offset + entry.key.size()});
    return {};
  };
  TRY(Walk(reader, add_bucket, kBucketFlag).page(meta.root, &meta == &first ? 0 : first.page_size, 0));
  return reader;
}

Result<> BoltReader::for_each(std::string_view bucket, const Visit& visit) const {
  const auto found = buckets_.find(bucket);
  if (found == buckets_.end()) return {};
  const auto& [value, offset] = found->second;
  Walk walk(*this, visit, 0);
  // A small bucket has the root 0, and its only page is inline, after the bucket's header.
  if (const uint64_t root = get_fixed64(value.data()); root != 0) return walk.page(root, offset, 0);
  return walk.elements(std::string_view(value).substr(kBucketHeader), offset + kBucketHeader, 0);
}

}  // namespace witan::migrate::etcd
