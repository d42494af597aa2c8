// witan.Access/Check: explains whether a user may read or write a key, for `witan auth check`. Root may ask about
// everybody, and a user about itself. docs/internals/formats/access.md has the messages.
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "api/etcd/auth_calls.h"
#include "api/etcd/handlers.h"
#include "core/store/acl.h"
#include "core/store/feature_level.h"
#include "foundation/base/json.h"
#include "foundation/proto/etcd/access.pb.h"

namespace witan::api::etcd {
namespace {

struct Question {
  std::string user;
  std::string key;
  auth::Verb verb = auth::Verb::Read;

  std::string_view action() const { return verb == auth::Verb::Write ? "write" : "read"; }
};

struct Verdict {
  bool allowed = false;
  std::string explanation;
  bool acls_count = false;  // the ACLs of znodes may still deny the access
};

std::string text_of_grant(const auth::Grant& grant) {
  if (grant.end.empty()) return "the key " + json_string(grant.begin);
  if (grant.end == std::string_view("\0", 1)) return "all keys from " + json_string(grant.begin);
  if (grant.end == auth::end_of_prefix(grant.begin)) return "the prefix " + json_string(grant.begin);
  return fmt::format("the keys from {} to before {}", json_string(grant.begin), json_string(grant.end));
}

Verdict judge_roles(const auth::Tables& tables, const std::vector<std::string>& roles, const Question& question) {
  for (const std::string& name : roles) {
    const auth::Role* const role = tables.role(name);
    if (role == nullptr) continue;
    for (const auth::Grant& grant : role->grants) {
      if (!auth::Rights::compile({&grant, 1}, {}, false).allows(auth::Resource::Key, question.verb, question.key))
        continue;
      return {true, fmt::format("the role {} may {} {}", name, question.action(), text_of_grant(grant)), true};
    }
  }
  if (roles.empty()) return {false, fmt::format("the user {} has no role", question.user)};
  return {false, fmt::format("none of the roles of {} ({}) may {} this key", question.user, fmt::join(roles, ", "),
                             question.action())};
}

Verdict judge_rights(const auth::Judge& judge, std::string_view subject, const Question& question, WallTime now) {
  if (judge.standing_if_enabled(subject, now).rights->is_root()) {
    return {true, fmt::format("{} has the rights of root", question.user)};
  }
  if (!subject.empty()) return judge_roles(judge.tables(), judge.tables().user(question.user)->roles, question);
  const auth::Token* const token = judge.tables().token(auth::kAnonymousToken);
  std::vector<std::string> roles = token == nullptr ? std::vector<std::string>() : token->roles;
  roles.emplace_back(auth::kAnonymousRole);
  return judge_roles(judge.tables(), roles, question);
}

void reply_verdict(Service& service, CallKey call, const Verdict& verdict) {
  witanpb::CheckResponse response;
  const bool enabled = service.access().enabled();
  response.set_allowed(verdict.allowed || !enabled);
  response.set_explanation(enabled ? verdict.explanation
                                   : fmt::format("access control is off; once it is on, the access is {}, because {}",
                                                 verdict.allowed ? "allowed" : "denied", verdict.explanation));
  service.transport().reply(call, response.SerializeAsString());
}

// The store judges an empty transaction that needs the right, so the answer is that for a real request.
void judge_acls(Service& service, CallKey call, const std::string& subject, const Question& question, Verdict verdict) {
  const auth::Need need{auth::Resource::Entry, question.verb, question.key};
  node::Caller caller = node::Caller::of(subject);
  caller.needs = {&need, 1};
  service.client().read(
      caller, store::Txn(), node::Consistency::Local,
      [&service, call, verdict = std::move(verdict)](const node::Answer<node::Done>& answer) mutable {
        if (!answer) return service.fail(call, status_of(answer.error()));
        if (answer->reply.failure) {
          verdict = {false, verdict.explanation + ", but the ACL of the znode or of its parent does not allow it"};
        }
        reply_verdict(service, call, verdict);
      });
}

}  // namespace

void access_check(Service& service, CallKey call, std::string_view message) {
  witanpb::CheckRequest request;
  if (!service.parse(call, message, request)) return;
  const Question question{request.user(), request.key(), request.write() ? auth::Verb::Write : auth::Verb::Read};
  const auto is_own = [name = question.user](const auth::User& caller) { return caller.name == name; };
  read_tables(service, call, is_own, [&service, call, question](const auth::Tables& tables) {
    const bool exists = question.user != auth::kAnonymousRole && tables.user(question.user) != nullptr;
    if (!exists && question.user != auth::kAnonymousRole) return service.fail(call, Error::UserNotFound);
    const std::string subject = exists ? auth::user_subject(question.user, 0) : "";
    Verdict verdict = judge_rights(service.access().judge(), subject, question, service.access().now());
    const bool is_only_for_root =
        store::has_member_settings({.begin = question.key, .single = true}) && question.verb == auth::Verb::Write;
    if (verdict.acls_count && is_only_for_root) verdict = {false, "only root may change the settings of the members"};
    verdict.acls_count ? judge_acls(service, call, subject, question, std::move(verdict))
                       : reply_verdict(service, call, verdict);
  });
}

}  // namespace witan::api::etcd
