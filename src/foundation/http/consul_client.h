// ConsulClient: blocking requests to Consul's HTTP API. Each request has a connection of its own, so that any thread
// can use the client, unless the client comes from with_one_connection().
#pragma once

#include <cstdint>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/env/address.h"
#include "foundation/http/chosen_server.h"
#include "foundation/http/token_renewal.h"
#include "foundation/os/tls_client.h"
#include "foundation/wire/consul_machine.h"

namespace witan::http {

struct ConsulAnswer {
  unsigned status = 0;
  uint64_t index = 0;  // X-Consul-Index
  std::string body;
  bool is_filtered = false;      // Consul 1.11 and later: rights have shortened the answer
  std::string default_policy{};  // Consul 1.9 and later: "allow" or "deny"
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
  // Makes the server answer after a change since `index`, or after `wait`. Has no effect if either is zero.
  ConsulUrl& blocking(uint64_t index, Duration wait);
  Duration wait() const { return wait_; }
  const std::string& text() const { return text_; }

 private:
  std::string text_;
  Duration wait_{};
};

class KeptConnection;

struct ConsulClient {
  // Requests go to the first server that has a leader, until that server fails; or else to the first server that
  // accepts the connection. A name stands for all its addresses.
  std::vector<env::Address> servers;
  size_t first = 0;  // the list begins at this index, modulo its size
  std::string datacenter;
  std::string token;
  bool stale = false;
  Duration timeout = seconds(60);  // of one request, after the wait of a blocking query
  std::stop_token stop;            // cancels a request
  os::TlsClient tls{};
  std::shared_ptr<ChosenServer> chosen = std::make_shared<ChosenServer>();
  std::shared_ptr<TokenRenewal> renewal{};         // null: the rejection of `token` is final
  mutable std::shared_ptr<KeptConnection> kept{};  // null: none, also after a failed request
  wire::ConsulMachine machine{};

  // Returns a copy for many requests in a row, which only one thread may use.
  ConsulClient with_one_connection() const;

  // Errors: NotFound for status 404, except in a read of KV entries; Refused for other statuses than 200; Unknown
  // without a complete answer. An answer above 1 GiB is an error.
  Result<ConsulAnswer> call(std::string_view method, ConsulUrl url, std::string_view body = {}) const;
  // Reads KV entries.
  Result<KvPairs> read(const ConsulUrl& url) const;
  // Writes or deletes KV entries. Returns false if the condition of the request failed.
  Result<bool> change(std::string_view method, const ConsulUrl& url, std::string_view body = {}) const;
};

}  // namespace witan::http
