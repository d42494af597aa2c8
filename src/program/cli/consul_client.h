// ConsulClient: blocking requests to Consul's HTTP API. Each request has a connection of its own, so that any thread
// can use the client.
#pragma once

#include <cstdint>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/env/address.h"
#include "foundation/os/tls_client.h"
#include "program/cli/go_flags.h"

namespace witan::cli {

// The flags that ConsulClient::from() reads.
inline constexpr std::string_view kConsulClientFlags =
    "http-addr=ADDRESS datacenter=NAME stale token=TOKEN token-file=FILE";

struct ConsulAnswer {
  unsigned status = 0;
  uint64_t index = 0;  // X-Consul-Index
  std::string body;
};

struct KvPair {
  std::string key;
  std::string value;
  std::string session;
  uint64_t flags = 0;
  uint64_t create_index = 0;
  uint64_t modify_index = 0;
  uint64_t lock_index = 0;
};

struct KvPairs {
  std::vector<KvPair> pairs;
  uint64_t index = 0;
};

// A path with a query. All parts are given without escapes.
class ConsulUrl {
 public:
  explicit ConsulUrl(std::string_view path);  // "kv/a" for /v1/kv/a
  ConsulUrl& with(std::string_view name, std::string_view value = {});
  ConsulUrl& with(std::string_view name, uint64_t value) { return with(name, std::to_string(value)); }
  const std::string& text() const { return text_; }

 private:
  std::string text_;
};

struct ConsulClient {
  env::Address address;
  std::string datacenter;
  std::string token;
  bool stale = false;
  Duration timeout = seconds(60);  // of one request
  std::stop_token stop;            // cancels a request
  os::TlsClient tls{};
  std::vector<env::Address> others;  // follow `address` in a list; only a proxy uses them

  // Also reads CONSUL_HTTP_ADDR, CONSUL_HTTP_TOKEN and the settings of read_consul_tls(). Error: Invalid.
  static Result<ConsulClient> from(const GoFlags& flags);

  // Errors: NotFound for status 404, except in a read of KV entries; Refused for other statuses than 200; Unknown
  // without a complete answer. An answer above 1 GiB is an error.
  Result<ConsulAnswer> call(std::string_view method, ConsulUrl url, std::string_view body = {}) const;
  // Reads KV entries.
  Result<KvPairs> read(const ConsulUrl& url) const;
  // Writes or deletes KV entries. Returns false if the condition of the request failed.
  Result<bool> change(std::string_view method, const ConsulUrl& url, std::string_view body = {}) const;
};

}  // namespace witan::cli
