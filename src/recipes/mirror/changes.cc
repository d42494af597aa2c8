#include "recipes/mirror/changes.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "client/connection/error_kind.h"
#include "foundation/base/check.h"

namespace witan::mirror {
namespace {

// The size of the struct is above that of the framing in a request.
size_t size_of(const Change& change) {
  return sizeof change + change.key.size() + (change.value ? change.value->size() : 0);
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

void Changes::clear() {
  queue_.clear();
  bytes_ = 0;
}

size_t Changes::count_fitting(Size size, bool merges) const {
  std::map<std::string_view, size_t> sizes;  // key -> the size of its last change
  size_t bytes = 0;                          // the sum of `sizes`
  size_t count = 0;
  for (const Change& change : queue_) {
    const auto [last, is_new] = sizes.try_emplace(change.key, 0);
    bytes = bytes - last->second + size_of(change);
    last->second = size_of(change);
    const bool fits = (is_new || merges) && sizes.size() <= size.keys && bytes <= size.bytes;
    if (!fits && count > 0) break;
    ++count;
  }
  return count;
}

std::vector<const Change*> Changes::last_changes(size_t count) const {
  std::vector<const Change*> changes;
  std::set<std::string_view> keys;
  for (size_t end = count; end > 0; --end) {
    const Change& change = queue_[end - 1];
    const bool is_last = keys.insert(change.key).second;
    if (is_last) changes.push_back(&change);
  }
  std::ranges::reverse(changes);
  return changes;
}

// Each difference of a comparison stands alone.
bool Changes::ends_revision(size_t count) const {
  const client::Revision revision = queue_[count - 1].revision;
  return revision == 0 || count == queue_.size() || queue_[count].revision != revision;
}

Portion Changes::next_portion(Instant now) const {
  if (queue_.empty()) return {};
  const bool merges = now - queue_.front().arrived >= kMergeAfter;
  // As many whole revisions as the usual size allows.
  const size_t usual = count_fitting(usual_, merges);
  size_t count = usual;
  while (count > 0 && !ends_revision(count)) --count;
  // Otherwise the first revision alone, unless it is known to be too large.
  if (count == 0) {
    const size_t largest = count_fitting(largest_, merges);
    count = usual;
    while (count < largest && !ends_revision(count)) ++count;
    if (!ends_revision(count)) count = usual;
  }
  Portion portion{.changes = count, .divides_revision = !ends_revision(count)};
  for (const Change* change : last_changes(count)) {
    ++portion.keys;
    portion.bytes += size_of(*change);
  }
  if (count < queue_.size()) portion.next_revision = queue_[count].revision;
  return portion;
}

std::vector<client::RequestOp> Changes::operations(const Portion& portion) const {
  std::vector<client::RequestOp> operations;
  operations.reserve(portion.keys + 1);  // with the checkpoint
  for (const Change* change : last_changes(portion.changes)) {
    if (change->value) {
      operations.push_back({client::PutRequest{.key = change->key, .value = *change->value}});
    } else {
      operations.push_back({client::DeleteRangeRequest{.key = change->key}});
    }
  }
  return operations;
}

void Changes::remove(const Portion& portion) {
  CHECK(portion.changes <= queue_.size());
  for (size_t i = 0; i < portion.changes; ++i) bytes_ -= size_of(queue_[i]);
  queue_.erase(queue_.begin(), queue_.begin() + static_cast<std::ptrdiff_t>(portion.changes));
}

void Changes::on_refused(const Portion& portion, Limit limit) {
  CHECK(portion.changes > 1);
  if (limit == Limit::Operations) {
    largest_.keys = portion.keys - 1;
    usual_.keys = std::min(usual_.keys, portion.keys / 2);
  } else {
    largest_.bytes = portion.bytes - 1;
    usual_.bytes = std::min(usual_.bytes, portion.bytes / 2);
  }
}

}  // namespace witan::mirror
