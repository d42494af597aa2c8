#include "recipes/mirror/changes.h"

#include <algorithm>
#include <set>
#include <utility>

#include "client/connection/error_kind.h"
#include "foundation/base/check.h"

namespace witan::mirror {
namespace {

// The size of the struct is above that of the framing in a request. The condition of a change repeats its key.
size_t size_of(const Change& change) {
  return sizeof change + 2 * change.key.size() + (change.value ? change.value->size() : 0);
}

}  // namespace

Result<> Prefixes::check() const {
  if (!source.starts_with(kOwnKeys) && !destination.starts_with(kOwnKeys)) return {};
  return fail(Code::Invalid, "the keys below /witan/ belong to their own cluster; choose another prefix");
}

std::optional<std::string> Prefixes::copy_of(std::string_view key) const {
  std::string copy = destination + std::string(key.substr(source.size()));
  if (copy.empty() || key.empty() || key.starts_with(kOwnKeys) || copy.starts_with(kOwnKeys)) return std::nullopt;
  return copy;
}

std::optional<Limit> exceeded_limit(const Error& error) {
  switch (client::error_kind(error)) {
    case client::ErrorKind::TooManyOperations: return Limit::Operations;
    // gRPC itself rejects a request that is far above the server's own limit.
    case client::ErrorKind::MessageTooLarge:
    case client::ErrorKind::RequestTooLarge: return Limit::Bytes;
    default: return std::nullopt;
  }
}

void Changes::add(Change change) {
  bytes_ += size_of(change);
  queue_.push_back(std::move(change));
}

void Changes::release(size_t count) {
  CHECK(count >= released_ && count <= queue_.size());
  released_ = count;
}

void Changes::clear() {
  queue_.clear();
  released_ = bytes_ = 0;
}

size_t Changes::count_fitting(size_t first, Size size) const {
  std::set<std::string_view> keys;
  size_t bytes = 0;
  for (size_t i = first; i < released_; ++i) {
    const Change& change = queue_[i];
    bytes += size_of(change);
    const bool fits = keys.size() < size.changes && bytes <= size.bytes && !keys.contains(change.key);
    if (!fits && !keys.empty()) break;
    keys.insert(change.key);
  }
  return keys.size();
}

// Each difference of a comparison stands alone.
bool Changes::ends_revision(size_t count) const {
  const client::Revision revision = queue_[count - 1].revision;
  return revision == 0 || count == queue_.size() || queue_[count].revision != revision;
}

Portion Changes::next_portion(size_t first, size_t wanted_bytes) const {
  if (first == released_) return {};
  // As many whole revisions as the usual size allows.
  const size_t usual = count_fitting(first, {usual_.changes, std::min(usual_.bytes, wanted_bytes)});
  size_t count = usual;
  while (count > 0 && !ends_revision(first + count)) --count;
  // Otherwise the first revision alone, unless it is known to be too large.
  if (count == 0) {
    const size_t largest = count_fitting(first, largest_);
    count = usual;
    while (count < largest && !ends_revision(first + count)) ++count;
    if (!ends_revision(first + count)) count = usual;
  }
  Portion portion{.first = first, .changes = count, .divides_revision = !ends_revision(first + count)};
  for (size_t i = 0; i < count; ++i) portion.bytes += size_of(queue_[first + i]);
  if (first + count < queue_.size()) portion.next_revision = queue_[first + count].revision;
  return portion;
}

std::vector<client::RequestOp> Changes::operations(const Portion& portion, client::LeaseId lease) const {
  std::vector<client::RequestOp> operations;
  operations.reserve(portion.changes + 1);  // with the checkpoint
  for (size_t i = 0; i < portion.changes; ++i) {
    const Change& change = queue_[portion.first + i];
    if (change.value) {
      operations.push_back({client::PutRequest{
          .key = change.key, .value = *change.value, .lease = change.source_lease != 0 ? lease : 0}});
    } else {
      operations.push_back({client::DeleteRangeRequest{.key = change.key}});
    }
  }
  return operations;
}

void Changes::remove(const Portion& portion) {
  CHECK(portion.changes <= released_);
  released_ -= portion.changes;
  queue_.erase(queue_.begin(), queue_.begin() + static_cast<std::ptrdiff_t>(portion.changes));
  bytes_ -= portion.bytes;
}

void Changes::on_refused(const Portion& portion, Limit limit) {
  CHECK(portion.changes > 1);
  if (limit == Limit::Operations) {
    largest_.changes = portion.changes - 1;
    usual_.changes = std::min(usual_.changes, portion.changes / 2);
  } else {
    largest_.bytes = portion.bytes - 1;
    usual_.bytes = std::min(usual_.bytes, portion.bytes / 2);
  }
}

}  // namespace witan::mirror
