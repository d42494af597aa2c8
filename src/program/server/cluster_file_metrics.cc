#include "program/server/cluster_file_metrics.h"

#include <span>
#include <string>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/digest.h"
#include "program/server/certificate_watcher.h"
#include "program/server/founding/arrive.h"

namespace witan::server {
namespace {

constexpr env::Metric kClusterFileInfo{
    "witan_cluster_file_info", env::MetricKind::Gauge,
    "1. The labels identify the oldest, the newest and the signing CA of the member's cluster file."};

constexpr env::Metric kMayFound{
    "witan_member_may_found", env::MetricKind::Gauge,
    "1 if --may-found true lets the member bootstrap an empty cluster after the loss of all disks."};

constexpr env::Metric kMayRestore{
    "witan_member_may_restore", env::MetricKind::Gauge,
    "1 if the member would restore the backup of --restore-from again after the loss of its disk."};

// The metrics need no user, so the id is derived only from the public certificate.
std::string id_of_authority(const os::CertifiedKey& authority) {
  const auto digest = sha1(authority.certificate);
  return fmt::format("{:02x}", fmt::join(std::span(digest).first(8), ""));
}

}  // namespace

env::MetricPage cluster_file_metrics(const config::Config& config) {
  env::MetricPage page;
  if (!config.cluster.file) return page;
  const config::ClusterFile& file = *config.cluster.file;
  page.add(kClusterFileInfo, 1,
           fmt::format(R"(newest="{}",oldest="{}",signer="{}")", id_of_authority(file.authorities.back()),
                       id_of_authority(file.authorities.front()), id_of_authority(file.signer())));
  const bool is_founder = founding::is_founder(config);
  page.add(kMayFound, is_founder && config.cluster.may_found == true ? 1 : 0);
  page.add(kMayRestore, is_founder && !config.cluster.restore_from.empty() ? 1 : 0);
  // CertificateWatcher reports the trusted CA that lasts longest. After the step `add`, that CA does not sign yet.
  const Result<os::Validity> valid = os::validity_of_authority(file.signer());
  if (valid && config.tls.clients.files.issue) {
    page.add(kCertificateExpiry, static_cast<double>(valid->end.ms) / 1000, R"(kind="authority",use="cluster-file")");
  }
  return page;
}

}  // namespace witan::server
