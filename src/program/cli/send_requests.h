// RequestSender: sends a few requests to several servers of the etcd API and waits for the answers.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "foundation/base/time.h"
#include "foundation/env/address.h"
#include "foundation/env/loop.h"
#include "foundation/env/network.h"
#include "foundation/os/tls_client.h"
#include "foundation/wire/grpc_client.h"

namespace witan::cli {

struct ServerRequest {
  std::string path;     // "/etcdserverpb.Maintenance/Status"
  std::string message;  // the encoded protobuf message, or JSON
  bool http = false;    // instead of gRPC: a GET, or a POST of `message`
  wire::GrpcClientConnection::Headers headers{};
};

// The answers of one server. Times are those of this machine's clock.
struct ServerReply {
  std::string error;                         // the reason if an answer is missing or incomplete; empty after success
  std::vector<wire::GrpcAnswer> answers;     // one for each request, complete if `closed`; none without a connection
  WallTime sent;                             // when the requests were sent
  std::vector<WallTime> received;            // when each answer was complete
  std::string remote;                        // the IP address and port that took the connection
  bool is_refused = false;                   // no process listens at the address
  std::vector<std::string> certified_names;  // in the verified certificate of the server
};

// The network and the clock of a command that blocks. Tests implement the interface on virtual time.
class RequestSender {
 public:
  virtual ~RequestSender() = default;
  // Sends all requests to all servers at the same time and returns one reply per server. Blocks for at most `timeout`.
  virtual std::vector<ServerReply> send(const std::vector<env::Address>& servers,
                                        const std::vector<ServerRequest>& requests, Duration timeout) = 0;
  // Opens and closes a TCP connection to each address, all at the same time. Returns the errors, which are empty after
  // success. Blocks for at most `timeout`. The default suits a network whose servers report no further ports.
  virtual std::vector<std::string> probe(const std::vector<env::Address>& addresses, Duration /*timeout*/) {
    return std::vector<std::string>(addresses.size());
  }
  virtual Instant now() const = 0;
  virtual void pause(Duration span) = 0;
};

// Requests to a name go to the same machine as long as that machine serves them, so that the address in the status of a
// member leads to that member again. The connections may use the members' reserves of descriptors.
class SystemSender final : public RequestSender {
 public:
  explicit SystemSender(os::TlsClient tls) : tls_(std::move(tls)) { tls_.mark_as_operator(); }

  std::vector<ServerReply> send(const std::vector<env::Address>& servers, const std::vector<ServerRequest>& requests,
                                Duration timeout) override;
  std::vector<std::string> probe(const std::vector<env::Address>& addresses, Duration timeout) override;
  Instant now() const override;
  void pause(Duration span) override;

 private:
  os::TlsClient tls_;
  std::map<std::string, env::Address> machines_;  // by the text of the address and its preferred machine
};

// A loop for one call of send_requests(). The loop must run no task after that call.
struct RequestLoop {
  using Connected = Function<void(Result<std::unique_ptr<env::Connection>>)>;

  env::Loop& loop;
  Function<void(const env::Address&, Connected)> connect;
  Task run;  // returns after `stop` was called
  Task stop;
};

// Implements RequestSender::send().
std::vector<ServerReply> send_requests(RequestLoop on, const std::vector<env::Address>& servers,
                                       const std::vector<ServerRequest>& requests, Duration timeout);

}  // namespace witan::cli
