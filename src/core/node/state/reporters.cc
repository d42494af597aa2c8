#include "core/node/state/reporters.h"

#include <map>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "core/auth/rights.h"
#include "foundation/env/process_metric.h"
#include "foundation/wire/report_keys.h"

namespace witan::node {
namespace {

// Bounds the time of a scrape. That is room for about 2,000 copies.
constexpr int64_t kMostReportKeys = 10'000;

struct ReportFolder {
  bool is_expected = false;
  bool is_promoted = false;
  bool has_report = false;
  bool works = false;  // one working process suffices, because the others stand by
};

// A restored cluster has the keys of its predecessor, whose processes it does not expect.
env::TroubledProcesses count_in(const store::Store& store, store::KeyRangeView keys, const std::string& cluster) {
  const auto found = store.range({.range = keys, .limit = kMostReportKeys});
  if (!found) return {};
  std::map<std::string_view, ReportFolder> folders;
  for (const store::KeyVersion& item : found->items) {
    const std::string_view key = item.key.view();
    const size_t mark = key.find(wire::kFolderEnd);
    if (mark == std::string_view::npos) continue;
    ReportFolder& folder = folders[key.substr(0, mark)];
    const std::string_view name = key.substr(mark + wire::kFolderEnd.size());
    const std::string_view value = item.version->value.view();
    if (name == wire::kExpectedKey) folder.is_expected = value.starts_with(cluster);
    if (name == wire::kPromotedKey) folder.is_promoted = true;
    if (!name.starts_with(wire::kReportKeys)) continue;
    folder.has_report = true;
    folder.works = folder.works || value == wire::kReportOfWork;
  }
  env::TroubledProcesses count;
  for (const auto& [name, folder] : folders) {
    if (folder.is_promoted || folder.works) continue;
    if (folder.has_report) ++count.warning;
    if (!folder.has_report && folder.is_expected) ++count.silent;
  }
  return count;
}

}  // namespace

void measure_reporters(env::MetricPage& page, const store::Store& store, uint64_t cluster_id) {
  const std::string cluster = fmt::format("{:x} ", cluster_id);
  const std::string archivers_end = auth::end_of_prefix(wire::kArchiverFolders);
  const std::string conflicts_end = auth::end_of_prefix(wire::kMirrorConflicts);
  const std::string mirrors_end = auth::end_of_prefix(wire::kMirrorFolders);
  env::add_processes(page, "archiver", count_in(store, {wire::kArchiverFolders, archivers_end}, cluster));
  env::add_processes(page, "mirror", count_in(store, {conflicts_end, mirrors_end}, cluster));

  constexpr env::Metric kConflicts{"witan_copy_conflicts", env::MetricKind::Gauge,
                                   "Values of other clients that mirrors have set aside in this cluster."};
  const auto conflicts = store.range({.range = {wire::kMirrorConflicts, conflicts_end}, .count_only = true});
  page.add(kConflicts, conflicts ? static_cast<double>(conflicts->count) : 0);
}

}  // namespace witan::node
