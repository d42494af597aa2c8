// HttpServer: HTTP/1 connections of one API on one loop. The API implements HttpHandler, and sees requests instead of
// connections.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/node/requester.h"
#include "core/serving/connection_table.h"
#include "core/serving/memory_account.h"
#include "foundation/base/blob.h"
#include "foundation/base/function.h"
#include "foundation/base/refusal_log.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"
#include "foundation/env/metrics.h"
#include "foundation/env/network.h"
#include "foundation/wire/http1.h"

namespace witan::api {

// Identifies a request across asynchronous calls. An answer to a request whose connection has ended is ignored.
struct HttpKey {
  uint32_t connection = 0;
  uint32_t request = 0;  // number of the request on its connection, from 1

  friend bool operator==(const HttpKey&, const HttpKey&) = default;
};

// The views are not needed after HttpServer::answer().
struct HttpResponse {
  unsigned status = 200;
  std::string_view content_type = "application/json";
  std::string_view allow;  // value of the Allow header, for status 405; empty: no such header
  std::string body;
  std::string_view headers;  // further lines, each with "\r\n"
  // Follows `body`, without a copy. A connection keeps the pointer while its client has much left to read.
  std::shared_ptr<const std::vector<Blob>> shared_body;
};

class HttpHandler {
 public:
  virtual ~HttpHandler() = default;
  // Serves a request, by one call of HttpServer::answer(), during this call or at any later time. `request` is valid
  // during this call. The next request of the connection is served after the answer.
  virtual void on_request(HttpKey key, const wire::Http1Request& request) = 0;
  // Returns the user or token in whose turn a large body waits for memory; empty without valid credentials.
  virtual std::string subject_of(const wire::Http1Request& /*head*/, const env::PeerInfo& /*peer*/) { return {}; }
  // Returns lines, each with "\r\n", for every response to this client.
  virtual std::string_view common_headers(const env::PeerInfo& /*peer*/) const { return {}; }
  // The client closed its sending side before the answer. It may have left, so a long wait should end now.
  virtual void on_input_ended(HttpKey /*key*/) {}
  // The connection ended before the answer. Also called by ~HttpServer() and close_all().
  virtual void on_cancel(HttpKey /*key*/) {}
  // A request has failed with a status of 500 or more. If the result is true, the connection ends after the answer.
  virtual bool sends_away(const env::PeerInfo& /*peer*/, Instant /*accepted*/) { return false; }
  // The response to bytes that are no request, before the connection is closed. `status` is 400, 413, 431 or 501;
  // or 503 if HttpOptions::max_input is reached.
  virtual HttpResponse on_malformed(unsigned status) {
    return {.status = status, .content_type = "text/plain", .body = std::string(wire::http1_error_text(status)) + '\n'};
  }
};

struct HttpOptions {
  Duration idle = seconds(30);       // a connection without a request is closed after this
  size_t max_connections = 100;      // further ones are closed at once
  Duration stop_grace = seconds(2);  // time for requests in progress when the server stops
  size_t max_body = wire::Http1Decoder::kMaxBody;
  // Bytes of all unanswered requests. Above this, or above half of `memory`, large requests are refused.
  size_t max_input = size_t{256} << 20;
  wire::Http1Decoder::BodyLimit larger_body = nullptr;  // raises `max_body` for some requests
  env::MemoryBudget memory{};
  Logger log{};
};

// All calls run on `loop`. `loop` and `handler` must outlive the server.
class HttpServer {
 public:
  HttpServer(env::Loop& loop, HttpHandler& handler, const HttpOptions& options);
  // Closes all connections.
  ~HttpServer();
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

  // Serves a connection. Closes it at once if refusal() is not empty.
  void accept(std::unique_ptr<env::Connection> connection);
  std::string_view refusal() const { return connections_.refusal(); }
  void answer(HttpKey key, const HttpResponse& response);
  // Adds the time from now until the answer of an unanswered request to `times`, which must outlive the server.
  void time(HttpKey key, env::DurationHistogram& times);
  // The client of an unanswered request: "127.0.0.1:4711".
  const std::string& remote(HttpKey key) const { return peer(key).remote; }
  const env::PeerInfo& peer(HttpKey key) const;
  // For the writes of an unanswered request. The requester leaves at the latest with the answer.
  node::Requester requester(HttpKey key);

  // Closes the connections whose request has arrived before `instant` and has no answer, as far as
  // HttpHandler::sends_away() agrees.
  void drop_requests_before(Instant instant);

  // Refuses new connections and requests, and closes each connection after its request in progress was answered.
  // `done` runs on the loop when no connection is left, at the latest after HttpOptions::stop_grace.
  void stop(Task done);
  // Refuses new connections, and closes the present ones without an answer. Must not be called by the handler.
  void close_all();

  size_t connections() const { return connections_.size(); }
  void measure(env::MetricPage& page) const { accounts_.measure(page); }

 private:
  class Connection;

  env::Loop& loop_;
  HttpHandler& handler_;
  const HttpOptions options_;
  size_t input_ = 0;  // see HttpOptions::max_input
  RefusalLog refusals_{options_.log, "the HTTP port"};
  MemoryAccounts accounts_{loop_, options_.memory, options_.log};
  ConnectionTable<Connection> connections_;
};

}  // namespace witan::api
