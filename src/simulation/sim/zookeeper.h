// Codec of ZooKeeper's packets for simulated clients: converts between the types of src/simulation/verify and those of
// src/api/zookeeper.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "simulation/verify/session.h"

namespace witan::sim::zookeeper {

// The encoded packets begin with their length.
struct Handshake {
  int64_t last_zxid = 0;
  Duration timeout{0};
  int64_t session = 0;   // 0: requests a new session
  std::string password;  // of the session that continues
};
std::string encode(const Handshake& handshake);
std::string encode(int32_t xid, const verify::ZnodeRequest& request);
// A login with the scheme "digest". `proof` is "user:password".
std::string encode_login(std::string_view proof);
// The xid of the client's nth request. Pings and SetWatches have fixed xids.
int32_t xid_of(int32_t number, const verify::ZnodeRequest& request);

// Removes the first packet from `bytes` and returns it without its length; nullopt if it is not complete.
std::optional<std::string> take_packet(std::string& bytes);

struct Welcome {
  int64_t session = 0;  // 0: refused, because the session has ended
  Duration timeout{0};
  std::string password;
};
Welcome decode_welcome(std::string_view packet);

// The header of a reply or an event, and the rest of the packet.
struct Head {
  int32_t xid = 0;
  int64_t zxid = 0;
  int32_t error = 0;
  std::string_view body;
};
Head decode_head(std::string_view packet);
bool is_event(const Head& head);
verify::ZnodeEvent decode_event(const Head& head, Instant at);
verify::ZnodeReply decode_reply(const verify::ZnodeRequest& request, const Head& head, Instant at);

}  // namespace witan::sim::zookeeper
