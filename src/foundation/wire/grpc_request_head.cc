#include "foundation/wire/grpc_request_head.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <cstdint>

namespace witan::wire {

void GrpcRequestHead::clear() {
  for (std::string* text : {&method_, &path_, &authority_, &content_type_, &encoding_, &metadata_text_}) text->clear();
  timeout_.reset();
  metadata_lengths_.clear();
  metadata_.clear();
  size_ = 0;
  fault_ = {};
  pseudo_headers_ = 0;
  has_regular_header_ = false;
}

bool GrpcRequestHead::add(std::string_view name, std::string_view value, size_t max_size) {
  constexpr size_t kOverhead = 32;  // of each header, by RFC 9113
  size_ += name.size() + value.size() + kOverhead;
  if (size_ > max_size) return false;
  check(name, value);
  if (name == ":method") {
    method_ = value;
  } else if (name == ":path") {
    path_ = value;
  } else if (name == ":authority") {
    authority_ = value;
  } else if (name == "content-type") {
    content_type_ = value;
  } else if (name == "grpc-encoding") {
    encoding_ = value;
  } else if (name == "grpc-timeout") {
    timeout_ = value;
  } else if (!name.starts_with(':') && name != "te" && name != "grpc-accept-encoding") {
    metadata_text_.append(name).append(value);
    metadata_lengths_.emplace_back(name.size(), value.size());
  }
  return true;
}

void GrpcRequestHead::check(std::string_view name, std::string_view value) {
  static constexpr std::string_view kPseudoHeaders[] = {":method", ":scheme", ":path", ":authority"};
  if (nghttp2_check_header_value(reinterpret_cast<const uint8_t*>(value.data()), value.size()) == 0) {
    fault_ = "a header has a control character";
  }
  if (!name.starts_with(':')) {
    has_regular_header_ = true;
    const bool is_token = nghttp2_check_header_name(reinterpret_cast<const uint8_t*>(name.data()), name.size()) != 0;
    if (!is_token) fault_ = "the name of a header has a capital letter or a forbidden character";
    if (name == "connection") fault_ = "HTTP/2 forbids the header Connection";
    return;
  }
  const auto* const known = std::ranges::find(kPseudoHeaders, name);
  const unsigned bit = 1U << (known - kPseudoHeaders);
  if (known == std::end(kPseudoHeaders) || (pseudo_headers_ & bit) != 0 || has_regular_header_) {
    fault_ = "a pseudo-header is unknown, repeated, or follows another header";
  }
  pseudo_headers_ |= bit;
}

std::string_view GrpcRequestHead::fault() const {
  if (!fault_.empty()) return fault_;
  return method_.empty() || path_.empty() ? "the request has no method or no path" : "";
}

// RFC 9110 5.6.6: parameters follow a semicolon. gRPC puts the message encoding after a plus.
bool GrpcRequestHead::is_grpc() const {
  constexpr std::string_view kType = "application/grpc";
  if (method_ != "POST" || !content_type().starts_with(kType)) return false;
  const std::string_view rest = content_type().substr(kType.size());
  return rest.empty() || rest[0] == '+' || rest[0] == ';';
}

const Metadata& GrpcRequestHead::metadata() {
  metadata_.clear();
  std::string_view rest = metadata_text_;
  for (const auto& [name_size, value_size] : metadata_lengths_) {
    metadata_.emplace_back(rest.substr(0, name_size), rest.substr(name_size, value_size));
    rest.remove_prefix(name_size + value_size);
  }
  return metadata_;
}

}  // namespace witan::wire
