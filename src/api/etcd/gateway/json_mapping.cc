#include "api/etcd/gateway/json_mapping.h"

#include <algorithm>

#include <absl/strings/str_replace.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/util/json_util.h>
#include <google/protobuf/util/type_resolver_util.h>

#include "foundation/base/check.h"
#include "foundation/proto/etcd/rpc.pb.h"

namespace witan::api::etcd {
namespace {

namespace pb_util = google::protobuf::util;

constexpr char kTypePrefix[] = "type.googleapis.com";
constexpr size_t kLongestJsonError = 300;  // protobuf quotes the wrong value, which may have megabytes

const google::protobuf::DescriptorPool& type_pool() {
  return *etcdserverpb::RangeRequest::descriptor()->file()->pool();
}

// The resolver has no state of its own, so all threads share it.
pb_util::TypeResolver* type_resolver() {
  static pb_util::TypeResolver* const resolver = pb_util::NewTypeResolverForDescriptorPool(kTypePrefix, &type_pool());
  return resolver;
}

std::string type_url(const MessageType& type) { return std::string(kTypePrefix) + '/' + type.full_name(); }

std::unexpected<witan::Error> conversion_error(const pb_util::Status& status) {
  return fail(Code::Invalid, status.message().substr(0, kLongestJsonError).ToString());
}

bool has_text_field(const MessageType& type) {
  for (int index = 0; index < type.field_count(); ++index) {
    if (type.field(index)->type() == google::protobuf::FieldDescriptor::TYPE_STRING) return true;
  }
  return false;
}

}  // namespace

RpcTypes types_of_rpc(std::string_view path) {
  std::string name(path.substr(1));
  std::ranges::replace(name, '/', '.');
  const google::protobuf::MethodDescriptor* const rpc = type_pool().FindMethodByName(name);
  CHECK(rpc != nullptr, "{} is in no .proto file", path);
  return {rpc->input_type(), rpc->output_type(), rpc->client_streaming(), rpc->server_streaming()};
}

// The option that ignores unknown fields also ignores unknown names of enumerators, which would turn a misspelt
// NOT_EQUAL into EQUAL. So the option is set only after an unknown field was found.
Result<std::string> message_of_json(const MessageType& type, std::string_view json) {
  pb_util::JsonParseOptions options;
  options.case_insensitive_enum_parsing = true;
  // Many encoders break base64 into lines, which etcd accepts. No request has a text in a nested message.
  std::string joined;
  if (json.contains('\\') && !has_text_field(type)) {
    joined = absl::StrReplaceAll({json.data(), json.size()}, {{R"(\\)", R"(\\)"}, {R"(\n)", ""}, {R"(\r)", ""}});
    json = joined;
  }
  std::string message;
  const auto convert = [&] {
    message.clear();
    return pb_util::JsonToBinaryString(type_resolver(), type_url(type), {json.data(), json.size()}, &message, options);
  };
  pb_util::Status status = convert();
  if (status.message().ends_with("Cannot find field.")) {
    options.ignore_unknown_fields = true;
    status = convert();
  }
  if (!status.ok()) return conversion_error(status);
  return message;
}

Result<std::string> json_of_message(const MessageType& type, std::string_view message) {
  pb_util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  std::string json;
  const pb_util::Status status =
      pb_util::BinaryToJsonString(type_resolver(), type_url(type), std::string(message), &json, options);
  if (!status.ok()) return conversion_error(status);
  return json;
}

}  // namespace witan::api::etcd
