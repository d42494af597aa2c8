#include "program/migrate/etcd/bolt_writer.h"

#include <utility>

#include "foundation/base/check.h"
#include "foundation/base/coding.h"

namespace witan::migrate::etcd {
namespace {

constexpr size_t kWriteAtOnce = size_t{1} << 20;
// The elements of a branch for etcd's keys of 17 or 18 bytes fit into one page.
constexpr size_t kBranchElements = 118;
constexpr uint64_t kFreeListPage = 2;

std::string page_header(uint64_t number, PageKind kind, size_t elements) {
  std::string page;
  put_fixed64(page, number);
  put_fixed32(page, static_cast<uint32_t>(kind) | static_cast<uint32_t>(elements << 16));
  put_fixed32(page, 0);
  return page;
}

std::string bucket_value(uint64_t root) {
  std::string value;
  put_fixed64(value, root);
  put_fixed64(value, 0);
  return value;
}

}  // namespace

Result<> BoltWriter::put(std::string_view key, std::string_view value) {
  const size_t bytes = kElement + key.size() + value.size();
  if (!leaf_.empty() && leaf_bytes_ + bytes > kPageSize) TRY(end_leaf());
  leaf_.push_back({.key = std::string(key), .value = std::string(value)});
  leaf_bytes_ += bytes;
  return {};
}

Result<> BoltWriter::end_leaf() {
  const uint64_t page = TRY(write_page(PageKind::Leaf, leaf_));
  leaves_.push_back({.key = leaf_.empty() ? "" : leaf_.front().key, .page = page});
  leaf_.clear();
  leaf_bytes_ = kPageHeader;
  return {};
}

// Returns the root. The children are divided evenly, because bbolt panics at a branch with only one child.
Result<uint64_t> BoltWriter::end_tree() {
  TRY(end_leaf());
  std::vector<Element> level = std::exchange(leaves_, {});
  while (level.size() > 1) {
    const size_t branches = (level.size() + kBranchElements - 1) / kBranchElements;
    std::vector<Element> parents;
    parents.reserve(branches);
    for (size_t i = 0; i < branches; ++i) {
      const size_t first = level.size() * i / branches;
      const auto children = std::span(level).subspan(first, level.size() * (i + 1) / branches - first);
      const uint64_t page = TRY(write_page(PageKind::Branch, children));
      parents.push_back({.key = level[first].key, .page = page});
    }
    level = std::move(parents);
  }
  return level.front().page;
}

Result<> BoltWriter::end_bucket(std::string_view name) {
  const uint64_t root = TRY(end_tree());
  roots_.emplace(name, root);
  return {};
}

Result<uint64_t> BoltWriter::write_page(PageKind kind, std::span<const Element> elements) {
  std::string page = page_header(pages_, kind, elements.size());
  size_t data = kPageHeader + elements.size() * kElement;
  for (const Element& element : elements) {
    const auto distance = static_cast<uint32_t>(data - page.size());
    if (kind == PageKind::Leaf) put_fixed32(page, leaf_flags_);
    put_fixed32(page, distance);
    put_fixed32(page, static_cast<uint32_t>(element.key.size()));
    kind == PageKind::Leaf ? put_fixed32(page, static_cast<uint32_t>(element.value.size()))
                           : put_fixed64(page, element.page);
    data += element.key.size() + element.value.size();
  }
  for (const Element& element : elements) page.append(element.key).append(element.value);
  const size_t count = (page.size() + kPageSize - 1) / kPageSize;
  set_fixed32(page.data() + 12, static_cast<uint32_t>(count - 1));
  page.resize(count * kPageSize);
  pending_ += page;
  const uint64_t number = std::exchange(pages_, pages_ + count);
  if (pending_.size() >= kWriteAtOnce) TRY(flush());
  return number;
}

Result<> BoltWriter::flush() {
  const std::string_view pieces[] = {pending_};
  TRY(file_.write_at(pages_ * kPageSize - pending_.size(), pieces));
  pending_.clear();
  return {};
}

Result<uint64_t> BoltWriter::finish() {
  leaf_flags_ = kBucketFlag;
  for (const auto& [name, root] : roots_) TRY(put(name, bucket_value(root)));
  const uint64_t root = TRY(end_tree());
  TRY(flush());
  CHECK(root == pages_ - 1, "the root of a database is not its last page");
  const std::string first_pages = head(pages_);
  const std::string_view pieces[] = {first_pages};
  TRY(file_.write_at(0, pieces));
  return pages_ * kPageSize;
}

uint64_t BoltWriter::pages_of_bucket(uint64_t entries, size_t entry_bytes) {
  const auto rounded_up = [](uint64_t amount, uint64_t unit) { return (amount + unit - 1) / unit; };
  if (entries == 0) return 1;
  const size_t bytes = kElement + entry_bytes;
  uint64_t level = rounded_up(entries, std::max<size_t>((kPageSize - kPageHeader) / bytes, 1));
  uint64_t pages = level * rounded_up(kPageHeader + bytes, kPageSize);
  while (level > 1) {
    level = rounded_up(level, kBranchElements);
    pages += level;
  }
  return pages;
}

std::string BoltWriter::head(uint64_t pages) {
  std::string head;
  for (const uint64_t number : {0, 1}) {
    std::string fields;
    for (const uint32_t field : {kBoltMagic, kBoltVersion, uint32_t{kPageSize}, 0u}) put_fixed32(fields, field);
    fields += bucket_value(pages - 1);
    // The number of the page is also its transaction, as in a new database of bbolt.
    for (const uint64_t field : {kFreeListPage, pages, number}) put_fixed64(fields, field);
    put_fixed64(fields, meta_checksum(fields));
    head.append(page_header(number, PageKind::Meta, 0)).append(fields).resize((number + 1) * kPageSize);
  }
  head.append(page_header(kFreeListPage, PageKind::FreeList, 0)).resize(kHeadPages * kPageSize);
  return head;
}

}  // namespace witan::migrate::etcd
