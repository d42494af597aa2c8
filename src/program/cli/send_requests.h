// send_requests(): sends a few requests to several servers of the etcd API and waits for the answers.
#pragma once

#include <string>
#include <vector>

#include "foundation/base/time.h"
#include "foundation/env/address.h"
#include "foundation/os/tls_client.h"
#include "foundation/wire/grpc_client.h"

namespace witan::cli {

struct Request {
  std::string path;     // "/etcdserverpb.Maintenance/Status"
  std::string message;  // the encoded protobuf message
  bool http = false;    // a plain HTTP GET instead of a gRPC call
  std::string token{};  // of a gRPC call; empty: none
};

// The answers of one server. Times are those of this machine's clock.
struct Reply {
  std::string error;                      // the reason if an answer is missing or incomplete; empty after success
  std::vector<wire::GrpcAnswer> answers;  // one for each request, complete if `closed`; none without a connection
  WallTime sent;                          // when the requests were sent
  std::vector<WallTime> received;         // when each answer was complete
};

// Sends all requests to all servers at the same time and returns one reply per server. Blocks for at most `timeout`.
std::vector<Reply> send_requests(const std::vector<env::Address>& servers, const std::vector<Request>& requests,
                                 Duration timeout, const os::TlsClient& tls = {});

}  // namespace witan::cli
