// InternalPort: hands the connections that begin with kInternalPreface from another port to the registry.
//
// The owner of the port gets each connection at once, so that its limits and timeouts apply to a silent one. For the
// owner, a connection with the preface ends before its first byte.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "foundation/env/loop.h"
#include "foundation/env/network.h"

namespace witan::api::consul {

// Must outlive all connections of its targets.
class InternalPort {
 public:
  enum class Kind : uint8_t { Client, Peer };

  // A certificate on the peer port that lacks `member_name` is an agent's. Empty: every caller there is a member.
  explicit InternalPort(std::string member_name = {}) : member_name_(std::move(member_name)) {}

  // Must be called before the first connection with the preface, which is closed otherwise. No loop of a target may be
  // destroyed before the connections that the registry has received.
  // `admits_client` runs on the loop of the registry, for each connection from a port for clients. Null admits all.
  void set_registry(env::AcceptTarget registry, Function<bool(const env::PeerInfo&)> admits_client = nullptr) {
    registry_ = std::move(registry);
    admits_client_ = std::move(admits_client);
  }
  // Returns targets for Network::listen() that pass all other connections to `owners`.
  std::vector<env::AcceptTarget> in_front_of(std::vector<env::AcceptTarget> owners, Kind kind = Kind::Client);

 private:
  class Sorter;

  bool is_member(const env::PeerInfo& peer) const;

  const std::string member_name_;
  env::AcceptTarget registry_;
  Function<bool(const env::PeerInfo&)> admits_client_;
};

// The network of the members, whose listeners have an InternalPort in front of their targets.
class InternalPortNetwork final : public env::Network {
 public:
  // Both must outlive this object.
  InternalPortNetwork(env::Network& network, InternalPort& port) : network_(network), port_(port) {}

  Result<std::unique_ptr<env::Listener>> listen(const env::Address& address,
                                                std::vector<env::AcceptTarget> targets) override {
    return network_.listen(address, port_.in_front_of(std::move(targets), InternalPort::Kind::Peer));
  }
  void connect(env::Loop& loop, const env::Address& address, Duration timeout,
               Function<void(Result<std::unique_ptr<env::Connection>>)> done) override {
    network_.connect(loop, address, timeout, std::move(done));
  }

 private:
  env::Network& network_;
  InternalPort& port_;
};

}  // namespace witan::api::consul
