#include "core/store/child_walk.h"

#include <algorithm>

#include "core/store/path.h"

namespace witan::store {
namespace {

// The cost of a seek to the next child, as a number of visited keys.
constexpr size_t kSeekCost = 3;

}  // namespace

ChildWalk::ChildWalk(const Index& index, std::string_view path, Revision at, int64_t children)
    : index_(index), at_(at), missing_(children), prefix_(path) {
  if (prefix_.back() != '/') prefix_ += '/';
  from_ = prefix_;
}

// Example: the keys below /a are, in order, /a/x, /a/x-1, /a/x/y, /a/z. Names that sort between "x" and "x/" precede
// the subtree of x. So the subtree of an explicit child follows later, and one seek skips it. An implied child is found
// at its first descendant that existed at `at_` (core T3).
bool ChildWalk::step(size_t& left, std::vector<std::string>& names) {
  Index::Cursor at = index_.lower_bound(from_);
  while (missing_ > 0 && !at.done() && at.key().view().starts_with(prefix_)) {
    const std::string_view key = at.key();
    if (left == 0) {
      from_ = key;
      return false;
    }
    --left;
    const size_t end = key.find('/', prefix_.size());
    const std::string_view child = key.substr(0, end);
    const bool own_key = end == std::string_view::npos;
    if (own_key || !is_settled(child)) {
      const bool is_there = at.chain().at(at_) != nullptr;
      const bool listed = is_there && child.size() > prefix_.size() && is_znode(key);
      if (listed) {
        names.emplace_back(child.substr(prefix_.size()));
        --missing_;
      }
      if (own_key || !listed) {
        at.next();
        continue;
      }
    }
    from_.assign(child);
    from_ += static_cast<char>('/' + 1);
    left -= std::min(left, kSeekCost);
    at = index_.lower_bound(from_);
  }
  return true;
}

// Whether all keys below `child` can be skipped, because the key of `child` itself was listed, or because `child` is
// not a znode.
bool ChildWalk::is_settled(std::string_view child) {
  if (child != passing_) {
    passing_ = child;
    const VersionChain* const own = index_.chain_of(child);
    settled_ = !is_znode(child) || (own != nullptr && own->at(at_) != nullptr);
  }
  return settled_;
}

}  // namespace witan::store
