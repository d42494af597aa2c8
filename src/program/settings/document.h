// Document: a configuration file of Consul, in HCL version 1 or JSON, with the line of each value.
//
// HCL has several spellings for the same data, so parse() normalizes the tree of values:
//
//   ports { http = 1 }  ports { dns = 2 }            ->  "ports": {"http": 1, "dns": 2}
//   service { name = "a" }  service { name = "b" }   ->  "service": [{"name": "a"}, {"name": "b"}]
//   ports = [{ http = 1 }]                           ->  "ports": {"http": 1}
//
// Definitions such as services are then decoded by *readers*, the JSON parsers of the HTTP API. A reader knows no line
// numbers, so read() finds the line of its error. A *place* is the file and line in an error message.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"
#include "foundation/wire/hcl.h"

namespace witan::config {

using wire::hcl::plain_key;
using wire::hcl::Syntax;
using wire::hcl::Value;

// Json for a name that ends with .json.
Syntax syntax_of_file(std::string_view path);

class Document {
 public:
  // `text` has passed os::normalize_text(). A text with only blanks and comments is an empty object.
  //
  // A list of one object becomes that object. In HCL, repeated blocks of services, checks, watches and `bootstrap`
  // become a list, and other repeated blocks and lists are joined. Any other repeated key has its last value.
  // Upstreams, sources and the checks of a sidecar are always lists.
  //
  // Errors: Invalid, with `source` and the line; also above the limits of foundation/wire/hcl.h.
  static Result<Document> parse(std::string source, std::string_view text, Syntax syntax);
  // Parses the JSON value of a command-line flag. Errors about its values name the flag, without a line.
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
