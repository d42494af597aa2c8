#include "api/consul/members/changes.h"

#include <algorithm>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <fmt/format.h>

#include "api/consul/members/leader.h"
#include "api/consul/members/member_monitor.h"
#include "api/consul/members/server_ports.h"
#include "api/consul/members/server_report.h"
#include "foundation/base/json.h"

namespace witan::api::consul {
namespace {

constexpr Duration kRemovalNotice = seconds(5);

bool may_change_members(const Context& context) { return context.live.view().options().own_node; }

Function<void(Result<>)> then_empty_reply(Respond respond) {
  return [respond = std::move(respond)](const Result<>& result) mutable {
    result ? respond(empty_reply()) : respond(result.error());
  };
}

size_t members_named(const View& view, const std::string& name) {
  return static_cast<size_t>(std::ranges::count_if(
      view.membership().members, [&](const registry::Member& one) { return absl::EqualsIgnoreCase(one.name, name); }));
}

// ---- Joining

Function<void(Result<>)> then_ask_again(std::string progress, Respond respond) {
  return [progress = std::move(progress), respond = std::move(respond)](const Result<>& result) mutable {
    respond(result ? Error{Code::Unavailable, progress} : result.error());
  };
}

// True if a spare has the place of the former member with this id, which is hexadecimal.
bool was_replaced(const std::vector<Contact>& contacts, std::string_view former) {
  const auto is_former = [former](MemberId id) { return fmt::format("{:x}", id.value) == former; };
  return std::ranges::any_of(
      contacts, [&](const Contact& one) { return std::ranges::any_of(one.member.predecessors, is_former); });
}

// Does one step for each request. The new member always gets a new id, because it has none of the old votes (core M1b).
void admit(const Request& request, Context& context, const std::vector<Contact>& contacts, Respond respond) {
  const std::string name(request.target.get("name"));
  const std::string address = env::parse_address(request.target.get("address")).value().text();
  MemberMonitor& monitor = *context.monitor;
  const std::optional<env::Address>& own = monitor.setup().address;
  for (const Contact& contact : contacts) {
    const node::MemberInfo& old = contact.member;
    const std::string listed = listed_address(old);
    if (listed != address && !absl::EqualsIgnoreCase(old.name, name)) continue;
    if (contact.silence < kFailureSilence) {
      return respond(
          fail(Code::Refused, fmt::format("the member {} at {} has this name or address, and is replaced "
                                          "only after {} of silence",
                                          json_string(old.name), listed, wire::duration_text(kFailureSilence))));
    }
    context.log.warn("replacing the silent member {} at {} by the empty server at {}", old.name, listed, address);
    return monitor.change(node::RemoveMember{old.id}, then_ask_again("the old member is removed", std::move(respond)),
                          request.author);
  }
  const registry::CheckPtr alive = context.live.view().catalog().check(name, registry::kMemberCheck);
  if (alive && alive->origin == registry::kOriginAgent && alive->status != registry::Status::Critical) {
    return respond(fail(Code::Refused, "a live client agent has this name; stop that agent, or choose another name"));
  }
  for (const Contact& contact : contacts) {
    const std::string listed = listed_address(contact.member);
    // A server that has died before its vote blocks no other server.
    if (contact.member.is_learner && !contact.member.is_spare && contact.silence < kFailureSilence) {
      return respond(fail(Code::Refused, fmt::format("the server at {} is joining first", listed)));
    }
    // A single server is listed at a port that is not its peer port.
    if (contacts.size() == 1 && own && listed != own->text()) {
      return monitor.change(node::UpdateMember{contact.member.id, {own->url()}},
                            then_ask_again("the single server prepares for a second member", std::move(respond)),
                            request.author);
    }
  }
  context.log.info("adding the server {} at {} as a learner", name, address);
  const bool as_spare = was_replaced(contacts, request.target.get("former"));
  auto added = [as_spare, respond = std::move(respond)](const Result<>& result) mutable {
    if (!result) return respond(result.error());
    respond(as_spare ? text_reply(200, std::string(kJoinAsSpare)) : empty_reply());
  };
  monitor.change(node::AddMember{.peer_urls = {address}, .learner = true, .by_itself = true}, std::move(added),
                 request.author);
}

// ---- Removing

// Returns the author of the second step of a removal, which must follow the first step even if the client has left.
Author without_requester(Author author) {
  author.requester = {};
  return author;
}

void delete_own_node_and_remove(Context& context, const Author& author, discovery::Plan deletion,
                                Function<void(Result<>)> done) {
  context.committer.run(std::move(deletion),
                        [&context, author, done = std::move(done)](const Result<>& deleted) mutable {
                          if (!deleted) return done(deleted);
                          context.monitor->change(node::RemoveMember{context.member->member_id()}, std::move(done),
                                                  without_requester(author));
                        });
}

// Runs on the leader, because a follower may learn of its own removal only from a refused connection, and then never
// gets the result. Also deletes the node of the member, because no check would show that its services are gone.
void remove_server(Context& context, const Author& author, const node::MemberInfo& member, Respond respond) {
  context.log.info("removing the member {} at {}", member.name, listed_address(member));
  const bool has_node = members_named(context.live.view(), member.name) == 1;
  const bool is_self = member.id == context.member->member_id();
  const auto deletion = [has_node, is_self, author, name = member.name](Draft& draft) -> Result<> {
    draft.author() = is_self ? author : without_requester(author);
    if (has_node) delete_node(draft, name);
    return {};
  };
  auto done = then_empty_reply(std::move(respond));
  // A removed member cannot write.
  if (is_self) return delete_own_node_and_remove(context, author, deletion, std::move(done));
  context.monitor->change(
      node::RemoveMember{member.id},
      [&context, deletion, done = std::move(done)](const Result<>& removed) mutable {
        removed ? context.committer.run(deletion, std::move(done)) : done(removed);
      },
      author);
}

void remove_named_peer(const Request& request, Context& context, const std::vector<Contact>& contacts,
                       Respond respond) {
  const bool by_id = request.target.has("id");
  const std::string_view field = by_id ? "id" : "address";
  const std::string_view wanted = request.target.get(field);
  auto found = std::ranges::find_if(contacts, [&](const Contact& one) {
    return by_id ? has_server_id(context, one.member, wanted) : listed_address(one.member) == wanted;
  });
  const auto has_server_address = [&](const Contact& one) {
    const std::string host = env::parse_address(listed_address(one.member)).value_or(env::Address()).host;
    return env::Address{host, server_port_of(context.live.view(), one.member.name)}.text() == wanted;
  };
  if (found == contacts.end() && !by_id && std::ranges::count_if(contacts, has_server_address) == 1) {
    found = std::ranges::find_if(contacts, has_server_address);
  }
  if (found == contacts.end()) {
    return respond(
        fail(Code::Refused, fmt::format("{} {} was not found in the Raft configuration", field, json_string(wanted))));
  }
  // Checked before the node of the leader is deleted. The leader checks the majority again when it plans the change.
  const auto stays = [&](const Contact& one) { return !one.member.is_learner && one.member.id != found->member.id; };
  const auto live = std::ranges::count_if(contacts, [&](const Contact& one) { return stays(one) && one.healthy(); });
  if (2 * live <= std::ranges::count_if(contacts, stays)) {
    return respond(fail(Code::Refused, "the live voters would be no majority after the change"));
  }
  remove_server(context, request.author, found->member, std::move(respond));
}

// A server that has just died gets the time to become silent, because its operator does not wait.
void remove_when_silent(Context& context, const Author& author, std::string name, Instant deadline, Respond respond) {
  context.monitor->observe([&context, author, name = std::move(name), deadline,
                            respond = std::move(respond)](const std::vector<Contact>& contacts) mutable {
    if (contacts.empty()) return respond(fail(Code::Unavailable, "No cluster leader"));
    for (const Contact& contact : contacts) {
      if (!absl::EqualsIgnoreCase(contact.member.name, name) || contact.silence < kContactLimit) continue;
      return remove_server(context, author, contact.member, std::move(respond));
    }
    const Instant now = context.loop.now();
    if (now >= deadline) return respond(empty_reply());  // as in Consul, a live server stays
    context.loop.call_at(now + milliseconds(250),
                         context.guard.wrap([&context, author, name, deadline, respond = std::move(respond)]() mutable {
                           remove_when_silent(context, author, name, deadline, std::move(respond));
                         }));
  });
}

void force_leave_server(const Request& request, Context& context, const std::vector<Contact>&, Respond respond) {
  remove_when_silent(context, request.author, request.argument, context.loop.now() + kContactLimit + seconds(1),
                     std::move(respond));
}

Result<> delete_failed_agent(Draft& draft, const std::string& name) {
  const std::optional<registry::Check> alive = find_check(draft, name, registry::kMemberCheck);
  if (!alive || alive->origin != registry::kOriginAgent) {
    return fail(Code::Refused, fmt::format("agent: No node found with name '{}'", name));
  }
  if (alive->status == registry::Status::Critical) delete_node(draft, name);
  return {};
}

}  // namespace

Reply members_are_fixed() {
  return text_reply(403, "Endpoint is blocked by agent configuration: change the members with `witan member`");
}

void join_server(const Request& request, Context& context, Respond respond) {
  if (!may_change_members(context)) return respond(members_are_fixed());
  const std::string_view name = request.target.get("name");
  if (name.empty() || std::ranges::any_of(name, absl::ascii_iscntrl) ||
      !env::parse_address(request.target.get("address"))) {
    return respond(fail(Code::Invalid, "a joining server needs a name, and an address as host:port"));
  }
  at_leader("PUT", request, context, admit, std::move(respond));
}

void remove_peer(const Request& request, Context& context, Respond respond) {
  if (!may_change_members(context)) return respond(members_are_fixed());
  const bool by_id = request.target.has("id");
  if (by_id == request.target.has("address")) {
    return respond(fail(Code::Invalid, by_id ? "Must specify only one of ?id or ?address"
                                             : "Must specify either ?id with the server's ID or ?address with IP:port "
                                               "of peer to remove"));
  }
  at_leader("DELETE", request, context, remove_named_peer, std::move(respond));
}

void leave_cluster(const Request& request, Context& context, Respond respond) {
  if (!may_change_members(context) || !context.process.leave) return respond(members_are_fixed());
  const auto has_other_voter = [&] {
    const std::string own_id = server_id(context, context.member->member_id());
    return std::ranges::any_of(context.live.view().membership().members,
                               [&](const registry::Member& one) { return one.voter && one.id != own_id; });
  };
  if (context.member == nullptr || !has_other_voter())
    return context.process.leave(then_empty_reply(std::move(respond)));
  auto removed = [&context, respond = std::move(respond)](Result<Reply> result) mutable {
    const Reply removal = result ? std::move(*result) : error_reply(result.error());
    if (removal.status != 200) {
      return respond(fail(Code::Refused, "this server has not left, and ends only at a signal: " + removal.head));
    }
    // The member ends by itself when it learns of its removal, and marks its directory before (core M7).
    context.loop.call_at(context.loop.now() + kRemovalNotice,
                         context.guard.wrap([&context] { context.process.leave([](const Result<>&) {}); }));
    respond(empty_reply());
  };
  // The right on this agent is sufficient, so the member itself asks for its removal.
  const Request own{.target = {std::string(kPeerPath), {{"id", server_id(context, context.member->member_id())}}},
                    .author = {.requester = request.author.requester}};
  remove_peer(own, context, std::move(removed));
}

void force_leave(const Request& request, Context& context, Respond respond) {
  if (members_named(context.live.view(), request.argument) == 0) {
    return context.committer.run(
        [name = request.argument, author = request.author](Draft& draft) {
          draft.author() = author;
          return delete_failed_agent(draft, name);
        },
        then_empty_reply(std::move(respond)));
  }
  if (!may_change_members(context)) return respond(members_are_fixed());
  at_leader("PUT", request, context, force_leave_server, std::move(respond));
}

}  // namespace witan::api::consul
