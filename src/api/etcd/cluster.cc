// Cluster: lists and changes the members. As in etcd, the response headers have no revision.
#include <algorithm>
#include <span>
#include <utility>

#include "api/etcd/handlers.h"
#include "api/etcd/member_urls.h"
#include "foundation/env/name_service.h"
#include "foundation/proto/etcd/rpc.pb.h"

namespace witan::api::etcd {
namespace {

// The membership has peer URLs with http:// only, because the settings for certificates select TLS.
std::string with_scheme(const Service& service, std::string url, std::string_view from, std::string_view to) {
  if (service.options().peers_use_https && url.starts_with(from)) url.replace(0, from.size(), to);
  return url;
}

std::vector<std::string> stored_urls(const Service& service, std::vector<std::string> urls) {
  for (std::string& url : urls) url = with_scheme(service, std::move(url), "https://", "http://");
  return urls;
}

// Clients such as Patroni continue at the listed URLs with their credentials. A port that accepts both forms has
// published http://, so a member without an https:// URL is listed with that scheme at the same port.
void keep_tls(std::vector<node::MemberInfo>& members) {
  const auto is_plain = [](const std::string& url) { return url.starts_with("http://"); };
  for (node::MemberInfo& member : members) {
    if (!std::ranges::all_of(member.client_urls, is_plain)) std::erase_if(member.client_urls, is_plain);
    for (std::string& url : member.client_urls) {
      if (is_plain(url)) url.insert(url.find(':'), "s");
    }
  }
}

void put_member(const Service& service, const node::MemberInfo& info, etcdserverpb::Member& out) {
  out.set_id(info.id.value);
  out.set_name(info.name);
  for (const std::string& url : info.peer_urls) out.add_peerurls(with_scheme(service, url, "http://", "https://"));
  for (const std::string& url : info.client_urls) out.add_clienturls(url);
  out.set_islearner(info.is_learner);
}

template <class Response>
Response response_of(Service& service, CallKey call, std::vector<node::MemberInfo> members, uint64_t term) {
  if (service.transport().has_tls(call)) keep_tls(members);
  Response response;
  fill(*response.mutable_header(), service.header(store::Revision(0), term));
  for (const node::MemberInfo& member : members) put_member(service, member, *response.add_members());
  return response;
}

template <class Response>
void change(Service& service, CallKey call, node::MemberChange what) {
  service.client().change_members(
      service.writer(call), std::move(what),
      [&service, call](const std::expected<node::MembersChanged, node::MemberFailure>& result) {
        if (!result) return service.fail(call, status_of(result.error()));
        service.reply(call, response_of<Response>(service, call, result->members, result->term));
      });
}

// Adds URLs with `names` to each member that has only an IP address, because etcd's auto-sync replaces a client's
// endpoints by the listed URLs. The IP address stays, because `etcdctl endpoint health --cluster` would otherwise miss
// a dead member, and Patroni could not pass a member that hangs.
void add_lasting_urls(std::vector<node::MemberInfo>& members, std::span<const std::string> names) {
  for (node::MemberInfo& member : members) {
    if (member.client_urls.size() != 1) continue;
    const std::string url = member.client_urls.front();
    const std::string scheme = url.starts_with("https://") ? "https://" : "http://";
    if (!url.starts_with(scheme)) continue;
    const Result<env::Address> own = env::parse_address(url.substr(scheme.size()));
    if (!own || !env::is_ip_address(own->host)) continue;
    for (const std::string& name : names) {
      const std::string label = name.substr(0, name.find('.'));
      const bool is_of_other = label != member.name && std::ranges::count(members, label, &node::MemberInfo::name) > 0;
      if (!is_of_other) member.client_urls.push_back(scheme + env::Address{name, own->port}.text());
    }
  }
}

// `names` must outlive the call.
void list_members(Service& service, CallKey call, std::string_view message, std::span<const std::string> names) {
  etcdserverpb::MemberListRequest request;
  if (!service.parse(call, message, request)) return;
  const auto consistency = request.linearizable() ? node::Consistency::Linearizable : node::Consistency::Local;
  service.client().members(consistency, [&service, call, names](node::Answer<std::vector<node::MemberInfo>> answer) {
    if (!answer) return service.fail(call, status_of(answer.error()));
    add_lasting_urls(*answer, names);
    const uint64_t term = service.client().view().term;
    service.reply(call, response_of<etcdserverpb::MemberListResponse>(service, call, std::move(*answer), term));
  });
}

}  // namespace

void cluster_member_add(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::MemberAddRequest request;
  if (!service.parse(call, message, request)) return;
  auto urls = checked_member_urls({request.peerurls().begin(), request.peerurls().end()});
  if (!urls) return service.fail(call, Error::BadMemberUrls);
  service.client().change_members(
      service.writer(call),
      node::AddMember{.peer_urls = stored_urls(service, std::move(*urls)), .learner = request.islearner()},
      [&service, call](const std::expected<node::MembersChanged, node::MemberFailure>& result) {
        if (!result) return service.fail(call, status_of(result.error()));
        auto response = response_of<etcdserverpb::MemberAddResponse>(service, call, result->members, result->term);
        const auto it = std::ranges::find(result->members, result->subject, &node::MemberInfo::id);
        if (it != result->members.end()) put_member(service, *it, *response.mutable_member());
        service.reply(call, response);
      });
}

void cluster_member_remove(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::MemberRemoveRequest request;
  if (!service.parse(call, message, request)) return;
  change<etcdserverpb::MemberRemoveResponse>(service, call, node::RemoveMember{MemberId(request.id())});
}

// etcd accepts any text as a URL here. The node rejects invalid URLs, after it has checked that the member exists.
void cluster_member_update(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::MemberUpdateRequest request;
  if (!service.parse(call, message, request)) return;
  change<etcdserverpb::MemberUpdateResponse>(
      service, call,
      node::UpdateMember{.id = MemberId(request.id()),
                         .peer_urls = stored_urls(service, {request.peerurls().begin(), request.peerurls().end()})});
}

void cluster_member_promote(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::MemberPromoteRequest request;
  if (!service.parse(call, message, request)) return;
  change<etcdserverpb::MemberPromoteResponse>(service, call, node::PromoteMember{MemberId(request.id())});
}

void cluster_member_list(Service& service, CallKey call, std::string_view message) {
  list_members(service, call, message, service.options().lasting_names);
}

void cluster_member_inquiry(Service& service, CallKey call, std::string_view message) {
  list_members(service, call, message, {});
}

}  // namespace witan::api::etcd
