// One service on several addresses.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "foundation/env/network.h"

namespace witan::server {

// A network whose listeners also accept connections on further addresses.
class SeveralAddresses final : public env::Network {
 public:
  // `network` must outlive this object.
  SeveralAddresses(env::Network& network, std::vector<env::Address> more) : network_(network), more_(std::move(more)) {}

  Result<std::unique_ptr<env::Listener>> listen(const env::Address& address,
                                                std::vector<env::AcceptTarget> targets) override;
  void connect(env::Loop& loop, const env::Address& address, Duration timeout,
               Function<void(Result<std::unique_ptr<env::Connection>>)> done) override {
    network_.connect(loop, address, timeout, std::move(done));
  }

 private:
  env::Network& network_;
  const std::vector<env::Address> more_;
};

}  // namespace witan::server
