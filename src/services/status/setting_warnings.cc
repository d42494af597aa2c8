#include "services/status/setting_warnings.h"

#include <set>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "services/status/links.h"

namespace witan::health {

std::vector<std::string> names_with(const ClusterStatus& cluster, bool MemberStatus::* finding) {
  std::vector<std::string> names;
  for (const MemberStatus* member : answering_members(cluster)) {
    if (member->*finding) names.push_back(name_of(*member));
  }
  return names;
}

std::string seeds_warning(const ClusterStatus& cluster) {
  std::vector<std::string> missing;
  for (const MemberStatus* member : answering_members(cluster)) {
    if (member->votes() && member->missing_at_seeds) missing.push_back(name_of(*member));
  }
  if (std::ssize(missing) < cluster.quorum()) return {};
  return fmt::format(
      "the seeds do not lead to {}, so clients that use the seeds cannot fail over there: correct DNS, or the seeds "
      "and the contexts",
      fmt::join(missing, ", "));
}

void add_setting_warnings(const ClusterStatus& cluster, std::vector<std::string>& out) {
  if (const auto names = names_with(cluster, &MemberStatus::dns_token_unusable); !names.empty()) {
    out.push_back(
        fmt::format("DNS finds no services at {}, because --dns-token is unknown or lacks permissions: use the token "
                    "of `witan grant dns --dns`",
                    fmt::join(names, ", ")));
  }
  if (const auto names = names_with(cluster, &MemberStatus::may_restore); !names.empty()) {
    out.push_back(
        fmt::format("{} would restore the old backup again after a loss of the disks, and replace this cluster: remove "
                    "--restore-from and --restore-founders",
                    fmt::join(names, ", ")));
  }
  for (const MemberStatus* member : answering_members(cluster)) {
    const std::optional<int64_t> limit = member->process_memory_limit;
    if (!limit || fits_into(member->quota, *limit)) continue;
    out.push_back(
        fmt::format("the process of {} may use only {} MiB, which its data can outgrow: raise that limit, or set "
                    "--memory-quota to at most {}MiB on all members",
                    name_of(*member), *limit >> 20, *limit >> 21));
  }
  std::set<std::string> datacenters;
  for (const MemberStatus& member : cluster.members)
    datacenters.insert(member.datacenters_with_other_primary.begin(), member.datacenters_with_other_primary.end());
  for (const std::string& name : datacenters) {
    out.push_back(
        fmt::format("the datacenter {} has another primary datacenter, so deleted tokens stay valid there, and mesh "
                    "connections fail: give all members the same --primary-datacenter",
                    name));
  }
  if (std::string warning = seeds_warning(cluster); !warning.empty()) out.push_back(std::move(warning));
}

}  // namespace witan::health
