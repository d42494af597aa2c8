// `witan member`.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/numbers.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "client/connection/error_kind.h"
#include "foundation/base/printable.h"
#include "foundation/proto/etcd/rpc.pb.h"
#include "foundation/wire/json.h"
#include "foundation/wire/url.h"
#include "program/cli/actions.h"
#include "program/cli/cluster/calls.h"
#include "program/cli/cluster/can_stop.h"
#include "program/cli/key_text.h"
#include "program/cli/terminal.h"

namespace witan::cli {
namespace {

constexpr ExitMeaning kNoSuchMember{"4", "the member does not exist"};

namespace pb = etcdserverpb;
using Members = google::protobuf::RepeatedPtrField<pb::Member>;
using client::ErrorKind;
using CallEffect = client::Api::Effect;

template <class Response>
Result<Response> call_cluster(const Client& client, std::string_view method, const google::protobuf::Message& request) {
  const std::string path = fmt::format("/etcdserverpb.Cluster/Member{}", method);
  const CallEffect effect = method == "List" ? CallEffect::Reads : CallEffect::Changes;
  return parse_response<Response>(TRY(call_member(client, path, request.SerializeAsString(), effect)));
}

// The list of one member comes first, because it needs no quorum and its error tells more.
Result<Members> read_members(const Client& client) {
  pb::MemberListRequest request;
  const auto local = TRY(call_cluster<pb::MemberListResponse>(client, "List", request));
  request.set_linearizable(true);
  const auto confirmed = call_cluster<pb::MemberListResponse>(client, "List", request);
  if (!confirmed) print_error("witan: no leader confirms the list of members, so it may be out of date");
  return confirmed.value_or(local).members();
}

// Ids come before names, because a name may look like an id.
Result<pb::Member> find_member(const Client& client, const std::string& text) {
  const Members members = TRY(read_members(client));
  uint64_t id = 0;
  if (absl::SimpleHexAtoi(text, &id)) {
    if (const auto found = std::ranges::find(members, id, &pb::Member::id); found != members.end()) return *found;
  }
  const auto count = std::ranges::count(members, text, &pb::Member::name);
  if (count == 1) return *std::ranges::find(members, text, &pb::Member::name);
  if (count > 1) return fail(Code::Invalid, fmt::format("several members have the name {}: use the id", text));
  const auto unnamed = std::ranges::find(members, "", &pb::Member::name);
  const std::string hint =
      unnamed == members.end() ? "" : fmt::format("member {:x} gets its name at its first start; ", unnamed->id());
  return fail(Code::NotFound, fmt::format("no member has the name or id {}; {}see `witan member list`", text, hint));
}

template <class Request>
Request with_peer_urls(const Arguments& arguments) {
  Request request;
  for (const std::string& url : std::vector<std::string>(absl::StrSplit(arguments.text("--peer-urls"), ','))) {
    request.add_peerurls(url.contains("://") ? url : "http://" + url);
  }
  return request;
}

bool has_local_url(const pb::Member& member) {
  return std::ranges::any_of(member.peerurls(), [](const std::string& url) {
    const Result<wire::HttpUrl> parsed = wire::parse_http_url(url);
    return parsed && env::Address{parsed->host}.is_loopback();
  });
}

// A cluster that began as a single member often has the default address.
void warn_of_local_urls(const Members& members, const pb::Member& added) {
  for (const pb::Member& member : members) {
    if (has_local_url(added) || !has_local_url(member)) continue;
    print_error(
        fmt::format("witan: other machines cannot reach the peer URL {} of member {:x}: correct it with "
                    "`witan member update`, and in the flags of the new member",
                    member.peerurls(0), member.id()));
  }
}

// ---- Output

// Leaves the object open.
wire::JsonWriter member_json(const pb::Member& member) {
  wire::JsonWriter out;
  out.open('{').field("id", fmt::format("{:x}", member.id())).field("name", member.name());
  out.field("learner", member.islearner()).field("started", !member.name().empty());
  out.field("peer_urls", wire::Texts(member.peerurls().begin(), member.peerurls().end()));
  out.field("client_urls", wire::Texts(member.clienturls().begin(), member.clienturls().end()));
  return out;
}

std::string member_line(const pb::Member& member) {
  return fmt::format("{:x}\t{}\t{}\t{}\t{}\n", member.id(),
                     member.name().empty() ? "(not started)" : printable(member.name()),
                     member.islearner() ? "learner" : "voter", printable(absl::StrJoin(member.peerurls(), ",")),
                     printable(absl::StrJoin(member.clienturls(), ",")));
}

std::string change_report(const pb::Member& member, std::string_view result, bool json) {
  if (json) return member_json(member).close('}').take() + '\n';
  const std::string name = member.name().empty() ? "" : fmt::format(" ({})", printable(member.name()));
  return fmt::format("member {:x}{}: {}\n", member.id(), name, result);
}

std::string without_schemes(const std::string& text) {
  return absl::StrReplaceAll(text, {{"https://", ""}, {"http://", ""}});
}

// ---- Actions

Result<std::string> list_members(const Client& client, const Arguments& /*arguments*/, bool json) {
  std::string text;
  const Members members = TRY(read_members(client));
  for (const pb::Member& member : members) {
    text += json ? change_report(member, "", true) : member_line(member);
  }
  return text;
}

Result<std::string> add_member(const Client& client, const Arguments& arguments, bool json) {
  const std::string name = arguments.text("NAME");
  if (name.find_first_of(",= ") != std::string::npos) {
    return fail(Code::Invalid, "a name has no spaces, commas or equals signs");
  }
  if (std::ranges::count(TRY(read_members(client)), name, &pb::Member::name) > 0) {
    return fail(Code::Exists, fmt::format("a member has the name {}: remove it first, or choose another name", name));
  }
  auto request = with_peer_urls<pb::MemberAddRequest>(arguments);
  request.set_islearner(arguments.has("--learner"));
  const auto response = TRY(call_cluster<pb::MemberAddResponse>(client, "Add", request));
  const pb::Member& added = response.member();
  if (added.peerurls().empty()) return fail(Code::Unknown, "the server sent an invalid response");
  warn_of_local_urls(response.members(), added);
  std::vector<std::string> entries;
  for (const pb::Member& member : response.members()) {
    const std::string& own = member.id() == added.id() ? name : member.name();
    if (!own.empty() && !member.peerurls().empty()) entries.push_back(fmt::format("{}={}", own, member.peerurls(0)));
  }
  const std::string cluster = absl::StrJoin(entries, ",");
  if (json) return member_json(added).field("initial_cluster", cluster).close('}').take() + '\n';
  const std::string common =
      fmt::format("--name {} --initial-cluster-state existing --initial-cluster", shell_word(name));
  return fmt::format(
      "{}start it with an empty data directory, its own addresses, and its --cluster or the flags of one of these "
      "commands:\n"
      "  witan serve {} {} --peer-advertise {}\n  witan etcd {} {} --initial-advertise-peer-urls {}\n{}",
      change_report(added, added.islearner() ? "added as a learner" : "added as a voter", false), common,
      shell_word(without_schemes(cluster)), shell_word(without_schemes(added.peerurls(0))), common, shell_word(cluster),
      shell_word(added.peerurls(0)),
      added.islearner() ? fmt::format("then give it a vote: witan member promote {:x}\n", added.id()) : "");
}

Result<std::string> promote_member(const Client& client, const Arguments& arguments, bool json) {
  pb::Member member = TRY(find_member(client, arguments.text("MEMBER")));
  pb::MemberPromoteRequest request;
  request.set_id(member.id());
  TRY(call_cluster<pb::MemberPromoteResponse>(client, "Promote", request));
  member.set_islearner(false);
  return change_report(member, "promoted to a voter", json);
}

Result<std::string> remove_member(const Client& client, const Arguments& arguments, bool json) {
  const pb::Member member = TRY(find_member(client, arguments.text("MEMBER")));
  pb::MemberRemoveRequest request;
  request.set_id(member.id());
  TRY(call_cluster<pb::MemberRemoveResponse>(client, "Remove", request));
  return change_report(member, "removed", json);
}

Result<std::string> update_member(const Client& client, const Arguments& arguments, bool json) {
  pb::Member member = TRY(find_member(client, arguments.text("MEMBER")));
  auto request = with_peer_urls<pb::MemberUpdateRequest>(arguments);
  request.set_id(member.id());
  TRY(call_cluster<pb::MemberUpdateResponse>(client, "Update", request));
  *member.mutable_peerurls() = request.peerurls();
  return change_report(member, "has the new peer URLs", json);
}

struct MemberAdvice {
  ErrorKind kind;
  std::string_view next_step;
};

constexpr MemberAdvice kMemberAdvice[] = {
    {ErrorKind::BadMemberUrls, "write HOST:PORT; https:// needs members with certificates"},
    {ErrorKind::PeerUrlExists, "another member has that address: see `witan member list`"},
    {ErrorKind::LearnerNotReady, "start the learner, and repeat the command when `witan status` shows no lag"},
    {ErrorKind::MemberNotLearner, "the member has a vote already"},
    {ErrorKind::TooManyLearners, "promote or remove the other learner first"},
    {ErrorKind::NotEnoughStarted, "start the members that were added, or add the new one with --learner"},
    {ErrorKind::Unhealthy, "the change could cost the quorum: `witan status` shows which members are down"},
};

template <auto kAction>
int run_member_action(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const Result<std::string> report = kAction(client, arguments, command.json);
  if (report) return print_now(*report);
  const Error& error = report.error();
  const auto* const known = std::ranges::find(kMemberAdvice, client::error_kind(error), &MemberAdvice::kind);
  if (known != std::end(kMemberAdvice)) {
    print_error(fmt::format("witan: {}; {}", error.message, known->next_step));
  } else if (arguments.texts.empty()) {
    fail_reading(command, "list the members", error);
  } else if (error.code == Code::Unknown) {
    print_error(fmt::format("witan: {}; `witan member list` shows whether the change was made", error.message));
  } else {
    fail_with(command, "change the members", error);
  }
  return error.code == Code::NotFound ? kMissing : kError;
}

constexpr std::string_view kMemberHelp = R"(Examples:
  witan member list
      prints a line for each member: id, name, voter or learner, peer URLs, client URLs
  witan member add n4 --peer-urls 10.0.0.4:2380 --learner
      adds a member without a vote, which cannot cost the quorum, and prints the flags for its start
  witan member promote n4
      gives it a vote, after it has received the data
  witan member update n4 --peer-urls 10.0.0.5:2380
      tells the cluster the new address of a member
  witan member can-stop n3
      exits with 0 if the other voters are a quorum that stores writes, and with 3 if they are not
  witan member remove n3
      removes a member, which then ends

The cluster learns the name of a member at its first start. Until then, use the id that `witan member add` prints.
)";

}  // namespace

CommandFamily member_commands() {
  using enum Parameter::Kind;
  const Parameter member{.name = "MEMBER", .kind = Name, .help = "the name or the id", .required = true};
  const Parameter name{.name = "NAME", .kind = Name, .help = "the name of the new member", .required = true};
  const Parameter urls{"--peer-urls", Name, "the address for the other members", "URLS", true};
  const Parameter learner{"--learner", Switch, "add it without a vote"};
  constexpr auto kNone = Subcommand::Program::None;
  return {
      "member",
      "List, add, promote, remove and move members.",
      {{"list", "Print the members.", kMemberHelp, {}, kNone, run_member_action<list_members>},
       {"can-stop",
        "Check that a quorum works without a member.",
        kMemberHelp,
        {member},
        kNone,
        run_can_stop,
        {{"0", "the member can stop"},
         {"3", "the member must keep running"},
         {"4", "only a part of the cluster could be seen, or the member does not exist"}}},
       {"add", "Add a member.", kMemberHelp, {name, urls, learner}, kNone, run_member_action<add_member>},
       {"promote",
        "Give a learner a vote.",
        kMemberHelp,
        {member},
        kNone,
        run_member_action<promote_member>,
        {kNoSuchMember}},
       {"remove", "Remove a member.", kMemberHelp, {member}, kNone, run_member_action<remove_member>, {kNoSuchMember}},
       {"update",
        "Change the peer address.",
        kMemberHelp,
        {member, urls},
        kNone,
        run_member_action<update_member>,
        {kNoSuchMember}}}};
}

}  // namespace witan::cli
