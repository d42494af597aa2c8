#include "api/consul/acl/visibility.h"

#include <cstddef>
#include <optional>
#include <string_view>

#include <fmt/format.h>

#include "api/consul/link/guard_facts.h"
#include "api/consul/link/protocol.h"

namespace witan::api::consul {
namespace {

using auth::Resource;

// Each request computes its visibility. So more complex rights are represented by their digest, which is known.
constexpr size_t kMaxComparedIntervals = 256;
constexpr size_t kMaxVisibilityBytes = 1024;
// The visibility of a caller whose rights filter nothing out of the answer.
constexpr const char* kNothingHidden = "";
// Without access control, the ACLs of znodes hide entries that root would see.
constexpr const char* kOnlyOpenEntries = "open";

struct Viewer {
  const Request& request;
  const Clearance& clearance;  // is limited
  const View& view;

  bool reads_all(Resource resource, std::string_view prefix = {}) const {
    return clearance.rights->allows(resource, auth::Verb::Read, {prefix, auth::end_of_prefix(prefix)});
  }
  bool is_complex() const { return clearance.rights->intervals() > kMaxComparedIntervals; }

  // Lists the intervals of the readable names that begin with `prefix`.
  std::string readable(Resource resource, std::string_view prefix = {}) const {
    if (is_complex()) return clearance.digest();
    std::string text = "[";
    std::optional<auth::Names> names = clearance.rights->next_allowed(resource, auth::Verb::Read, prefix);
    while (names && names->begin.starts_with(prefix)) {
      const std::string_view end = names->end.starts_with(prefix) ? names->end : std::string_view();
      text += fmt::format("{}:{}{}:{}", names->begin.size(), names->begin, end.size(), end);
      if (end.empty()) break;
      names = clearance.rights->next_allowed(resource, auth::Verb::Read, end);
    }
    return text + ']';
  }
};

template <Resource... kResources>
std::string visible_names(const Viewer& viewer) {
  if ((viewer.reads_all(kResources) && ...)) return kNothingHidden;
  return (viewer.readable(kResources) + ...);
}

std::string visible_catalog(const Viewer& viewer) { return visible_names<Resource::Service, Resource::Node>(viewer); }

std::string visible_instances(const Viewer& viewer, std::string_view service) {
  const bool reads_everything = viewer.reads_all(Resource::Service) && viewer.reads_all(Resource::Node);
  if (reads_everything || service.empty() || viewer.is_complex()) return visible_catalog(viewer);
  const std::string sight = sight_of(*viewer.clearance.rights, service);
  return sight == kSeesAll ? kNothingHidden : sight;
}

std::string visible_service(const Viewer& viewer) { return visible_instances(viewer, viewer.request.argument); }

std::string visible_part(const Viewer& viewer) {
  const wire::Target& target = viewer.request.target;
  if (target.has("node") || target.has("address") || target.has("connect")) return visible_catalog(viewer);
  return visible_instances(viewer, target.get("service"));
}

// Follows EntryFilter::shows(). A single entry is not filtered, because its right was checked before the request ran.
std::string visible_entries(const Viewer& viewer) {
  const Request& request = viewer.request;
  if (!request.target.has("recurse") && !request.target.has("keys")) return kNothingHidden;
  if (viewer.clearance.manages_acls()) return viewer.clearance.digest();
  const std::string prefix = viewer.view.kv_root() + request.argument;
  std::string text;
  if (!viewer.reads_all(Resource::Entry, request.argument) && !viewer.reads_all(Resource::Key, prefix)) {
    text = viewer.readable(Resource::Entry, request.argument) + viewer.readable(Resource::Key, prefix);
  }
  // The ACLs of znodes name users.
  if (viewer.view.acls().below(prefix).size() > 0) text.append("@").append(auth::user_of(viewer.clearance.subject));
  return text;
}

struct VisibilityRow {
  std::string_view path;  // a prefix
  std::string (*visibility)(const Viewer&);
};

// A row must cover every right that its endpoint consults. Without a row, only callers with equal rights share an
// answer, so a forgotten row reveals nothing. A proxy has another name than its service, so all services count for the
// lists of the mesh.
constexpr VisibilityRow kVisibilityRows[] = {
    {"/v1/health/service/", visible_service},
    {"/v1/kv/", visible_entries},
    {kExtractPath, visible_part},
    {"/v1/health/checks/", visible_service},
    {"/v1/health/connect/", visible_catalog},
    {"/v1/health/node/", visible_catalog},
    {"/v1/health/state/", visible_catalog},
    {"/v1/catalog/service/", visible_service},
    {"/v1/catalog/connect/", visible_catalog},
    {"/v1/catalog/services", visible_catalog},
    {"/v1/catalog/nodes", visible_names<Resource::Node>},
    {"/v1/catalog/node/", visible_catalog},
    {"/v1/catalog/node-services/", visible_catalog},
    {"/v1/session/list", visible_names<Resource::Session>},
    {"/v1/session/node/", visible_names<Resource::Session>},
};

}  // namespace

std::string visibility_of(const Request& request, const Clearance& clearance, const View& view) {
  if (!clearance.enforced() && request.target.path.starts_with("/v1/kv/")) return kOnlyOpenEntries;
  if (!clearance.enforced()) return clearance.digest();
  for (const VisibilityRow& row : kVisibilityRows) {
    if (!request.target.path.starts_with(row.path)) continue;
    if (!clearance.limited()) return kNothingHidden;
    std::string text = row.visibility({request, clearance, view});
    if (text.size() <= kMaxVisibilityBytes) return text;
  }
  return clearance.digest();
}

}  // namespace witan::api::consul
