// parse_values(): parses HCL version 1 (HashiCorp's configuration language) or JSON into one kind of tree, with line
// numbers for error messages. Consul's configuration files and ACL rules may have either syntax.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace witan::wire::hcl {

// These limits bound the stack and the memory that a text can make the parser use.
inline constexpr size_t kMaxValueDepth = 32;
inline constexpr size_t kMaxValues = 1'000'000;

struct Value {
  enum class Kind : uint8_t { Scalar, List, Object };

  bool is_null() const { return kind == Kind::Scalar && json == "null"; }
  // Ignores case and underscores in the name, as wire::Json does. `key` must be in the form of plain_key().
  bool has_name(std::string_view key) const;
  // The items of a list, nothing for null, and otherwise this value.
  std::span<const Value> items() const;

  Kind kind = Kind::Scalar;
  size_t line = 1;
  std::string name;  // the key, if the parent is an object
  std::string json;  // a scalar as JSON text, so a string has its quotes
  std::vector<Value> children;
};

// Returns the key in lower case and without underscores.
std::string plain_key(std::string_view key);

enum class Syntax : uint8_t {
  Json,
  Hcl,  // Consul reads a text that starts with '{' as JSON; the caller must choose Json for such a text
};

// Returns the values as written: an object may repeat a key, and `a "b" {}` is the object b in the object a. With
// Syntax::Json, the text must be valid JSON, and only the lines are added. An error starts with "line N: ".
std::expected<Value, std::string> parse_values(std::string_view text, Syntax syntax);

// Removes blanks and complete comments at the start.
std::string_view skip_hcl_comments(std::string_view text);

}  // namespace witan::wire::hcl
