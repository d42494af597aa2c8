#include "api/zookeeper/reconfig.h"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "core/store/acl.h"
#include "core/store/path.h"
#include "foundation/base/result.h"

namespace witan::api::zookeeper {
namespace {

using node::JoiningMember;

// ---- parser

constexpr size_t kMostMembers = 254;  // of a cluster (core M1a)

std::string_view trim(std::string_view text) {
  constexpr std::string_view kBlank = " \t\r";
  text.remove_prefix(std::min(text.find_first_not_of(kBlank), text.size()));
  return text.substr(0, text.find_last_not_of(kBlank) + 1);
}

// Splits at any of `separators`; trims the pieces and omits empty ones.
std::vector<std::string_view> split(std::string_view text, std::string_view separators) {
  std::vector<std::string_view> out;
  while (!text.empty()) {
    const std::string_view piece = text.substr(0, text.find_first_of(separators));
    text.remove_prefix(std::min(piece.size() + 1, text.size()));
    if (!trim(piece).empty()) out.push_back(trim(piece));
  }
  return out;
}

template <class Number>
bool read_number(std::string_view text, Number& out) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), out);
  return !text.empty() && error == std::errc() && end == text.data() + text.size();
}

bool read_port(std::string_view text, uint16_t& port) { return read_number(text, port) && port != 0; }

bool is_port(std::string_view text) {
  uint16_t port = 0;
  return read_port(text, port);
}

bool is_host(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) { return c > ' ' && c < '\x7f'; });
}

bool is_word(std::string_view text, std::string_view word) {
  return std::ranges::equal(text, word, {},
                            [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c; });
}

// Does not split at the colons inside "[::1]".
std::vector<std::string_view> split_at_colons(std::string_view text) {
  std::vector<std::string_view> out;
  const size_t bracket = text.starts_with('[') ? text.find(']') : std::string_view::npos;
  size_t colon = text.find(':', bracket == std::string_view::npos ? 0 : bracket);
  while (colon != std::string_view::npos) {
    out.push_back(text.substr(0, colon));
    text.remove_prefix(colon + 1);
    colon = text.find(':');
  }
  out.push_back(text);
  return out;
}

// Parses "host:port:port", or several of these separated by '|'. ":participant" or ":observer" may follow the last one.
// The second port is the election port. Only the port of the smallest address is stored, because the member's record
// sorts the addresses and the config znode shows the first.
bool read_servers(std::string_view text, JoiningMember& out) {
  const std::vector<std::string_view> servers = split(text, "|");
  for (const std::string_view& server : servers) {
    const std::vector<std::string_view> parts = split_at_colons(server);
    const bool says_role = parts.size() == 4 && &server == &servers.back();
    uint16_t port = 0;
    uint16_t election = 0;
    if ((parts.size() != 3 && !says_role) || !is_host(parts[0]) || !read_port(parts[1], port) ||
        !read_number(parts[2], election)) {
      return false;
    }
    if (says_role) {
      out.learner = is_word(parts[3], "observer");
      if (!out.learner && !is_word(parts[3], "participant")) return false;
    }
    std::string url = fmt::format("{}:{}", parts[0], parts[1]);
    if (std::ranges::all_of(out.peer_urls, [&](const std::string& other) { return url < other; })) {
      out.election_port = election == port ? uint16_t{0} : election;
    }
    out.peer_urls.push_back(std::move(url));
  }
  return !servers.empty();
}

// Parses "host:port", or a port alone, which stands for all addresses of the host.
bool read_client(std::string_view text, JoiningMember& out) {
  const std::vector<std::string_view> parts = split_at_colons(text);
  if (parts.size() > 2 || !is_host(parts[0]) || !is_port(parts.back())) return false;
  out.zookeeper = parts.size() == 2 ? std::string(text) : fmt::format("0.0.0.0:{}", text);
  return true;
}

std::expected<JoiningMember, ErrorCode> read_joiner(std::string_view key, std::string_view value) {
  JoiningMember out;
  constexpr std::string_view kServer = "server.";
  if (!key.starts_with(kServer)) return std::unexpected(ErrorCode::BadArguments);
  // ZooKeeper does not catch the NumberFormatException, so the client receives MARSHALLINGERROR.
  if (!read_number(key.substr(kServer.size()), out.number)) return std::unexpected(ErrorCode::MarshallingError);
  const size_t semicolon = value.find(';');
  if (semicolon == std::string_view::npos || !read_servers(value.substr(0, semicolon), out) ||
      !read_client(value.substr(semicolon + 1), out)) {
    return std::unexpected(ErrorCode::BadArguments);
  }
  return out;
}

std::expected<std::vector<JoiningMember>, ErrorCode> read_joiners(std::string_view text) {
  std::vector<JoiningMember> out;
  for (const std::string_view line : split(text, ",\n")) {
    const size_t equals = line.find('=');
    if (equals == std::string_view::npos || out.size() == kMostMembers) return std::unexpected(ErrorCode::BadArguments);
    const std::string_view key = trim(line.substr(0, equals));
    if (key == "version") continue;  // clients send back the text that they read from the config znode
    auto joiner = TRY(read_joiner(key, trim(line.substr(equals + 1))));
    out.push_back(std::move(joiner));
  }
  return out;
}

std::expected<std::vector<uint32_t>, ErrorCode> read_leavers(std::string_view text) {
  std::vector<uint32_t> out;
  for (const std::string_view piece : split(text, ",")) {
    int64_t number = 0;
    if (!read_number(piece, number)) return std::unexpected(ErrorCode::MarshallingError);
    // Numbers that no member can have are ignored, not rejected.
    if (number > 0 && number <= int64_t{kMostMembers}) out.push_back(static_cast<uint32_t>(number));
  }
  std::ranges::sort(out);
  out.erase(std::unique(out.begin(), out.end()), out.end());
  return out;
}

// ---- process

// A reconfig request in progress.
struct ReconfigTask {
  node::Client& client;
  const Logger& log;
  ReconfigCaller caller;
  Function<void(ReconfigResult)> done;
  int64_t config_id = -1;
  std::expected<node::ReplaceMembers, ErrorCode> change;
  store::ZnodeReadsResult::Item config;

  bool is_abandoned() const { return caller.connection.expired(); }
  void fail(std::optional<ErrorCode> error) { done(std::unexpected(error)); }
};
using ReconfigTaskPtr = std::unique_ptr<ReconfigTask>;

void change_members(ReconfigTaskPtr task) {
  ReconfigTask& t = *task;
  const std::string subject(t.caller.identities.subject());
  if (!t.caller.identities.is_root() &&
      !store::allows(t.config.acl, t.caller.identities.principals(), store::perm::kWrite)) {
    return t.fail(ErrorCode::NoAuth);
  }
  t.log.info("{} requested a membership change: {} join, {} leave{}", t.caller.remote, t.change->joining.size(),
             t.change->leaving.size(), t.change->whole ? ", all others leave" : "");
  t.client.change_members(node::Caller::of(subject, t.caller.requester), std::move(*t.change),
                          [task = std::move(task)](std::expected<node::MembersChanged, node::MemberFailure> result) {
                            if (!result) return task->fail(error_of(result.error()));
                            task->done(Reconfigured{.members = std::move(*result), .config = std::move(task->config)});
                          });
}

void read_config_acl(ReconfigTaskPtr task) {
  ReconfigTask& t = *task;
  if (t.config_id != -1 && static_cast<uint64_t>(t.config_id) != t.client.view().members_version) {
    return t.fail(ErrorCode::BadVersion);
  }
  if (!t.change) return t.fail(t.change.error());
  store::ZnodeReads reads;
  reads.reads.push_back({.query = store::ZnodeQuery::Acl, .path = store::kConfigZnode});
  const node::Caller superuser{
      .session = t.caller.session, .generation = t.caller.generation, .principals = {store::kSuperPrincipal}};
  const node::ProposalTicket after = t.caller.last_write;
  t.client.read_as(superuser, reads, after, [task = std::move(task)](node::Answer<node::Done> answer) mutable {
    if (task->is_abandoned()) return;
    auto* result = answer ? std::get_if<store::ZnodeReadsResult>(&answer->reply.result) : nullptr;
    if (result == nullptr) return task->fail(std::nullopt);
    task->config = std::move(result->items.at(0));
    change_members(std::move(task));
  });
}

}  // namespace

std::expected<node::ReplaceMembers, ErrorCode> parse_reconfig(const ReconfigRequest& request) {
  node::ReplaceMembers out;
  out.whole = request.new_members.has_value();
  out.joining =
      TRY(read_joiners(out.whole ? *request.new_members : request.joining_servers.value_or(std::string_view())));
  if (out.whole) {
    if (std::ranges::all_of(out.joining, &JoiningMember::learner)) return std::unexpected(ErrorCode::MarshallingError);
  } else {
    out.leaving = TRY(read_leavers(request.leaving_servers.value_or(std::string_view())));
  }
  if (request.config_id != -1) out.expected_version = static_cast<uint64_t>(request.config_id);
  return out;
}

// Starts with a sync, because the version and the ACL are checked against the state of this member.
void reconfigure(node::Client& client, const Logger& log, ReconfigCaller caller, const ReconfigRequest& request,
                 Function<void(ReconfigResult)> done) {
  auto task = std::make_unique<ReconfigTask>(ReconfigTask{.client = client,
                                                          .log = log,
                                                          .caller = std::move(caller),
                                                          .done = std::move(done),
                                                          .config_id = request.config_id,
                                                          .change = parse_reconfig(request),
                                                          .config = {}});
  client.sync([task = std::move(task)](const node::Answer<store::Revision>& synced) mutable {
    if (task->is_abandoned()) return;
    if (!synced) return task->fail(std::nullopt);
    read_config_acl(std::move(task));
  });
}

}  // namespace witan::api::zookeeper
