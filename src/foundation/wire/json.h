// JsonDocument, Json and JsonWriter: JSON with the conventions of Go's encoding/json. Boost parses the text.
#pragma once

#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/base/result.h"
#include "foundation/base/time.h"

namespace boost::json {
class value;
}

namespace witan::wire {

using Texts = std::vector<std::string>;
using TextMap = std::map<std::string, std::string>;

class Json;

// A parsed text. Reading never fails at once: the document keeps the first error, and check() returns it.
class JsonDocument {
 public:
  enum class UnknownFields : uint8_t { Ignore, Refuse };

  // Nesting deeper than 32 is an error. Bytes that are not UTF-8 and half a surrogate pair are errors, too.
  explicit JsonDocument(std::string_view text, UnknownFields unknown = UnknownFields::Ignore);
  ~JsonDocument();

  Json root() const;
  // Call it after all fields were read. Error: Invalid, for bad syntax, a value of the wrong type, or an unknown field.
  // A field is unknown if other fields of its object were requested by name, and this one was not.
  Result<> check() const;

 private:
  friend class Json;
  struct State;
  std::unique_ptr<State> state_;
};

// A value of a document, which must outlive it. A missing value and null are absent, and read as the fallback.
class Json {
 public:
  explicit operator bool() const { return value_ != nullptr; }
  bool is_text() const;
  bool is_list() const;
  bool is_object() const;
  // True if the value is absent, false, 0 or the empty text, or contains only such values.
  bool is_blank() const;

  // The field of an object. Case and underscores do not count: "ServiceID" also finds "service_id".
  Json operator[](std::string_view name) const;
  // Accepts these fields without reading them.
  void ignore(std::initializer_list<std::string_view> names) const;
  std::vector<std::pair<std::string_view, Json>> fields() const;
  std::vector<Json> items() const;

  std::string text(std::string_view fallback = {}) const;
  Texts texts() const;
  TextMap text_map() const;
  bool flag(bool fallback = false) const;
  // A whole number in the range of T.
  template <std::unsigned_integral T>
  T number(T fallback = 0) const {
    return static_cast<T>(number_up_to(static_cast<T>(-1)).value_or(fallback));
  }
  // A text for parse_duration(), or a number of nanoseconds. The empty text is absent.
  Duration duration(Duration fallback = {}) const;
  // The value as JSON text.
  std::string encoded() const;

 private:
  friend class JsonDocument;
  Json(JsonDocument::State& state, const boost::json::value* value, std::string_view name);
  bool expect(bool matches, std::string_view type) const;
  std::optional<uint64_t> number_up_to(uint64_t most) const;

  JsonDocument::State* state_;
  const boost::json::value* value_;
  std::string_view name_;  // for errors
};

// Builds a JSON text from left to right, and inserts the commas:
//   out.open('{').field("Port", 80).key("Tags").open('[').value("a").close(']').close('}');
class JsonWriter {
 public:
  JsonWriter& open(char bracket);
  JsonWriter& close(char bracket);
  JsonWriter& key(std::string_view name);
  // Appends a value that is JSON already.
  JsonWriter& raw(std::string_view json);

  JsonWriter& value(std::string_view text);
  JsonWriter& value(const Texts& texts);
  JsonWriter& value(const TextMap& texts);
  JsonWriter& value(Duration duration);  // "1m30s"
  template <std::integral T>
  JsonWriter& value(T number) {
    if constexpr (std::same_as<T, bool>) return raw(number ? "true" : "false");
    return raw(std::to_string(number));
  }

  template <class T>
  JsonWriter& field(std::string_view name, const T& content) {
    return key(name).value(content);
  }
  // Omits the field if it is empty, zero or false.
  template <class T>
  JsonWriter& optional(std::string_view name, const T& content) {
    return content == T{} ? *this : field(name, content);
  }

  // Writes null for an empty list or map, as Go does for one that was never set.
  template <class T>
  JsonWriter& nullable(std::string_view name, const T& content) {
    return content.empty() ? key(name).raw("null") : field(name, content);
  }

  std::string take() { return std::exchange(text_, {}); }

 private:
  void separate();

  std::string text_;
};

// Returns compact JSON with one value on each line, indented by four spaces for each level. A long text may be passed
// in pieces that end outside of strings; `depth` keeps the level between the calls, and starts at 0.
std::string indent_json(std::string_view json, size_t& depth);

// Parses a duration in Go's syntax: "100ms", "1.5h", "1h2m", "0". Negative durations and durations above a hundred
// years are refused, so that the sum with an Instant cannot overflow.
std::optional<Duration> parse_duration(std::string_view text);
// Formats as Go does: "0s", "250ms", "1m30s", "24h0m0s".
std::string duration_text(Duration duration);
// Formats in RFC 3339, in whole seconds: "2030-01-02T03:04:05Z".
std::string time_text(WallTime time);
// The same with milliseconds: "2030-01-02T03:04:05.678Z".
std::string exact_time_text(WallTime time);

}  // namespace witan::wire
