#include "program/server/cluster_file_metrics.h"

#include <span>
#include <string>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/digest.h"
#include "program/server/certificate_watcher.h"

namespace witan::server {
namespace {

constexpr env::Metric kClusterFileInfo{
    "witan_cluster_file_info", env::MetricKind::Gauge,
    "1. The labels identify the oldest, the newest and the signing CA of the member's cluster file."};

constexpr env::Metric kMayFound{
    "witan_member_may_found", env::MetricKind::Gauge,
    "1 if the member would help to found a new cluster after the loss of its disk. Only with a cluster file."};

bool may_found_again(const config::Config& config) {
  const config::ClusterFile& file = *config.cluster.file;
  const bool is_founder =
      file.founders != 0 && (file.named_founders.empty() || file.named_founders.contains(config.name));
  return is_founder && config.cluster.may_found && !config.spare && !config.join_existing;
}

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
  page.add(kMayFound, may_found_again(config) ? 1 : 0);
  // CertificateWatcher reports the trusted CA that lasts longest. After the step `add`, that CA does not sign yet.
  const Result<os::Validity> valid = os::validity_of_authority(file.signer());
  if (valid && config.tls.clients.files.issue) {
    page.add(kCertificateExpiry, static_cast<double>(valid->end.ms) / 1000, R"(kind="authority",use="cluster-file")");
  }
  return page;
}

}  // namespace witan::server
