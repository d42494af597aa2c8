#include "api/zookeeper/config_znode.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "foundation/env/name_service.h"
#include "foundation/env/network.h"

namespace witan::api::zookeeper {
namespace {

using node::MemberInfo;

// The "host:port" of a URL.
std::string address_of(const std::string& url) {
  const auto address = env::parse_address(url);
  return address ? address->text() : url;
}

// Clears all addresses for clients or none, because Curator would use only the members that keep an address.
void hide_client_ips(std::vector<MemberInfo>& members) {
  const auto has_ip = [](const MemberInfo& member) {
    const Result<env::Address> address = env::parse_address(member.zookeeper);
    return address && env::is_ip_address(address->host);
  };
  if (std::ranges::none_of(members, has_ip)) return;
  for (MemberInfo& member : members) member.zookeeper.clear();
}

}  // namespace

bool ConfigZnode::is_shown(std::span<const MemberInfo> members) const {
  if (members.size() != 1) return true;
  const auto& urls = members.front().peer_urls;
  const auto address = urls.empty() ? Result<env::Address>(env::Address{}) : env::parse_address(urls.front());
  return shows_one_ && address && address->port != 0;
}

bool ConfigZnode::take(std::span<const MemberInfo> members, uint64_t version, WallTime changed, store::Revision since) {
  if (!text_.is_null() && version < version_) return false;
  std::vector<MemberInfo> listed(members.begin(), members.end());
  if (client_ips_ == ClientIps::Hidden) hide_client_ips(listed);
  Blob text(is_shown(members) ? config_text(listed, version) : std::string());
  const bool is_change = !text_.is_null() && text.view() != text_.view();
  text_ = std::move(text);
  version_ = version;
  changed_ = changed;
  since_ = since;
  return is_change;
}

bool ConfigZnode::changed_since(store::Revision seen) const {
  return text_.size() > 0 && since_ > store::Revision(0) && seen <= since_;
}

// In ZooKeeper's Stat of this znode only the time and zxid of the last change are set, because ZooKeeper writes the
// znode without a transaction.
void ConfigZnode::show(store::ZnodeReadsResult::Item& item) const {
  if (item.reason != store::Reason::None || text_.size() == 0 || item.stat.modified_at.ms > changed_.ms) return;
  item.value = text_;
  item.stat.modified = store::Revision(static_cast<int64_t>(version_));
  item.stat.modified_at = changed_;
  item.stat.version = -1;
  item.stat.data_bytes = static_cast<int64_t>(text_.size());
}

std::string config_text(std::span<const MemberInfo> members, uint64_t version) {
  std::vector<const MemberInfo*> sorted;
  for (const MemberInfo& member : members) {
    if (!member.peer_urls.empty()) sorted.push_back(&member);
  }
  std::ranges::sort(sorted, {}, [](const MemberInfo* member) { return member->number; });
  std::string out;
  for (const MemberInfo* member : sorted) {
    // One address for each member, because ZooKeeper's clients parse several only if they are configured to.
    out += fmt::format("server.{}={}:{}:{}", member->number, address_of(member->peer_urls.front()),
                       member->election_port, member->is_learner ? "observer" : "participant");
    if (!member->zookeeper.empty()) out += ";" + member->zookeeper;
    out += '\n';
  }
  return out + fmt::format("version={:x}", version);
}

}  // namespace witan::api::zookeeper
