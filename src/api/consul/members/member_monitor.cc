#include "api/consul/members/member_monitor.h"

#include <algorithm>
#include <functional>
#include <utility>

#include <absl/strings/match.h>

#include "api/consul/members/failure.h"
#include "api/consul/members/server_report.h"

namespace witan::api::consul {
namespace {

constexpr Duration kMemberMonitorTick = seconds(1);
// A change of the members is retried for this long, to outlast an election or another change.
constexpr Duration kChangeRetryLimit = seconds(3);
constexpr Duration kChangeRetry = milliseconds(100);

Error error_of_change(node::MemberFailure failure) {
  using enum node::MemberFailure;
  switch (failure) {
    case NotFound: return {Code::Refused, "the server is no member any more"};
    case IdExists:
    case PeerUrlExists: return {Code::Refused, "another member has this address; remove that member first"};
    case BadUrls: return {Code::Invalid, "the address is not host:port"};
    case NotLearner: return {Code::Refused, "the server is a voter already"};
    case LearnerNotReady: return {Code::Refused, "the server has not caught up yet"};
    case TooManyLearners: return {Code::Refused, "another server is joining"};
    case NumbersUsedUp: return {Code::Refused, "the cluster has 254 members; remove one first"};
    case NotEnoughStarted:
    case Unhealthy: return {Code::Refused, "the live voters would be no majority after the change"};
    case ChangeInProgress:
    case VersionMismatch: return {Code::Refused, "another change of the members is in progress; try again"};
    case Timeout: return {Code::Unknown, "the change of the members is not confirmed yet; look at the list of peers"};
    case Denied: return {Code::Refused, "Permission denied"};
    case NoLeader:
    case Stopping: break;
  }
  return {Code::Unavailable, "No cluster leader"};
}

// True if Consul's API has stored any data. Otherwise no failure check is written, because a cluster that serves only
// etcd or ZooKeeper must not show keys and revisions that its clients have not caused.
bool registry_is_used(const View& view) {
  const std::string_view prefixes[] = {registry::kSettings, registry::kServices,  registry::kChecks,
                                       registry::kNodes,    discovery::kSessions, view.kv_root()};
  return std::ranges::any_of(prefixes,
                             [&](std::string_view prefix) { return !view.keys_in(prefix_range(prefix)).empty(); });
}

registry::Check failure_check(const std::string& name) {
  return {.node = name,
          .id = std::string(kFailureCheck),
          .name = "Server Health Status",
          .service_id = std::string(registry::kMemberService),
          .status = registry::Status::Critical,
          .output = "Server not live or unreachable"};
}

}  // namespace

std::string listed_address(const node::MemberInfo& member) {
  const Result<env::Address> address = env::parse_address(member.peer_urls.empty() ? "" : member.peer_urls.front());
  return address ? address->text() : "";
}

MemberMonitor::MemberMonitor(Context& context, MemberSetup setup)
    : context_(context), member_(*context.member), setup_(std::move(setup)), contacts_(member_.member_id()),
      departures_(context), timer_(context.loop) {
  context_.live.add(*this);
}

// ---- Services for the endpoints

void MemberMonitor::observe(Function<void(const std::vector<Contact>&)> done) {
  member_.settled_members(guard_.wrap([this, done = std::move(done)](auto members) mutable {
    if (members) members_ = std::move(*members);
    member_.clocks(guard_.wrap([this, done = std::move(done)](const node::ClockReport& clocks) mutable {
      contacts_.update(context_.loop.now(), member_.view(), members_, clocks);
      done(contacts_.list());
    }));
  }));
}

void MemberMonitor::change(node::MemberChange change, Function<void(Result<>)> done, const Author& author) {
  change_until(context_.loop.now() + kChangeRetryLimit, author, std::move(change), std::move(done));
}

void MemberMonitor::change_until(Instant deadline, const Author& author, node::MemberChange change,
                                 Function<void(Result<>)> done) {
  auto changed = [this, deadline, author, change, done = std::move(done)](const auto& result) mutable {
    if (result) return done(Result<>());
    const Instant now = context_.loop.now();
    const bool is_transient =
        result.error() == node::MemberFailure::ChangeInProgress || result.error() == node::MemberFailure::NoLeader;
    if (!is_transient || now >= deadline || author.requester.may_have_left())
      return done(error_of_change(result.error()));
    context_.loop.call_at(now + kChangeRetry,
                          guard_.wrap([this, deadline, author, change, done = std::move(done)]() mutable {
                            change_until(deadline, author, std::move(change), std::move(done));
                          }));
  };
  member_.change_members(node::Caller::of(author.subject, author.requester), std::move(change),
                         guard_.wrap(std::move(changed)));
}

void MemberMonitor::call(const env::Address& address, const Blob& request, Duration timeout, MemberClient::Done done) {
  const auto call = calls_.emplace(calls_.end(), context_.loop, *setup_.peers, address);
  call->operation = call->client.call(request, timeout,
                                      [this, call, done = std::move(done)](Result<wire::Http1Answer> answer) mutable {
                                        calls_.erase(call);
                                        done(std::move(answer));
                                      });
}

// ---- The work of each second

// Collects the keys of failure checks as they appear, so that a tick need not scan the catalog.
void MemberMonitor::on_key(std::string_view key) {
  if (!key.ends_with(kFailureCheck)) return;
  const registry::CheckPtr check = context_.live.view().catalog().check_at(key);
  if (!check || check->id != kFailureCheck) return;
  failure_checks_.emplace(key);
  wake();
}

void MemberMonitor::on_membership() {
  departures_.on_membership();
  wake();
}

void MemberMonitor::wake() {
  if (ticking_) return;
  ticking_ = true;
  timer_.start(Duration::zero(), [this] { tick(); });
}

void MemberMonitor::tick() {
  observe([this](const std::vector<Contact>&) {
    const View& view = context_.live.view();
    std::erase_if(failure_checks_, [&](const std::string& key) { return !view.catalog().check_at(key); });
    if (view.ready()) {
      for (const std::string& key : failure_checks_) departures_.on_failure_check(view.catalog().check_at(key)->node);
      departures_.tick();
      update_failure_checks();
      if (setup_.address) maintain_own_record();
      if (setup_.address && setup_.peers != nullptr) invite_silent_members();
    }
    // A single member has no peers to watch, so its timer stops until the next wake().
    const bool must_update_address = setup_.address && !address_is_listed_;
    ticking_ = members_.size() != 1 || !failure_checks_.empty() || departures_.has_work() || must_update_address;
    if (ticking_) timer_.start(kMemberMonitorTick, [this] { tick(); });
  });
}

// A failure check is written after kFailureSilence, and deleted only if the member was heard within kContactLimit.
// Otherwise the check stays as it is, because a new leader counts all silences from zero and must not revive a dead
// member. Each member also deletes its own check, because the next leader may not serve Consul's API.
MemberMonitor::CheckUpdates MemberMonitor::needed_check_updates(const View& view) const {
  const std::vector<Contact> none;
  const std::vector<Contact>& contacts = context_.live.is_leader() ? contacts_.list() : none;
  // Members may have equal names, and then share one check. The result is also true if no member has the name.
  const auto all_named = [&](const std::string& name, auto holds) {
    return std::ranges::all_of(
        contacts, [&](const Contact& one) { return !absl::EqualsIgnoreCase(one.member.name, name) || holds(one); });
  };
  CheckUpdates out;
  for (const Contact& contact : contacts) {
    const std::string& name = contact.member.name;
    const bool silent = all_named(name, [](const Contact& one) { return one.silence >= kFailureSilence; });
    if (silent && !name.empty() && !has_failed(view, name) && registry_is_used(view)) out.failed.push_back(name);
  }
  for (const std::string& key : failure_checks_) {
    const registry::CheckPtr check = view.catalog().check_at(key);
    // The check of a removed server stays until its node is deleted, because the check records that work across
    // restarts.
    if (!check || departures_.is_pending(check->node)) continue;
    const bool back_or_removed = !contacts.empty() && all_named(check->node, std::mem_fn(&Contact::healthy));
    if (back_or_removed || absl::EqualsIgnoreCase(check->node, view.options().name)) out.obsolete.push_back(key);
  }
  return out;
}

// The updates are computed again in each attempt of the transaction, because the view may have changed by then.
void MemberMonitor::update_failure_checks() {
  const CheckUpdates needed = needed_check_updates(context_.live.view());
  if (updating_checks_ || (needed.failed.empty() && needed.obsolete.empty())) return;
  const auto planned = std::make_shared<CheckUpdates>();
  const auto plan = [this, planned](Draft& draft) -> Result<> {
    *planned = needed_check_updates(draft.view());
    for (const std::string& name : planned->failed) TRY(put_check(draft, failure_check(name)));
    for (const std::string& key : planned->obsolete) draft.erase(key);
    return {};
  };
  updating_checks_ = true;
  context_.committer.run(plan, guard_.wrap([this, planned](const Result<>& committed) {
    updating_checks_ = false;
    if (!committed) return;
    for (const std::string& name : planned->failed) {
      context_.log.warn("member {} is silent, so its instance of the service consul is critical", name);
    }
  }));
}

// The learner asks for its promotion, and not the leader, so that a learner that an operator has added stays a learner.
// A spare is a learner that waits to replace a failed voter, and does not ask.
void MemberMonitor::maintain_own_record() {
  const auto self = std::ranges::find(members_, member_.member_id(), &node::MemberInfo::id);
  if (changing_own_record_ || self == members_.end() || self->name.empty()) return;
  const env::Address& wanted = members_.size() == 1 ? setup_.address_if_alone : *setup_.address;
  const std::string listed = listed_address(*self);
  address_is_listed_ = address_is_listed_ || listed == wanted.text() || listed == setup_.address->text();
  const bool wants_promotion = self->is_learner && !self->is_spare;
  if (address_is_listed_ && !wants_promotion) return;
  const std::string goal = address_is_listed_ ? "a voter" : "listed at " + wanted.text();
  changing_own_record_ = true;
  change(address_is_listed_ ? node::MemberChange(node::PromoteMember{self->id})
                            : node::UpdateMember{self->id, {wanted.url()}},
         [this, goal](const Result<>& changed) {
           changing_own_record_ = false;
           if (changed) return context_.log.info("this server is {} now", goal);
           if (last_warning_ == changed.error().message) return;
           last_warning_ = changed.error().message;
           context_.log.warn("this server is not {} yet: {}", goal, last_warning_);
         });
}

// Sends the leader's address to each silent member, and ignores the answers. A server that has lost its disk finds the
// cluster by this request, even if the only address that it is configured to join is its own.
void MemberMonitor::invite_silent_members() {
  for (const Contact& contact : contacts_.list()) {
    const Result<env::Address> address = env::parse_address(listed_address(contact.member));
    if (contact.silence < kContactLimit || !address) continue;
    call(*address, Blob(report_request(setup_.address->text())), kMemberMonitorTick,
         [](const Result<wire::Http1Answer>&) {});
  }
}

}  // namespace witan::api::consul
