#include "api/etcd/gateway/json_input.h"

#include <utility>

#include <fmt/format.h>

namespace witan::api::etcd {

void JsonInput::feed(std::string_view bytes) {
  scanned_ -= begin_;
  bytes_.erase(0, std::exchange(begin_, 0)).append(bytes);
}

void JsonInput::scan(char c) {
  if (std::exchange(escaped_, false)) return;
  if (c == '"') {
    in_string_ = !in_string_;
  } else if (in_string_) {
    escaped_ = c == '\\';
  } else if (c == '{' || c == '[') {
    ++depth_;
  } else if (c == '}' || c == ']') {
    --depth_;
  }
}

Result<std::optional<std::string_view>> JsonInput::next() {
  constexpr std::string_view kBetweenObjects = " \t\r\n";
  while (scanned_ < bytes_.size()) {
    const char c = bytes_[scanned_++];
    if (depth_ == 0 && kBetweenObjects.contains(c)) {
      begin_ = scanned_;
      continue;
    }
    if (depth_ == 0 && c != '{') {
      return fail(Code::Invalid,
                  R"(expected a JSON object, such as {"key":"Zm9v"}, in UTF-8 without a byte order mark)");
    }
    // Protobuf also accepts strings in single quotes, whose brackets would be counted wrongly here.
    if (c == '\'' && !in_string_) return fail(Code::Invalid, "strings of JSON need double quotes");
    scan(c);
    if (depth_ > kMaxDepth) return fail(Code::Invalid, fmt::format("the JSON has more than {} levels", kMaxDepth));
    const size_t size = scanned_ - begin_;
    if (size > max_object_) return fail(Code::Exhausted, fmt::format("the JSON has more than {} bytes", max_object_));
    if (depth_ == 0) return std::optional(std::string_view(bytes_).substr(std::exchange(begin_, scanned_), size));
  }
  return std::optional<std::string_view>();
}

}  // namespace witan::api::etcd
