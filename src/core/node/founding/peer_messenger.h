// PeerMessenger: carries a search over the protocol of the members, which needs no API and no leader.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "core/node/founding/search.h"
#include "core/node/node.h"
#include "core/peer/peer.h"

namespace witan::node::founding {

class PeerMessenger final : public Messenger, private peer::Handler {
 public:
  PeerMessenger(const Environment& environment, uint32_t replace_after_ms);

  // Opens the peer port, and answers other servers with the reports of `search`, which must exist while the loop runs.
  Result<> listen(const env::Address& address, Search& search);
  // For calls of a server that is no member.
  peer::Peers& peers() { return peers_; }

  void ask_report(const env::Address& server, const Founder& self, Function<void(Result<ServerReport>)> done) override;
  // The result is for decode_admitted().
  void ask_to_join(const env::Address& member, uint64_t cluster_id, const BootstrapState& known,
                   Function<void(Result<std::string>)> done) override;

 private:
  void on_call(MemberId from, peer::Call call, peer::Responder respond) override;
  // The handshake refuses members, so nothing else arrives.
  void on_message(raft::Envelope /*envelope*/) override {}
  void on_unreachable(MemberId /*to*/) override {}
  std::unique_ptr<peer::SnapshotSink> on_snapshot(MemberId /*from*/, raft::Term /*term*/, raft::SnapshotMeta /*meta*/,
                                                  uint64_t /*size*/) override {
    return nullptr;
  }

  const uint32_t replace_after_ms_;
  Search* search_ = nullptr;
  peer::Peers peers_;
};

}  // namespace witan::node::founding
