#include "services/mesh/idle_settings.h"

#include <algorithm>
#include <initializer_list>
#include <set>
#include <string_view>
#include <vector>

#include <absl/strings/ascii.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/printable.h"
#include "services/mesh/config_entries.h"

namespace witan::mesh {
namespace {

using IdleNames = std::set<std::string>;

// Returns the objects that a field has. A block of HCL may be one object or a list.
std::vector<wire::Json> blocks_in(wire::Json parent, std::string_view name) {
  if (!parent.is_object()) return {};
  const wire::Json field = parent[name];
  std::vector<wire::Json> blocks = field.is_list() ? field.items() : std::vector{field};
  std::erase_if(blocks, [](wire::Json block) { return !block.is_object(); });
  return blocks;
}

std::string text_in(wire::Json parent, std::string_view name) {
  return parent.is_object() && parent[name].is_text() ? parent[name].text() : "";
}

// `used` has the names in lower case without underscores, because the proxy finds a field in any spelling.
void add_idle_fields(wire::Json parent, std::initializer_list<std::string_view> used, IdleNames& idle) {
  constexpr size_t kMostNames = 10;
  for (const wire::Json config : blocks_in(parent, "Config")) {
    for (const auto& [name, value] : config.fields()) {
      std::string plain = absl::AsciiStrToLower(std::string(name));
      std::erase(plain, '_');
      const bool asks_for_tcp = plain == "protocol" && value.is_text() && value.text() == "tcp";
      if (asks_for_tcp || value.is_blank() || std::ranges::count(used, plain) > 0) continue;
      if (idle.size() < kMostNames) idle.insert(printable(name.substr(0, 64)));
    }
  }
}

void add_idle_fields_of_proxy(wire::Json service, IdleNames& idle) {
  for (const wire::Json proxy : blocks_in(service, "Proxy")) {
    add_idle_fields(proxy, {"bindaddress", "bindport", "localconnecttimeoutms", "maxinboundconnections"}, idle);
    for (const wire::Json upstream : blocks_in(proxy, "Upstreams"))
      add_idle_fields(upstream, {"connecttimeoutms"}, idle);
  }
}

std::string warning_of_idle(std::string_view kind, const std::string& name, const IdleNames& idle) {
  if (idle.empty()) return "";
  return fmt::format("the {} {} has settings without effect, because the mesh carries only TCP and has no Envoy: {}",
                     kind, printable(name.substr(0, 64)), fmt::join(idle, ", "));
}

}  // namespace

std::string idle_in_service(wire::Json service) {
  IdleNames idle;
  add_idle_fields_of_proxy(service, idle);
  for (const wire::Json connect : blocks_in(service, "Connect")) {
    for (const wire::Json sidecar : blocks_in(connect, "SidecarService")) add_idle_fields_of_proxy(sidecar, idle);
  }
  const std::string name = text_in(service, "Name");
  return warning_of_idle("service", name.empty() ? text_in(service, "Service") : name, idle);
}

std::string idle_in_config_entry(wire::Json entry) {
  IdleNames idle;
  const std::string kind = text_in(entry, "Kind");
  if (kind == kProxyDefaults) add_idle_fields(entry, {"localconnecttimeoutms", "maxinboundconnections"}, idle);
  const std::string protocol = text_in(entry, "Protocol");
  if (kind == kServiceDefaults && !protocol.empty() && protocol != "tcp") idle.insert("Protocol");
  return warning_of_idle(kind, text_in(entry, "Name"), idle);
}

}  // namespace witan::mesh
