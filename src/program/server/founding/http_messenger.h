// HttpMessenger: carries the search of a server of `consul agent` in requests to the registry of other servers.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <string>

#include "api/consul/member_client.h"
#include "core/node/founding/search.h"

namespace witan::server::founding {

class HttpMessenger final : public node::founding::Messenger {
 public:
  // Both must outlive the messenger.
  HttpMessenger(env::Loop& loop, env::Network& peers) : loop_(loop), peers_(peers) {}

  void ask_report(const env::Address& server, const node::founding::Founder& self,
                  Function<void(Result<node::founding::ServerReport>)> done) override;
  // The result is api::consul::kJoinAsSpare or empty.
  void ask_to_join(const env::Address& member, uint64_t cluster_id, const node::founding::BootstrapState& known,
                   Function<void(Result<std::string>)> done) override;

 private:
  struct Call {
    Call(env::Loop& loop, env::Network& peers, const env::Address& address) : client(loop, peers, address) {}
    api::consul::MemberClient client;
    std::unique_ptr<env::Operation> operation;
  };

  // `done` gets the body of an answer with status 200. The error of another status names the server as `called`.
  void call(const env::Address& address, const std::string& called, const std::string& request, Duration timeout,
            Function<void(Result<std::string>)> done);

  env::Loop& loop_;
  env::Network& peers_;
  std::list<Call> calls_;  // in progress
};

}  // namespace witan::server::founding
