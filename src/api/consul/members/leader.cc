#include "api/consul/members/leader.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "api/consul/members/member_monitor.h"

namespace witan::api::consul {
namespace {

constexpr std::string_view kRelayedParameter = "relayed";
constexpr Duration kRelayTimeout = seconds(15);

std::string relayed_target(const wire::Target& target) {
  std::string text = fmt::format("{}?{}", wire::url_encode(target.path, "/"), kRelayedParameter);
  for (const auto& [name, value] : target.parameters) {
    if (name != "pretty") text += fmt::format("&{}={}", wire::url_encode(name), wire::url_encode(value));
  }
  return text;
}

void relay_to_leader(std::string_view method, const Request& request, Context& context, Respond respond) {
  const discovery::Membership& membership = context.live.view().membership();
  const auto leader = std::ranges::find(membership.members, membership.leader, &registry::Member::name);
  const bool possible = context.monitor->setup().peers != nullptr && !request.target.has(kRelayedParameter);
  if (leader == membership.members.end() || !possible) return respond(fail(Code::Unavailable, "No cluster leader"));
  const std::string subject = fmt::format("{}: ={}\r\n", kSubjectHeader, wire::url_encode(request.author.subject));
  context.monitor->call(leader->address, Blob(member_request(method, relayed_target(request.target), subject)),
                        kRelayTimeout, [respond = std::move(respond)](Result<wire::Http1Answer> answer) mutable {
                          if (!answer) {
                            answer.error().message.insert(0, "the registry of the leader has not answered: ");
                            return respond(std::move(answer.error()));
                          }
                          const bool is_json = answer->header("content-type").starts_with("application/json");
                          Reply reply = is_json ? json_reply(answer->body) : text_reply(0, answer->body);
                          reply.status = answer->status;
                          respond(std::move(reply));
                        });
}

}  // namespace

void at_leader(std::string_view method, const Request& request, Context& context, LeaderWork work, Respond respond) {
  context.live.sync(
      [method, request = request, &context, work, respond = std::move(respond)](const Result<>& synced) mutable {
        if (!synced) return respond(synced.error());
        context.monitor->observe([method, request = std::move(request), &context, work,
                                  respond = std::move(respond)](const std::vector<Contact>& contacts) mutable {
          if (request.author.requester.has_given_up(context.member->view().leader_since)) {
            return respond(discovery::error_of(node::abandoned()));
          }
          if (contacts.empty()) return relay_to_leader(method, request, context, std::move(respond));
          work(request, context, contacts, std::move(respond));
        });
      });
}

}  // namespace witan::api::consul
