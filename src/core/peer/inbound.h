// Inbound: a connection that another process has opened. After the handshake it carries messages and calls of a member,
// one call of a joining member, or a snapshot.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "core/peer/codec.h"
#include "core/peer/context.h"
#include "core/peer/link.h"
#include "core/peer/snapshot_receiver.h"

namespace witan::peer {

class Inbound final : public Disposable, private Link::Owner {
 public:
  class Owner {
   public:
    // Called once, after a valid Hello. Returns false to refuse the connection, because there are too many for its
    // purpose.
    virtual bool admit(Inbound& inbound) = 0;
    // Called when a member has connected whose Hello contains a new address.
    virtual void on_address_changed(MemberId member) = 0;
    // The connection is closed and must be destroyed later. Called once, also for close().
    virtual void on_inbound_closed(Inbound& inbound) = 0;

   protected:
    ~Owner() = default;
  };

  Inbound(Context& context, std::unique_ptr<env::Connection> connection, uint64_t id, Owner& owner);
  void start() { link_.start(); }
  void check(Instant now);
  void close(std::string_view why);
  // Checks the caller again after a change of the membership, and closes the connection if it is not accepted any more.
  void recheck();
  // Sends a reply to one of the caller's raft messages. Requires an accepted connection for Control or Bulk.
  void send_reply(const raft::Message& message);

  uint64_t id() const { return id_; }
  bool in_handshake() const { return state_ == State::Handshake || state_ == State::Checking; }
  bool is_accepted() const { return state_ == State::Accepted; }
  // For accepted connections only.
  Purpose purpose() const { return caller_.purpose; }
  MemberId from() const { return caller_.hello.member; }
  // True if the caller is not in this member's configuration. Its raft messages and snapshots are accepted, its calls
  // are not.
  bool is_unknown() const;

 private:
  enum class State : uint8_t {
    Handshake,  // the Hello is not received yet
    Checking,   // the former addresses of the caller are asked (core M19)
    Accepted,
    Refused,  // the reason is being sent
    Closed,
  };
  class PendingCall;

  void on_frame(const Frame& frame) override;
  void on_lost(std::string_view why) override { close(why); }
  void on_hello(std::string_view payload);
  // Accepts or refuses the caller, or else starts a check after which this function runs again.
  void judge_caller();
  // The caller's announced address, if the connection comes from its host.
  std::optional<env::Address> proven_address() const;
  void accept();
  std::optional<std::string> reason_to_refuse() const;
  // `original` is the address of another process of the caller's member, if that is the reason.
  void refuse(const std::string& why, const std::optional<env::Address>& original = std::nullopt);
  void on_message(std::string_view payload);
  void on_call(std::string_view payload);
  void refuse_call(uint64_t call, std::string why);
  // Sends `frame` as the reply to call `id`.
  void finish_call(uint64_t id, Chain&& frame);

  Context& context_;
  const uint64_t id_;
  Owner& owner_;
  State state_ = State::Handshake;
  Link link_;
  Instant state_since_;  // when state_ was entered
  Greeting caller_;
  std::unique_ptr<SnapshotReceiver> snapshot_;
  std::map<uint64_t, size_t> calls_;  // open calls: size by id
  size_t call_bytes_ = 0;
  Guard guard_;
};

}  // namespace witan::peer
