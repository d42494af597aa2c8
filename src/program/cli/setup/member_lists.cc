#include "program/cli/setup/member_lists.h"

#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "client/library/client_config.h"
#include "foundation/env/name_service.h"
#include "foundation/env/shared_name.h"
#include "foundation/os/name_service.h"
#include "foundation/proto/etcd/rpc.pb.h"
#include "program/cli/actions.h"
#include "program/cli/cluster/calls.h"
#include "program/cli/query_cluster.h"
#include "program/cli/status.h"
#include "program/cli/terminal.h"

namespace witan::cli {
namespace {

constexpr Duration kCertificateTimeout = seconds(2);

struct ListedVoter {
  std::string name;
  env::Address address;  // of etcd's API
};

// A member's own address is the first of its URLs, and the cluster's names follow. Settings from etcd often have a
// loopback address before the own one.
Result<env::Address> own_address_of(const etcdserverpb::Member& member) {
  for (const std::string& url : member.clienturls()) {
    const Result<env::Address> address = parse_client_url(url);
    if (address && !address->is_loopback()) return address;
  }
  return parse_client_url(member.clienturls(0));
}

// Learners are left out, because they refuse most requests of etcd's clients, or are only spares.
Result<std::vector<ListedVoter>> read_voters(const Connection& connection) {
  const Result<std::string> bytes =
      call_member(connect(connection), "/etcdserverpb.Cluster/MemberList", "", client::Api::Effect::Reads);
  if (!bytes) {
    return fail(bytes.error().code, fmt::format("cannot ask {} for the members: {}; see `witan status`",
                                                connection.endpoints, bytes.error().message));
  }
  const auto list = TRY(parse_response<etcdserverpb::MemberListResponse>(*bytes));
  std::vector<ListedVoter> voters;
  for (const etcdserverpb::Member& member : list.members()) {
    if (member.islearner() || member.clienturls().empty()) continue;
    voters.push_back({member.name(), TRY(own_address_of(member))});
  }
  if (voters.empty()) return fail(Code::Invalid, "no member has published an address: set --etcd-advertise there");
  std::ranges::sort(voters, {}, &ListedVoter::name);
  return voters;
}

// Returns the longest of `names` that leads from this machine to `address` and to no other voter, or else the address.
// The longest name is the most likely to resolve on other machines, too.
std::string own_host_of(const env::Address& address, std::vector<std::string> names,
                        const std::vector<ListedVoter>& voters) {
  std::ranges::sort(names, {}, [](const std::string& name) { return std::pair(-std::ssize(name), name); });
  for (const std::string& name : names) {
    if (!env::may_name_several({name}) || name.find_first_of("*@ ") != std::string::npos) continue;
    const std::vector<std::string> found = os::addresses_of_host(name);
    const auto is_found = [&](const ListedVoter& voter) { return std::ranges::count(found, voter.address.host) > 0; };
    if (std::ranges::count(found, address.host) > 0 && std::ranges::count_if(voters, is_found) == 1) return name;
  }
  return address.host;
}

// Returns the voters' addresses, with their own names in place of IP addresses. With TLS, only a member's certificate
// can show which names a client accepts.
Result<std::vector<env::Address>> named_addresses(const std::vector<ListedVoter>& voters,
                                                  const library::ClientConfig& config) {
  std::vector<env::Address> addresses;
  addresses.reserve(voters.size());
  for (const ListedVoter& voter : voters) addresses.push_back(voter.address);
  SystemSender sender(TRY(os::TlsClient::load_for_grpc(config.certificates)));
  const ServerRequest request{.path = "/version", .message = {}, .http = true};
  const std::vector<ServerReply> replies =
      config.certificates ? sender.send(addresses, {request}, kCertificateTimeout) : std::vector<ServerReply>();
  for (size_t i = 0; i < voters.size(); ++i) {
    if (!env::is_ip_address(addresses[i].host)) continue;
    if (config.certificates && replies[i].remote.empty()) {
      print_error(fmt::format("witan: {} is listed by its address, because its certificate could not be read: {}",
                              voters[i].name, replies[i].error));
    }
    std::vector<std::string> names = config.certificates ? replies[i].certified_names : std::vector{voters[i].name};
    // The name of all members is no name of the only member, because further members may follow.
    if (voters.size() == 1) std::erase(names, config.endpoints.front().host);
    addresses[i].host = own_host_of(addresses[i], std::move(names), voters);
  }
  return addresses;
}

// The context's names follow IP addresses, so that a client also finds members that have moved. Own names need no such
// help, which has a price: Go's client uses all entries in turn, so a faulty member may get twice its share of calls.
std::string endpoints_for(std::vector<env::Address> members, const library::ClientConfig& config) {
  const bool has_ip = std::ranges::any_of(members, [](const auto& member) { return env::is_ip_address(member.host); });
  for (const env::Address& endpoint : config.endpoints) {
    if (has_ip && env::may_name_several(endpoint) && std::ranges::count(members, endpoint) == 0)
      members.push_back(endpoint);
  }
  std::vector<std::string> urls;
  urls.reserve(members.size());
  for (const env::Address& member : members)
    urls.push_back((config.certificates ? "https://" : "http://") + member.text());
  return absl::StrJoin(urls, ",");
}

// Members do not publish their ports for ZooKeeper, so all get the port of the context. The field stays as it is if the
// ports must differ. The name of all members is no entry, because Java's client would try a silent machine twice, and
// lose its session meanwhile.
std::string zookeeper_servers_for(const std::vector<env::Address>& members, const std::string& field) {
  std::set<uint16_t> ports;
  for (const absl::string_view item : absl::StrSplit(field, absl::ByAnyChar(", \t"), absl::SkipEmpty())) {
    ports.insert(env::parse_address(std::string(item)).value_or(env::Address()).port);
  }
  if (ports.size() != 1 || ports.contains(0)) return field;
  std::vector<std::string> servers;
  for (const env::Address& member : members) {
    const std::string server = env::Address{member.host, *ports.begin()}.text();
    if (std::ranges::count(servers, server) > 0) return field;
    servers.push_back(server);
  }
  return absl::StrJoin(servers, ",");
}

}  // namespace

Result<os::Context> with_member_lists(os::Context context) {
  const Connection connection = TRY(connection_of(context));
  const library::ClientConfig config = TRY(library::parse_client_config(connection.endpoints, connection.options));
  const std::vector<ListedVoter> voters = TRY(read_voters(connection));
  const std::vector<env::Address> members = TRY(named_addresses(voters, config));
  context.text.fields["endpoints"] = endpoints_for(members, config);
  context.text.fields["zookeeper"] = zookeeper_servers_for(members, context.text.get("zookeeper"));
  return context;
}

}  // namespace witan::cli
