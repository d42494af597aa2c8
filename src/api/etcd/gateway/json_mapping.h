// Conversions between protobuf's wire format and its JSON mapping, with the options of etcd's gateway.
#pragma once

#include <string>
#include <string_view>

#include "foundation/base/result.h"

namespace google::protobuf {
class Descriptor;
}

namespace witan::api::etcd {

using MessageType = google::protobuf::Descriptor;

struct RpcTypes {
  const MessageType* request = nullptr;
  const MessageType* response = nullptr;
  bool many_requests = false;
  bool many_responses = false;
};

// Requires the gRPC path of a method of src/foundation/proto.
RpcTypes types_of_rpc(std::string_view path);

// Ignores unknown fields. Error: Invalid, with the field and the reason.
Result<std::string> message_of_json(const MessageType& type, std::string_view json);
// Uses the field names of the .proto files, and omits fields with default values. Error: Invalid.
Result<std::string> json_of_message(const MessageType& type, std::string_view message);

}  // namespace witan::api::etcd
