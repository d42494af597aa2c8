// Http1Decoder and encode_http1_response(): HTTP/1.0 and 1.1 for small servers. No I/O.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/base/time.h"

namespace witan::wire {

struct Http1Request {
  std::string method;                                        // "GET"
  std::string target;                                        // "/commands/ruok?x=1", without scheme and host
  bool keep_alive = false;                                   // according to the version and the Connection header
  std::vector<std::pair<std::string, std::string>> headers;  // the names are in lower case; without the trailer
  std::string body;

  // The value of the first header with this lower-case name; empty if there is none.
  std::string_view header(std::string_view name) const;
};

// Parses the requests of a connection one after the other.
class Http1Decoder {
 public:
  // Limits the request line with all headers, each chunk line, and the last chunk line with the trailer; more is Bad.
  static constexpr uint32_t kMaxHeader = 16 << 10;
  static constexpr uint64_t kMaxBody = 64 << 10;  // the default of `max_body`

  enum class Input : uint8_t {
    More,     // no complete request is left
    Request,  // `request` is set
    Bad,      // see error_status(); no request follows
  };

  // Returns the limit of the body for a request of which only the header is known.
  using BodyLimit = uint64_t (*)(const Http1Request& head);

  // A body of more than `max_body` bytes is Bad, unless `larger_body` allows the size.
  explicit Http1Decoder(uint64_t max_body = kMaxBody, BodyLimit larger_body = nullptr);
  ~Http1Decoder();
  Http1Decoder(Http1Decoder&&) noexcept;
  Http1Decoder& operator=(Http1Decoder&&) noexcept;

  // Adds received bytes, and copies those that are not parsed yet.
  void feed(std::string_view bytes);
  Input next(Http1Request& request);
  // True once for an incomplete request whose client waits for kHttp1Continue before it sends the body.
  bool take_expectation();
  // The status to answer a Bad request with: 400, 413, 431 or 501.
  unsigned error_status() const;
  // The limit of the body of the last request whose header is complete.
  uint64_t body_limit() const;
  // Number of bytes that are not parsed yet.
  size_t waiting() const;
  // The bytes of the body of an incomplete request so far, and at most at its end.
  size_t body_received() const;
  uint64_t body_expected() const;
  // That request without its body. Requires body_expected() > 0.
  const Http1Request& head() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

using HttpHeaders = std::vector<std::pair<std::string, std::string>>;  // the names are in lower case
// Returns the text for Http1Response::headers.
std::string header_lines(const HttpHeaders& headers);

// Explains a status of Http1Decoder::error_status() to the client.
std::string_view http1_error_text(unsigned status);
// The value of a Date header: "Sun, 06 Nov 1994 08:49:37 GMT".
std::string http_date(WallTime time);

inline constexpr std::string_view kHttp1Continue = "HTTP/1.1 100 Continue\r\n\r\n";

struct Http1Response {
  unsigned status = 200;
  std::string_view content_type;  // empty: no such header
  std::string_view allow;         // value of the Allow header, for status 405; empty: no such header
  bool keep_alive = false;
  bool head = false;         // response to a HEAD request: only the length of the body is sent
  std::string_view headers;  // further lines, each with "\r\n"
  std::string_view date;     // from http_date(); empty: no such header
};

// Returns the complete response, with a Content-Length.
std::string encode_http1_response(const Http1Response& response, std::string_view body);
// Returns the part of the response before the body.
std::string encode_http1_head(const Http1Response& response, size_t body_bytes);

}  // namespace witan::wire
