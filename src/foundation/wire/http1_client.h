// The client's side of HTTP/1: requests and responses. A connection carries one request.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/base/result.h"
#include "foundation/wire/url.h"

namespace witan::wire {

struct Http1Call {
  std::string method;
  HttpUrl url;
  std::vector<std::pair<std::string, std::string>> headers;
  std::string body;
  bool keeps_connection = false;  // false: the server is asked to close the connection after its answer

  // Adds the header unless the call has a header of this name.
  void set_default(std::string_view name, std::string_view value);
  void erase_header(std::string_view name);
};

// Replaces the headers that delimit a message, and takes the defaults of Host and Authorization from the URL. Errors:
// Invalid, for a method or a header that could inject a line.
Result<std::string> encode_http1_call(Http1Call call);

struct Http1Answer {
  unsigned status = 0;  // 0 until the header is complete and valid
  std::string reason;
  std::string location;
  std::vector<std::pair<std::string, std::string>> headers;  // as they were written
  std::string body;                                          // the first bytes

  // The value of the first header with this name in any case; empty if there is none.
  std::string_view header(std::string_view name) const;
};

// Decodes one response in bounded memory, and skips interim responses (1xx). Accepts and refuses the same headers as
// Go's client, so that a probe has the verdict that it has in Consul.
class Http1AnswerDecoder {
 public:
  static constexpr size_t kMaxHeader = 256 << 10;  // bytes, of all responses and the trailer together
  static constexpr size_t kMaxFields = 256;        // further fields are checked and obeyed, but not kept in `headers`

  // `method` is the method of the request. Bytes of the body after the first `kept_body` are discarded.
  Http1AnswerDecoder(std::string_view method, size_t kept_body);
  ~Http1AnswerDecoder();

  // Returns true if the response is complete. A body without a length ends only with its connection. Must not be called
  // again after true or an error. Errors: Invalid.
  Result<bool> feed(std::string_view bytes);
  // True while such a body is read.
  bool ends_with_connection() const;
  const Http1Answer& answer() const;
  // Moves the complete answer out of the decoder.
  Http1Answer take_answer();

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace witan::wire
