#include "wire/http1.h"

#include <optional>
#include <utility>

#include <absl/strings/ascii.h>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/status.hpp>
#include <boost/beast/http/string_body.hpp>

namespace witan::wire {
namespace http = boost::beast::http;

// Length of "0\r\n\r\n", the shortest end of a chunked body. Beast's parser fails an assertion if it is called again
// after it has seen only a part of that end. So the rest of a chunked body is passed to the parser only if it has at
// least this length.
constexpr size_t kShortestLastChunk = 5;

struct Http1Decoder::Impl {
  std::string bytes;
  std::optional<http::request_parser<http::string_body>> parser;
  uint64_t max_body = 0;
  unsigned error = 0;
  bool continued = false;  // take_expectation() has seen the header of this request

  http::request_parser<http::string_body>& current() {
    if (!parser) {
      parser.emplace();
      parser->header_limit(kMaxHeader);
      parser->body_limit(max_body);
      continued = false;
      parser->eager(true);
    }
    return *parser;
  }

  bool too_little(size_t left) const {
    return parser && parser->is_header_done() && parser->chunked() && left < kShortestLastChunk;
  }
};

namespace {

unsigned status_of(const boost::system::error_code& error) {
  if (error == http::error::header_limit) return 431;
  if (error == http::error::body_limit || error == http::error::buffer_overflow) return 413;
  if (error == http::error::bad_transfer_encoding) return 501;
  return 400;
}

}  // namespace

Http1Decoder::Http1Decoder(uint64_t max_body) : impl_(std::make_unique<Impl>()) { impl_->max_body = max_body; }
Http1Decoder::~Http1Decoder() = default;
Http1Decoder::Http1Decoder(Http1Decoder&&) noexcept = default;
Http1Decoder& Http1Decoder::operator=(Http1Decoder&&) noexcept = default;

void Http1Decoder::feed(std::string_view bytes) {
  if (impl_->error == 0) impl_->bytes.append(bytes);
}

unsigned Http1Decoder::error_status() const { return impl_->error; }
size_t Http1Decoder::waiting() const { return impl_->bytes.size(); }

Http1Decoder::Input Http1Decoder::next(Http1Request& request) {
  Impl& impl = *impl_;
  if (impl.error != 0) return Input::Bad;
  size_t taken = 0;
  bool whole = false;
  while (taken < impl.bytes.size() && !impl.too_little(impl.bytes.size() - taken)) {
    auto& parser = impl.current();
    boost::system::error_code error;
    const size_t used =
        parser.put(boost::asio::const_buffer(impl.bytes.data() + taken, impl.bytes.size() - taken), error);
    taken += used;
    if (error && error != http::error::need_more) {
      impl.error = status_of(error);
      impl.bytes.clear();
      return Input::Bad;
    }
    whole = parser.is_done();
    if (whole || used == 0) break;
  }
  impl.bytes.erase(0, taken);
  if (!whole) return Input::More;
  if (impl.bytes.empty()) impl.bytes.shrink_to_fit();
  auto& message = impl.parser->get();
  request.method = std::string(message.method_string());
  request.target = std::string(message.target());
  request.keep_alive = message.keep_alive();
  request.body = std::move(message.body());
  request.headers.clear();
  for (const auto& field : message) {
    absl::AsciiStrToLower(&request.headers.emplace_back(field.name_string(), field.value()).first);
  }
  impl.parser.reset();
  return Input::Request;
}

bool Http1Decoder::take_expectation() {
  if (!impl_->parser || !impl_->parser->is_header_done() || std::exchange(impl_->continued, true)) return false;
  return boost::beast::iequals(impl_->parser->get()[http::field::expect], "100-continue");
}

std::string_view Http1Request::header(std::string_view name) const {
  for (const auto& [key, value] : headers) {
    if (key == name) return value;
  }
  return {};
}

std::string encode_http1_head(const Http1Response& response, size_t body_bytes) {
  const std::string_view reason = http::obsolete_reason(http::int_to_status(response.status));
  std::string out;
  out.reserve(128 + response.headers.size());
  const auto line = [&](std::string_view start, std::string_view rest) {
    if (!rest.empty()) out.append(start).append(rest).append("\r\n");
  };
  line("HTTP/1.1 " + std::to_string(response.status) + ' ', reason);
  line("Content-Type: ", response.content_type);
  line("Content-Length: ", std::to_string(body_bytes));
  line("Connection: ", response.keep_alive ? "keep-alive" : "close");
  line("Allow: ", response.allow);
  out.append(response.headers).append("\r\n");
  return out;
}

std::string encode_http1_response(const Http1Response& response, std::string_view body) {
  std::string out = encode_http1_head(response, body.size());
  if (!response.head) out += body;
  return out;
}

}  // namespace witan::wire
