#include "foundation/wire/http1.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/time/time.h>
#include <fmt/format.h>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/status.hpp>
#include <boost/beast/http/string_body.hpp>

namespace witan::wire {
namespace http = boost::beast::http;

// Length of "0\r\n\r\n", the shortest end of a chunked body. Beast's parser fails an assertion if it is called again
// after it has seen only a part of that end. So the rest of a chunked body is passed to the parser only if it has at
// least this length.
constexpr size_t kShortestLastChunk = 5;

namespace {

unsigned status_of(const boost::system::error_code& error) {
  if (error == http::error::header_limit) return 431;
  if (error == http::error::body_limit || error == http::error::buffer_overflow) return 413;
  if (error == http::error::bad_transfer_encoding) return 501;
  return 400;
}

// Beast's iequals() reads one byte beyond texts that differ only in case (Boost 1.81).
bool equals_without_case(std::string_view a, std::string_view b) {
  return std::ranges::equal(a, b, {}, absl::ascii_tolower, absl::ascii_tolower);
}

// Removes the scheme and the host of an absolute target (RFC 9112 3.2.2).
std::string origin_form(std::string_view target) {
  for (const std::string_view scheme : {"http://", "https://"}) {
    if (!equals_without_case(target.substr(0, scheme.size()), scheme)) continue;
    target.remove_prefix(std::min(target.size(), target.find_first_of("/?", scheme.size())));
    return std::string(target.starts_with('/') ? "" : "/").append(target);
  }
  return std::string(target);
}

}  // namespace

struct Http1Decoder::Impl {
  std::string bytes;
  std::optional<http::request_parser<http::string_body>> parser;
  Http1Request request;     // without the body; set when the header is complete
  size_t header_bytes = 0;  // consumed by `parser`
  uint64_t max_body = 0;
  BodyLimit larger_body = nullptr;
  uint64_t body_limit = 0;  // of `request`
  unsigned error = 0;
  bool needs_more = false;  // the last step ended in an incomplete line
  bool continued = false;   // take_expectation() has seen the header of this request

  // Parses a part of a header, a chunk line or a part of a body. Returns the number of consumed bytes, and may set
  // `error`. Beast limits neither chunk lines nor trailers nor a header that arrives in pieces, and throws for a field
  // of 64 KiB. So Beast gets only the bytes that kMaxHeader allows.
  size_t step(std::string_view rest) {
    if (!parser) begin();
    const bool in_header = !parser->is_header_done();
    if (needs_more && !in_header && parser->chunked() && rest.size() < kShortestLastChunk) return 0;
    const size_t window = kMaxHeader - (in_header ? header_bytes : 0);
    boost::system::error_code code;
    const size_t used = parser->put(boost::asio::const_buffer(rest.data(), std::min(rest.size(), window)), code);
    if (in_header) header_bytes += used;
    needs_more = code == http::error::need_more;
    if (needs_more) {
      if (rest.size() >= window) error = 431;
    } else if (code) {
      error = status_of(code);
    } else if (in_header) {
      take_header();
    }
    return used;
  }

  void begin() {
    parser.emplace();
    parser->header_limit(kMaxHeader);
    parser->body_limit(UINT64_MAX);  // until take_header()
    header_bytes = 0;
    continued = false;
  }

  // Runs before the body is parsed, because Beast adds the fields of a trailer to the header.
  void take_header() {
    const auto& message = parser->get();
    request = {std::string(message.method_string()), origin_form(message.target()), message.keep_alive()};
    for (const auto& field : message) {
      absl::AsciiStrToLower(&request.headers.emplace_back(field.name_string(), field.value()).first);
      if (field.name() != http::field::transfer_encoding) continue;
      // Beast ignores unknown codings. RFC 9112 6.1 and 6.3 give the statuses.
      if (!equals_without_case(field.value(), "chunked")) error = 501;
      if (!parser->chunked() || message.version() < 11) error = 400;
    }
    const uint64_t length = parser->content_length().value_or(0);
    const bool may_be_larger = larger_body != nullptr && (length > max_body || parser->chunked());
    body_limit = may_be_larger ? std::max(max_body, larger_body(request)) : max_body;
    parser->body_limit(body_limit);
    if (length > body_limit) error = 413;
  }
};

Http1Decoder::Http1Decoder(uint64_t max_body, BodyLimit larger_body) : impl_(std::make_unique<Impl>()) {
  impl_->max_body = max_body;
  impl_->larger_body = larger_body;
}
Http1Decoder::~Http1Decoder() = default;
Http1Decoder::Http1Decoder(Http1Decoder&&) noexcept = default;
Http1Decoder& Http1Decoder::operator=(Http1Decoder&&) noexcept = default;

void Http1Decoder::feed(std::string_view bytes) {
  if (impl_->error == 0) impl_->bytes.append(bytes);
}

unsigned Http1Decoder::error_status() const { return impl_->error; }
uint64_t Http1Decoder::body_limit() const { return impl_->body_limit; }
size_t Http1Decoder::waiting() const { return impl_->bytes.size(); }
size_t Http1Decoder::body_received() const { return impl_->parser ? impl_->parser->get().body().size() : 0; }

const Http1Request& Http1Decoder::head() const { return impl_->request; }

uint64_t Http1Decoder::body_expected() const {
  if (!impl_->parser || !impl_->parser->is_header_done()) return 0;
  return impl_->parser->content_length().value_or(impl_->body_limit);
}

Http1Decoder::Input Http1Decoder::next(Http1Request& request) {
  Impl& impl = *impl_;
  if (impl.error != 0) return Input::Bad;
  size_t taken = 0;
  bool whole = false;
  while (taken < impl.bytes.size()) {
    const size_t used = impl.step(std::string_view(impl.bytes).substr(taken));
    taken += used;
    if (impl.error != 0) {
      impl.bytes.clear();
      return Input::Bad;
    }
    whole = impl.parser->is_done();
    if (whole || used == 0) break;
  }
  impl.bytes.erase(0, taken);
  if (!whole) return Input::More;
  if (impl.bytes.empty()) impl.bytes.shrink_to_fit();
  request = std::move(impl.request);
  request.body = std::move(impl.parser->get().body());
  impl.parser.reset();
  return Input::Request;
}

bool Http1Decoder::take_expectation() {
  if (!impl_->parser || !impl_->parser->is_header_done() || std::exchange(impl_->continued, true)) return false;
  return equals_without_case(impl_->parser->get()[http::field::expect], "100-continue");
}

std::string_view Http1Request::header(std::string_view name) const {
  for (const auto& [key, value] : headers) {
    if (key == name) return value;
  }
  return {};
}

std::string header_lines(const HttpHeaders& headers) {
  std::string lines;
  for (const auto& [name, value] : headers) lines.append(name).append(": ").append(value).append("\r\n");
  return lines;
}

std::string_view http1_error_text(unsigned status) {
  static_assert(Http1Decoder::kMaxHeader == 16 << 10);
  switch (status) {
    case 413: return "the body of the request is too large";
    case 431: return "the header, a chunk line or the trailer of the request is larger than 16 KiB";
    case 501: return "unsupported transfer coding; send either Content-Length or Transfer-Encoding: chunked";
    default: return "malformed HTTP request";
  }
}

// The names are English, because the server never calls setlocale().
std::string http_date(WallTime time) {
  return absl::FormatTime("%a, %d %b %E4Y %H:%M:%S GMT", absl::FromUnixMillis(time.ms), absl::UTCTimeZone());
}

std::string encode_http1_head(const Http1Response& response, size_t body_bytes) {
  const std::string_view reason = http::obsolete_reason(http::int_to_status(response.status));
  std::string out;
  out.reserve(192 + response.headers.size());
  const auto line = [&](std::string_view start, std::string_view rest) {
    if (!rest.empty()) out.append(start).append(rest).append("\r\n");
  };
  line("HTTP/1.1 " + std::to_string(response.status) + ' ', reason);
  line("Content-Type: ", response.content_type);
  line("Content-Length: ", std::to_string(body_bytes));
  line("Connection: ", response.keep_alive ? "keep-alive" : "close");
  line("Allow: ", response.allow);
  line("Date: ", response.date);
  out.append(response.headers).append("\r\n");
  return out;
}

std::string encode_http1_response(const Http1Response& response, std::string_view body) {
  std::string out = encode_http1_head(response, body.size());
  if (!response.head) out += body;
  return out;
}

}  // namespace witan::wire
