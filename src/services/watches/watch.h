// Watch: a blocking query of Consul's HTTP API with a handler, as in the list `watches` of a configuration.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/base/result.h"
#include "foundation/base/time.h"

namespace witan::watches {

struct Watch {
  using Pairs = std::vector<std::pair<std::string, std::string>>;

  struct HttpHandler {
    std::string url;
    std::string method;
    Pairs headers;
    Duration timeout{};
    bool tls_skip_verify = false;

    friend bool operator==(const HttpHandler&, const HttpHandler&) = default;
  };

  std::string type;
  std::string path;  // after "/v1/", without escapes
  Pairs parameters;
  std::string token;  // empty: the default token of the agent
  // At most one handler is set.
  std::string script;             // for the shell
  std::vector<std::string> args;  // a program and its arguments
  HttpHandler http;

  friend bool operator==(const Watch&, const Watch&) = default;
};

// Parses one entry of `watches`. Error: Invalid.
Result<Watch> parse_watch(std::string_view json);
// The same for an entry without the fields of a handler.
Result<Watch> parse_watch_query(std::string_view json);

}  // namespace witan::watches
