// Transport: signed HTTP and time for the client of a bucket. Tests replace both.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "foundation/base/result.h"
#include "foundation/base/time.h"

namespace witan::buckets {

using Fields = std::map<std::string, std::string>;

struct Credentials {
  std::string id;  // empty: the request is not signed
  std::string secret;
  std::string session_token;
  friend bool operator==(const Credentials&, const Credentials&) = default;
};

struct Request {
  std::string method;
  std::string url;
  Fields headers{};
  std::string_view body{};
  Credentials credentials{};
  std::string region{};  // of the signature
};

struct Response {
  // `name` is in lower case. Empty if the header is absent.
  std::string header(const std::string& name) const { return headers.contains(name) ? headers.at(name) : ""; }

  long status = 0;
  std::string body{};
  Fields headers{};
};

// All functions block, and may run on several threads.
class Transport {
 public:
  virtual ~Transport() = default;
  // Errors: Unavailable, if another attempt may succeed; Refused, for a wrong address or certificate.
  virtual Result<Response> send(const Request& request) = 0;
  virtual Instant now() = 0;
  virtual void pause(Duration span) = 0;
};

// Loads libcurl only now, because members and other commands should not load its thirty libraries. `authorities` is a
// file; empty: those of the system. Error: Refused, if libcurl is missing or too old.
Result<std::unique_ptr<Transport>> make_curl_transport(const std::string& authorities);

}  // namespace witan::buckets
