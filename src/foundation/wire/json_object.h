// JsonObject: a JsonWriter for one object, such as a line of a command: JsonObject().field("reset", 3).line()
#pragma once

#include <absl/strings/escaping.h>

#include "foundation/base/json.h"
#include "foundation/base/utf8.h"
#include "foundation/wire/json.h"

namespace witan::wire {

class JsonObject {
 public:
  JsonObject() { writer_.open('{'); }

  JsonObject& field(std::string_view name, const auto& content) {
    writer_.field(name, content);
    return *this;
  }
  // Omits the field if it is empty, zero or false.
  JsonObject& optional(std::string_view name, const auto& content) {
    writer_.optional(name, content);
    return *this;
  }
  // Adds a value that is JSON already.
  JsonObject& raw(std::string_view name, std::string_view json) {
    writer_.key(name).raw(json);
    return *this;
  }
  // Adds a text without loss: bytes that are not UTF-8 become the field NAME_base64.
  JsonObject& bytes(std::string_view name, std::string_view content) {
    if (is_utf8(content)) return raw(name, json_string(content));
    return field(std::string(name) + "_base64", absl::Base64Escape({content.data(), content.size()}));
  }
  // Adds a list. `json_of` returns the JSON of an item.
  JsonObject& list(std::string_view name, const auto& items, auto json_of) {
    writer_.key(name).open('[');
    for (const auto& item : items) writer_.raw(json_of(item));
    writer_.close(']');
    return *this;
  }

  // Each of these ends the object.
  std::string text() { return writer_.close('}').take(); }
  std::string line() { return text() + '\n'; }

 private:
  JsonWriter writer_;
};

}  // namespace witan::wire
