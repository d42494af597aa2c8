// The client side of the codec, for tests and fuzzers: encodes requests and decodes replies.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "api/zookeeper/reply_codec.h"
#include "api/zookeeper/request_codec.h"

namespace witan::api::zookeeper::testing {

// Both return the payload of a packet, without its length.
std::string encode_connect(const ConnectRequest& request);
// Requires: request.body has the type that belongs to request.type.
std::string encode_request(const Request& request);

ReplyHeader read_header(JuteReader& r);
Stat read_stat(JuteReader& r);

// "00ff10" -> three bytes. Spaces and line ends are ignored.
std::string from_hex(std::string_view digits);
std::string to_hex(std::string_view bytes);

}  // namespace witan::api::zookeeper::testing
