#include "services/discovery/rows.h"

#include <utility>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "foundation/wire/json.h"

namespace witan::discovery {
namespace {

std::string finish_with(wire::JsonWriter& out, const Release& release) {
  return out.optional("delete", release.deletes).optional("lock_delay", release.lock_delay).close('}').take();
}

Release read_release(wire::Json in) { return {in["delete"].flag(), in["lock_delay"].duration()}; }

}  // namespace

std::string session_key(std::string_view id) { return below(kSessions, registry::segment(id)); }

std::string heartbeat_key(const registry::Check& check) {
  return below(kHeartbeats, key_of(check).substr(registry::kChecks.size()));
}

registry::Texts Session::checks() const {
  registry::Texts all = node_checks;
  all.insert(all.end(), service_checks.begin(), service_checks.end());
  return all;
}

std::string encode(const Session& session) {
  wire::JsonWriter out;
  out.open('{').optional("name", session.name).field("node", session.node).optional("ttl", session.ttl);
  out.optional("node_checks", session.node_checks).optional("service_checks", session.service_checks);
  out.optional("subject", session.subject).optional("address", session.address).optional("owner", session.owner);
  return finish_with(out, session.release);
}

std::string encode(const Attributes& attributes) {
  wire::JsonWriter out;
  out.open('{').optional("flags", attributes.flags).optional("lock_index", attributes.lock_index);
  return finish_with(out.optional("session", attributes.session), attributes.release);
}

SessionPtr decode_session(registry::Source source, std::string_view value) {
  if (value.size() > registry::kMaxValue) return nullptr;
  const wire::JsonDocument document(value);
  const wire::Json in = document.root();
  Session session{.id = source.key.substr(kSessions.size()),
                  .name = in["name"].text(),
                  .node = in["node"].text(),
                  .ttl = in["ttl"].text(),
                  .release = read_release(in),
                  .node_checks = in["node_checks"].texts(),
                  .service_checks = in["service_checks"].texts(),
                  .source = std::move(source),
                  .subject = in["subject"].text(),
                  .address = in["address"].text(),
                  .owner = in["owner"].text()};
  if (!document.check() || !session.within_limits()) return nullptr;
  if (session.id.empty() || session_key(session.id) != session.source.key) return nullptr;
  return std::make_shared<const Session>(std::move(session));
}

Attributes decode_attributes(std::string_view value) {
  if (value.empty() || value.size() > registry::kMaxValue) return {};
  const wire::JsonDocument document(value);
  const wire::Json in = document.root();
  Attributes attributes{in["flags"].number<uint64_t>(), in["lock_index"].number<uint64_t>(), in["session"].text(),
                        read_release(in)};
  return document.check() ? attributes : Attributes();
}

std::string uuid_text(uint64_t high, uint64_t low) {
  return fmt::format("{:08x}-{:04x}-{:04x}-{:04x}-{:012x}", high >> 32, high >> 16 & 0xffff, high & 0xffff, low >> 48,
                     low & 0xffff'ffff'ffff);
}

bool is_uuid(std::string_view text) {
  for (size_t i = 0; i < text.size(); ++i) {
    const bool is_dash = i == 8 || i == 13 || i == 18 || i == 23;
    if (is_dash ? text[i] != '-' : !absl::ascii_isxdigit(text[i])) return false;
  }
  return text.size() == 36;
}

}  // namespace witan::discovery
