#include "core/store/name_list.h"

#include <array>
#include <utility>

namespace witan::store {
namespace {

constexpr size_t kNameLengthBytes = 4;

}  // namespace

void NameList::BlockView::append_to(std::vector<std::string_view>& names) const {
  for (std::string_view rest = bytes; !rest.empty();) {
    size_t length = 0;
    for (size_t i = 0; i < kNameLengthBytes; ++i) length = length << 8 | static_cast<unsigned char>(rest[i]);
    names.push_back(rest.substr(kNameLengthBytes, length));
    rest.remove_prefix(kNameLengthBytes + length);
  }
}

void NameList::push_back(std::string_view name) {
  if (is_block_full()) close_block();
  const size_t length = name.size();
  const std::array<char, kNameLengthBytes> head{static_cast<char>(length >> 24), static_cast<char>(length >> 16),
                                                static_cast<char>(length >> 8), static_cast<char>(length)};
  open_.append(head.data(), head.size()).append(name);
  ++open_count_;
  ++size_;
}

NameBlock NameList::close_block() {
  if (open_count_ == 0) return {};
  closed_.push_back({Blob(open_), std::exchange(open_count_, 0)});
  closed_bytes_ += open_.size();
  open_.clear();
  return closed_.back();
}

void NameList::append(const NameBlock& block) {
  if (block.count == 0) return;
  close_block();
  closed_.push_back(block);
  closed_bytes_ += block.bytes.size();
  size_ += block.count;
}

NameList::BlockView NameList::block(size_t number) const {
  if (number == closed_.size()) return {open_, open_count_};
  return {closed_[number].bytes.view(), closed_[number].count};
}

std::vector<std::string_view> NameList::views() const {
  std::vector<std::string_view> names;
  names.reserve(size_);
  for (size_t number = 0; number < block_count(); ++number) block(number).append_to(names);
  return names;
}

std::vector<std::string> NameList::strings() const {
  const std::vector<std::string_view> names = views();
  return {names.begin(), names.end()};
}

}  // namespace witan::store
