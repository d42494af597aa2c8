#include "api/etcd/gateway/json_output.h"

#include <algorithm>
#include <utility>

#include <google/protobuf/descriptor.h>

#include "foundation/base/coding.h"

namespace witan::api::etcd {
namespace {

struct FieldExtent {
  int number = 0;     // 0: the head of the field is incomplete
  size_t head = 0;    // bytes of the tag and the length
  size_t length = 0;  // bytes of the whole field
};

// The responses of etcd have only varints and fields with a length.
FieldExtent first_field_extent(std::string_view bytes) {
  ByteReader reader(bytes);
  const uint64_t tag = reader.varint();
  const uint64_t value = reader.varint();
  if (!reader.ok()) return {};
  const size_t head = bytes.size() - reader.remaining();
  const bool has_length = static_cast<WireType>(tag & 7) == WireType::Bytes;
  return {.number = static_cast<int>(tag >> 3), .head = head, .length = head + (has_length ? value : 0)};
}

// The length of the first field, and of the complete fields with the same number that follow it in `bytes`.
size_t length_of_run(std::string_view bytes, const FieldExtent& first) {
  size_t run = first.length;
  while (run < bytes.size()) {
    const FieldExtent next = first_field_extent(bytes.substr(run));
    if (next.number != first.number || next.length > bytes.size() - run) break;
    run += next.length;
  }
  return run;
}

}  // namespace

JsonOutput::JsonOutput(const MessageType& type, Chain message, const Sizes& sizes)
    : sizes_(sizes), size_(message.size()), rest_(std::move(message)), levels_{{.type = &type, .end = size_}} {}

Result<> JsonOutput::next(std::string& out) {
  if (!std::exchange(begun_, true)) {
    if (size_ <= sizes_.whole) {
      out += TRY(json_of_message(*levels_.back().type, rest_.flatten()));
      position_ = size_;
      levels_.clear();
      return {};
    }
    out += '{';
  }
  const size_t stop = position_ + sizes_.slice;
  while (!done() && position_ < stop) TRY(step(out));
  return {};
}

// Protobuf's library converts only whole messages. But any run of encoded fields is a valid message of the same type,
// so a run is converted alone, and its values are cut out of the resulting JSON.
// One step closes a message, opens a large nested message, or converts some elements of one field.
Result<> JsonOutput::step(std::string& out) {
  const Level level = levels_.back();
  if (position_ == level.end) {
    out += level.in_list ? "]}" : "}";
    levels_.pop_back();
    return {};
  }
  const std::string_view bytes = look(std::min(level.end - position_, sizes_.slice));
  const FieldExtent first = first_field_extent(bytes);
  const google::protobuf::FieldDescriptor* const field = level.type->FindFieldByNumber(first.number);
  if (field == nullptr || first.length > level.end - position_) return fail(Code::Invalid, "a field is unknown");
  if (first.length > sizes_.slice && field->message_type() != nullptr) {
    begin_value(first.number, out);
    out += '{';
    levels_.push_back({.type = field->message_type(), .end = position_ + first.length});
    skip(first.head);
    return {};
  }
  const size_t run = length_of_run(bytes, first);
  const std::string json = TRY(json_of_message(*level.type, look(run)));
  skip(run);
  // The text is {"name":VALUE} or {"name":[VALUES]}, or {} for a default value.
  const size_t colon = json.find(':');
  if (colon == std::string::npos) return {};
  const size_t frame = field->is_repeated() ? 2 : 1;
  begin_value(first.number, out);
  out.append(json, colon + frame, json.size() - colon - 2 * frame);
  return {};
}

// Writes the text before a value of the field `number`: a comma within a list, or else the end of the previous field
// and the name of the new field.
void JsonOutput::begin_value(int number, std::string& out) {
  Level& level = levels_.back();
  if (level.field != number && level.in_list) out += ']';
  if (level.field != 0) out += ',';
  if (std::exchange(level.field, number) == number) return;
  const google::protobuf::FieldDescriptor& field = *level.type->FindFieldByNumber(number);
  level.in_list = field.is_repeated();
  out.append(1, '"').append(field.name()).append(level.in_list ? "\":[" : "\":");
}

// Returns the next bytes of the message in one piece, without consuming them.
std::string_view JsonOutput::look(size_t bytes) {
  if (bytes > ahead_.size()) {
    Chain more;
    rest_.move_front(bytes - ahead_.size(), more);
    ahead_ += more.flatten();
  }
  return std::string_view(ahead_).substr(0, bytes);
}

void JsonOutput::skip(size_t bytes) {
  ahead_.erase(0, bytes);
  position_ += bytes;
}

}  // namespace witan::api::etcd
