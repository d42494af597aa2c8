#include "program/settings/document.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/json.h"
#include "foundation/wire/json.h"
#include "program/settings/values.h"

namespace witan::config {
namespace {

constexpr size_t kMaxSuspects = 16;  // each costs one more run of a reader

// The readers of the mesh take only a list for these blocks.
bool is_mesh_list(const Value& value) { return value.has_name("upstreams") || value.has_name("sources"); }

// A service has one block `ports` for each port. The agent's own block of that name has no field `port`.
bool is_port_of_service(const Value& value) {
  const auto is_port = [](const Value& field) { return field.has_name("port"); };
  return value.has_name("ports") && (value.kind == Value::Kind::List || std::ranges::any_of(value.children, is_port));
}

// True if each repetition of the block defines another item, such as a second service.
bool is_definition_block(const Value& value) {
  const std::string key = plain_key(value.name);
  return is_mesh_list(value) || key == "service" || key == "services" || key == "check" || key == "checks" ||
         key == "watches" || key == "bootstrap" || is_port_of_service(value);
}

void make_list(Value& value) {
  if (value.kind == Value::Kind::List) return;
  Value list{.kind = Value::Kind::List, .line = value.line, .name = value.name};
  list.children.push_back(std::move(value));
  value = std::move(list);
}

// Merges the value of a repeated HCL key into `first`. Definitions become one list. Two other objects or lists are
// concatenated. In all other cases `next` replaces `first`.
void join_repeated(Value& first, Value next) {
  if (first.kind != Value::Kind::Scalar && next.kind != Value::Kind::Scalar && is_definition_block(first)) {
    make_list(first);
    make_list(next);
  }
  if (next.kind == Value::Kind::Scalar || next.kind != first.kind) {
    first = std::move(next);
  } else {
    std::ranges::move(next.children, std::back_inserter(first.children));
  }
}

// HCL cannot tell a block from a list of one block, so Consul reads both alike, also in JSON.
void unwrap_single_block(Value& value) {
  if (value.kind != Value::Kind::List || value.children.size() != 1) return;
  if (value.children[0].kind != Value::Kind::Object) return;
  std::vector<Value> fields = std::move(value.children[0].children);
  value.kind = Value::Kind::Object;
  value.children = std::move(fields);
}

// Applies the rules of Document::parse() from the top down. Two merged blocks can have the same keys, which the
// recursion then merges in turn.
void normalize_blocks(Value& value, Syntax syntax) {
  if (value.kind == Value::Kind::Object) {
    std::map<std::string, size_t> positions;
    for (Value& child : std::exchange(value.children, {})) {
      unwrap_single_block(child);
      const auto [at, is_new] = positions.emplace(child.name, value.children.size());
      if (is_new) {
        value.children.push_back(std::move(child));
      } else if (syntax == Syntax::Hcl) {
        join_repeated(value.children[at->second], std::move(child));
      } else {
        value.children[at->second] = std::move(child);
      }
    }
  }
  for (Value& child : value.children) {
    normalize_blocks(child, syntax);
    // Undoes unwrap_single_block() for the fields whose readers accept only a list.
    const bool is_sidecar_list = plain_key(value.name) == plain_key("sidecar_service") && child.has_name("checks");
    const bool is_field = value.kind == Value::Kind::Object && child.kind == Value::Kind::Object;
    if (is_field && (is_mesh_list(child) || is_sidecar_list)) make_list(child);
  }
}

void append_json(std::string& out, const Value& value, const Value* omitted) {
  if (value.kind == Value::Kind::Scalar) {
    out += value.json;
    return;
  }
  const bool is_object = value.kind == Value::Kind::Object;
  out += is_object ? '{' : '[';
  std::string_view separator;
  for (const Value& child : value.children) {
    if (&child == omitted) continue;
    out += std::exchange(separator, ",");
    if (is_object) out.append(json_string(child.name)).append(":");
    append_json(out, child, omitted);
  }
  out += is_object ? '}' : ']';
}

// Collects the *suspects* of an error: the descendants whose name or string value `message` quotes.
void find_suspects(const Value& value, std::string_view message, std::vector<const Value*>& suspects) {
  for (const Value& child : value.children) {
    if (suspects.size() == kMaxSuspects) return;
    const bool is_named = value.kind == Value::Kind::Object &&
                          (message.contains(json_string(child.name)) || message.contains('\'' + child.name + '\''));
    if (is_named || (child.json.starts_with('"') && message.ends_with(child.json))) suspects.push_back(&child);
    find_suspects(child, message, suspects);
  }
}

// The readers also serve HTTP requests, whose errors have the prefixes of Go's libraries.
std::string_view without_go_prefixes(std::string_view message) {
  for (const std::string_view prefix : {"Request decode failed: ", "json: ", "time: "}) {
    if (message.starts_with(prefix)) message.remove_prefix(prefix.size());
  }
  return message;
}

}  // namespace

Syntax syntax_of_file(std::string_view path) { return path.ends_with(".json") ? Syntax::Json : Syntax::Hcl; }

Result<Document> Document::parse(std::string source, std::string_view text, Syntax syntax) {
  // The content overrides `syntax`: only HCL allows an empty text, and an HCL file may contain JSON.
  const std::string_view content = wire::hcl::skip_hcl_comments(text);
  if (content.empty()) syntax = Syntax::Hcl;
  if (content.starts_with('{')) syntax = Syntax::Json;
  if (const Result<> valid = syntax == Syntax::Json ? wire::JsonDocument(text).check() : Result<>(); !valid) {
    return fail(Code::Invalid, fmt::format("{}: {}", source, valid.error().message));
  }
  Parsed<Value> root = wire::hcl::parse_values(text, syntax);
  if (!root) return fail(Code::Invalid, fmt::format("{}, {}", source, root.error()));
  Document document;
  document.source_ = std::move(source);
  document.root_ = std::move(*root);
  if (document.root_.kind != Value::Kind::Object && !document.root_.is_null()) {
    return fail(Code::Invalid, document.place(document.root_) + ": expected a JSON object");
  }
  normalize_blocks(document.root_, syntax);
  return document;
}

Result<Document> Document::of_flag(std::string flag, std::string_view json) {
  Document document = TRY(parse(std::move(flag), json, Syntax::Json));
  document.has_lines_ = false;
  return document;
}

std::string Document::place(const Value& value) const {
  return has_lines_ ? fmt::format("{}, line {}", source_, value.line) : source_;
}

// The name that an error quotes can occur several times in `value`. So the reader runs again without each suspect in
// turn. The culprit is the first suspect whose omission removes or changes the error.
Result<> Document::read(const Value& value, const std::function<Result<>(std::string_view json)>& reader) const {
  const Result<> result = reader(json_of(value));
  if (result) return {};
  const std::string& message = result.error().message;
  std::vector<const Value*> suspects;
  find_suspects(value, std::string_view(message).substr(0, 1024), suspects);
  const auto culprit = std::ranges::find_if(suspects, [&](const Value* suspect) {
    const Result<> without = reader(json_of(value, suspect));
    return without || without.error().message != message;
  });
  const Value& best_guess = suspects.empty() ? value : *suspects[0];
  const Value& at = culprit != suspects.end() ? **culprit : best_guess;
  return fail(Code::Invalid, fmt::format("{}: {:.1024}", place(at), without_go_prefixes(message)));
}

std::string json_of(const Value& value, const Value* omitted) {
  std::string out;
  append_json(out, value, omitted);
  return out;
}

}  // namespace witan::config
