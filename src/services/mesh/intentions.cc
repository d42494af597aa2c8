#include "services/mesh/intentions.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "services/mesh/identity.h"

namespace witan::mesh {

std::string Intention::text() const { return fmt::format("{} => {} ({})", source, destination, action()); }

bool may_read_intentions(const auth::Rights& rights, std::string_view service) {
  return rights.allows_some(auth::Resource::Intention, auth::Verb::Read,
                            service == kAnyService ? auth::Names() : auth::Names::one(service));
}

bool may_read(const auth::Rights& rights, const Intention& intention) {
  return may_read_intentions(rights, intention.destination) || may_read_intentions(rights, intention.source);
}

void sort_by_precedence(std::vector<Intention>& intentions) {
  std::ranges::sort(intentions, {}, [](const Intention& one) {
    return std::tuple<int, std::string_view, std::string_view>(-one.precedence(), one.source, one.destination);
  });
}

const Intention* deciding(std::span<const Intention> intentions, std::string_view source,
                          std::string_view destination) {
  const Intention* best = nullptr;
  for (const Intention& one : intentions) {
    if (!covers(one.source, source) || !covers(one.destination, destination)) continue;
    if (best == nullptr || one.precedence() > best->precedence()) best = &one;
  }
  return best;
}

Result<std::string> parse_intention_name(std::string_view text) {
  for (int scopes = 0; scopes < 2 && text.starts_with("default/"); ++scopes) text.remove_prefix(text.find('/') + 1);
  if (text == kAnyService || text == "*/*") return std::string(kAnyService);
  TRY(check_service_name(text));
  return std::string(text);
}

Result<> read_decision(wire::Json in, std::string_view prefix, Intention& intention) {
  const auto field = [&](std::string_view name) { return in[fmt::format("{}{}", prefix, name)].text(); };
  for (const std::string_view name : {"NS", "Namespace", "Partition"}) {
    if (const std::string scope = field(name); scope.empty() || scope == "default") continue;
    return fail(Code::Invalid, "Namespaces and partitions are a Consul Enterprise feature");
  }
  if (!field("Peer").empty() || !field("SamenessGroup").empty()) {
    return fail(Code::Invalid, "Witan does not support peering; link the datacenters with --federate");
  }
  // The reader of files turns a list of one object into that object.
  if (in["Permissions"].is_object() || !in["Permissions"].items().empty() || !in["JWT"].is_blank()) {
    return fail(Code::Invalid, "Witan does not support Permissions and JWT, because its mesh carries TCP; use Action");
  }
  if (const std::string type = field("Type"); !type.empty() && type != "consul") {
    return fail(Code::Invalid, "the type of a source must be 'consul'");
  }
  const std::string action = in["Action"].text();
  if (action != "allow" && action != "deny") return fail(Code::Invalid, "Action must be set to 'allow' or 'deny'");
  intention.allows = action == "allow";
  intention.description = in["Description"].text();
  if (intention.description.size() > 512) return fail(Code::Invalid, "Description exceeds maximum length 512");
  return {};
}

Result<Intention> read_intention(wire::Json in, Intention defaults) {
  Intention intention = std::move(defaults);
  if (intention.source.empty()) intention.source = in["SourceName"].text();
  if (intention.destination.empty()) intention.destination = in["DestinationName"].text();
  if (intention.source.empty()) return fail(Code::Invalid, "SourceName must be set");
  if (intention.destination.empty()) return fail(Code::Invalid, "DestinationName must be set");
  intention.source = TRY(parse_intention_name(intention.source));
  intention.destination = TRY(parse_intention_name(intention.destination));
  TRY(read_decision(in, "Source", intention));
  TRY(read_decision(in, "Destination", intention));
  intention.meta = in["Meta"].text_map();
  TRY(check_meta(intention.meta));
  return intention;
}

std::string intention_json(const Intention& intention) {
  wire::JsonWriter out;
  out.open('{').field("ID", intention.id).optional("Description", intention.description);
  out.field("SourceNS", "default").field("SourceName", intention.source).field("DestinationNS", "default");
  out.field("DestinationName", intention.destination).field("SourceType", "consul").field("Action", intention.action());
  out.field("Meta", intention.meta).field("Precedence", intention.precedence());
  out.field("CreatedAt", wire::time_text(intention.created_at))
      .field("UpdatedAt", wire::time_text(intention.updated_at));
  // Clients only compare the hash, so any text that changes with the intention serves.
  out.field("Hash", absl::Base64Escape(fmt::format("{}-{}", intention.id, intention.modified)));
  return out.field("CreateIndex", intention.created).field("ModifyIndex", intention.modified).close('}').take();
}

Result<> check_meta(const wire::TextMap& meta) {
  const auto too_long = [](const auto& pair) { return pair.first.size() > 128 || pair.second.size() > 512; };
  if (meta.size() <= 64 && std::ranges::none_of(meta, too_long)) return {};
  return fail(Code::Invalid, "Meta may have 64 keys of 128 bytes, with values of 512 bytes");
}

}  // namespace witan::mesh
