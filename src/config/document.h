// Document: a configuration file of Consul, in HCL version 1 or JSON, with the line of each value.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace witan::config {

struct Value {
  enum class Kind : uint8_t { Scalar, List, Object };

  bool is_null() const { return kind == Kind::Scalar && json == "null"; }
  // Compares the name as wire::Json does. `key` is in lower case and has no underscores.
  bool has_name(std::string_view key) const;
  // The items of a list, nothing for null, and otherwise this value.
  std::span<const Value> items() const;

  Kind kind = Kind::Scalar;
  size_t line = 1;
  std::string name;  // in its object
  std::string json;  // of a scalar
  std::vector<Value> children;
};

// Returns the key in lower case and without underscores.
std::string plain_key(std::string_view key);

enum class Syntax : uint8_t {
  Json,
  Hcl,  // a text that starts with '{' is JSON, as in Consul
};
// Json for a name that ends with .json.
Syntax syntax_of_file(std::string_view path);

class Document {
 public:
  // `text` has passed os::normalize_text(). A text with only blanks and comments is an empty object.
  //
  // A list of one object becomes that object. In HCL, repeated blocks of services, checks and watches become a list,
  // and other repeated blocks and lists are joined. Any other repeated key has its last value.
  //
  // Errors: Invalid, with `source` and the line; also above the limits of config/hcl.h.
  static Result<Document> parse(std::string source, std::string_view text, Syntax syntax);
  // The places of this document have no line.
  static Result<Document> of_flag(std::string flag, std::string_view json);

  // The keys of the top level.
  const std::vector<Value>& entries() const { return root_.children; }
  // "a.hcl, line 3"
  std::string place(const Value& value) const;

  // Passes `value` to `reader` as JSON, and adds a place to its error: that of the key which the error quotes, or else
  // that of `value`. After an error, `reader` runs again on parts of `value` to find the key.
  Result<> read(const Value& value, const std::function<Result<>(std::string_view json)>& reader) const;

 private:
  std::string source_;
  bool has_lines_ = true;
  Value root_;
};

// Returns the value as JSON, without its descendant `omitted`.
std::string json_of(const Value& value, const Value* omitted = nullptr);

}  // namespace witan::config
