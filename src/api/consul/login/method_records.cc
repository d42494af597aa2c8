// /v1/acl/auth-method and /v1/acl/binding-rule
#include <fmt/format.h>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include "api/consul/acl/records.h"
#include "api/consul/login/bindings.h"
#include "api/consul/login/key_set.h"
#include "foundation/base/json.h"

namespace witan::api::consul {

namespace {

constexpr size_t kMaxMethodName = 128;

Result<std::string> method_json(const auth::LoginRecord& record, bool with_config) {
  AuthMethod method = TRY(parse_auth_method(record.definition));
  if (!with_config) method.config.clear();
  wire::JsonWriter out;
  write_auth_method(out.open('{'), method);
  return finish_record(out, record.created, record.modified);
}

std::string binding_json(const auth::LoginRecord& record) {
  wire::JsonWriter out;
  out.open('{').field("ID", record.id).field("AuthMethod", record.method);
  write_binding_rule(out, read_binding_rule(wire::JsonDocument(record.definition).root()));
  return finish_record(out, record.created, record.modified);
}

auth::LoginRecord next_version_of(const auth::LoginRecord* before, std::string id, const auth::Change& change) {
  return {.id = std::move(id),
          .created = before != nullptr ? before->created : change.next_revision(),
          .modified = change.next_revision()};
}

}  // namespace

Result<Reply> list_methods(const AclCall& call) {
  wire::JsonWriter out;
  out.open('[');
  for (const auth::LoginRecord& record : call.tables.methods) out.raw(TRY(method_json(record, false)));
  return json_reply(out.close(']').take());
}

Result<Reply> get_method(const AclCall& call) {
  const auth::LoginRecord* const record = method_with_name(call.tables, call.request.argument);
  if (record == nullptr) return fail(Code::NotFound, "Requested auth method does not exist: ACL not found");
  return json_reply(TRY(method_json(*record, true)));
}

// As in Consul, both forms of the request create and replace.
Result<Reply> put_method(const AclCall& call, auth::Change& change) {
  AuthMethod method = TRY(parse_auth_method(call.request.body));
  const std::string& named = call.request.argument;
  if (method.name.empty()) method.name = named;
  if (!named.empty() && method.name != named) return fail(Code::Invalid, "Name in URL and payload do not match");
  TRY(check_record_name("Auth Method", method.name, kMaxMethodName));
  TRY(KeySet::of_pem(method.public_keys));
  if (method.locality == "global" && call.options.is_secondary()) {
    return fail(Code::Invalid, "Invalid Auth Method: only the primary datacenter can create global tokens");
  }
  auth::LoginRecord record = next_version_of(call.tables.method(method.name), method.name, change);
  wire::JsonWriter out;
  write_auth_method(out.open('{'), method);
  record.definition = out.close('}').take();
  change.put.methods.push_back(record);
  return json_reply(TRY(method_json(record, true)));
}

Result<Reply> delete_method(const AclCall& call, auth::Change& change) {
  const auth::LoginRecord* const method = method_with_name(call.tables, call.request.argument);
  if (method == nullptr) return fail(Code::NotFound, "Cannot find auth method to delete");
  const std::string& name = method->id;
  change.removed_methods.push_back(name);
  for (const auth::LoginRecord& rule : call.tables.bindings) {
    if (rule.method == name) change.removed_bindings.push_back(rule.id);
  }
  for (const auth::Token& token : call.tables.tokens) {
    const bool is_copy = call.options.is_secondary() && !token.local;  // of a method of the primary datacenter
    if (token.method == name && !is_copy) change.removed_tokens.push_back(token.accessor);
  }
  return flag_reply(true);
}

Result<Reply> list_bindings(const AclCall& call) {
  const std::string_view method = call.request.target.get("authmethod");
  wire::JsonWriter out;
  out.open('[');
  for (const auth::LoginRecord& record : call.tables.bindings) {
    if (method.empty() || record.method == method) out.raw(binding_json(record));
  }
  return json_reply(out.close(']').take());
}

Result<Reply> get_binding(const AclCall& call) {
  const auth::LoginRecord* const record = call.tables.binding(call.request.argument);
  if (record == nullptr) return fail(Code::NotFound, "Requested binding rule does not exist: ACL not found");
  return json_reply(binding_json(*record));
}

Result<Reply> put_binding(const AclCall& call, auth::Change& change) {
  const auth::LoginRecord* const before = call.tables.binding(call.request.argument);
  const std::string id = TRY(id_for_put(call, "binding rule", before != nullptr));
  auth::LoginRecord record = next_version_of(before, id, change);
  const wire::JsonDocument document(call.request.body);
  const BindingRule rule = read_binding_rule(document.root());
  record.method = document.root()["AuthMethod"].text();
  TRY(check_record_id(call, document.root(), "ID"));
  TRY(document.check());

  const auto invalid = [](const std::string& why) { return fail(Code::Invalid, "Invalid Binding Rule: " + why); };
  if (before != nullptr && record.method.empty()) record.method = before->method;
  if (before != nullptr && method_with_name(call.tables, record.method) != call.tables.method(before->method))
    return invalid("its AuthMethod cannot change");
  const auth::LoginRecord* const stored = method_with_name(call.tables, record.method);
  if (stored == nullptr) return invalid(fmt::format("there is no auth method {:.200}", json_string(record.method)));
  record.method = stored->id;
  const AuthMethod method = TRY(parse_auth_method(stored->definition));
  if (const Result<> valid = check_binding_rule(call, rule, method); !valid) return invalid(valid.error().message);

  wire::JsonWriter out;
  write_binding_rule(out.open('{'), rule);
  record.definition = out.close('}').take();
  change.put.bindings.push_back(record);
  return json_reply(binding_json(record));
}

Result<Reply> delete_binding(const AclCall& call, auth::Change& change) {
  if (call.tables.binding(call.request.argument) == nullptr)
    return fail(Code::NotFound, "Cannot find binding rule to delete");
  change.removed_bindings.push_back(call.request.argument);
  return flag_reply(true);
}

}  // namespace witan::api::consul
