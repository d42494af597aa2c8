// Pages: the web console as the APIs see it. The ports of etcd and Consul pass the requests below /ui to it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/node/requester.h"
#include "foundation/base/blob.h"
#include "foundation/base/function.h"
#include "foundation/env/loop.h"
#include "foundation/env/network.h"
#include "foundation/wire/http1.h"

namespace witan::api {

constexpr bool is_page_target(std::string_view target) {
  return target == "/ui" || target.starts_with("/ui/") || target.starts_with("/ui?");
}

enum class PagePort : uint8_t { Etcd, Consul };

struct PageRequest {
  PagePort port = PagePort::Etcd;
  env::PeerInfo peer;
  std::string method;
  std::string target;
  // These three are headers.
  std::string host;
  std::string origin;
  std::string authorization;
  std::string body;
  node::Requester requester{};
};

struct PageResponse {
  unsigned status = 200;
  std::string_view content_type;  // a constant
  wire::HttpHeaders headers;
  std::shared_ptr<const std::vector<Blob>> body;  // not null; counts as env::MemoryBudget while it exists
};

class Pages {
 public:
  virtual ~Pages() = default;
  // May be called on any loop, which is `home`. `done` runs there later, unless the process ends before.
  virtual void serve(env::Loop& home, PageRequest request, Function<void(const PageResponse&)> done) = 0;
};

}  // namespace witan::api
