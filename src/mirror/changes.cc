#include "mirror/changes.h"

#include <set>
#include <utility>

namespace witan::mirror {
namespace {

constexpr std::string_view kOwnKeys = "/witan/";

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

void Changes::add(Change change) {
  bytes_ += size_of(change);
  queue_.push_back(std::move(change));
}

std::vector<client::RequestOp> Changes::take() {
  std::set<std::string_view> keys;
  size_t bytes = 0;
  size_t count = 0;
  size_t whole = 0;  // the changes of the revisions that fit
  for (; count < queue_.size(); ++count) {
    const Change& change = queue_[count];
    if (count > 0 && change.revision != queue_[count - 1].revision) whole = count;
    bytes += size_of(change);
    if (count == kMaxOperations || (count > 0 && bytes > kMaxBytes) || !keys.insert(change.key).second) break;
  }
  if (count < queue_.size() && whole > 0) count = whole;
  std::vector<client::RequestOp> operations;
  operations.reserve(count + 1);
  for (; operations.size() < count; queue_.pop_front()) {
    Change& change = queue_.front();
    bytes_ -= size_of(change);
    if (change.value) {
      operations.push_back({client::PutRequest{.key = std::move(change.key), .value = std::move(*change.value)}});
    } else {
      operations.push_back({client::DeleteRangeRequest{.key = std::move(change.key)}});
    }
  }
  return operations;
}

}  // namespace witan::mirror
