#include "program/cli/cluster/contents.h"

#include <algorithm>

#include <fmt/format.h>

namespace witan::cli {
namespace {

int64_t first_readable(const store::Store& store) { return std::max<int64_t>(store.compacted().value, 1); }

std::string counted_noun(size_t count, std::string_view noun) {
  return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

}  // namespace

std::string describe_contents(const store::Store& store) {
  const auth::Tables& tables = *store.access();
  return fmt::format("revision {} with history from {}, {}, {}, {}, {}, access control {}", store.revision(),
                     first_readable(store), counted_noun(store.usage().keys, "key"),
                     counted_noun(store.usage().leases, "lease"), counted_noun(tables.users.size(), "user"),
                     counted_noun(tables.roles.size(), "role"), tables.settings.enabled ? "on" : "off");
}

void write_contents(wire::JsonWriter& out, const store::Store& store) {
  const auth::Tables& tables = *store.access();
  out.field("revision", store.revision().value).field("history_from", first_readable(store));
  out.field("keys", store.usage().keys).field("leases", store.usage().leases);
  out.field("users", tables.users.size()).field("roles", tables.roles.size());
  out.field("access_control", tables.settings.enabled);
}

}  // namespace witan::cli
