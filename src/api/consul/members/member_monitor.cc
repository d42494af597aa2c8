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
constexpr Duration kChangePatience = seconds(3);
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

// Clients of etcd and ZooKeeper must see no key and no revision of a registry that has no user.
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
  change_until(context_.loop.now() + kChangePatience, author, std::move(change), std::move(done));
}

void MemberMonitor::change_until(Instant deadline, const Author& author, node::MemberChange change,
                                 Function<void(Result<>)> done) {
  auto changed = [this, deadline, author, change, done = std::move(done)](const auto& result) mutable {
    if (result) return done(Result<>());
    const Instant now = context_.loop.now();
    const bool passes =
        result.error() == node::MemberFailure::ChangeInProgress || result.error() == node::MemberFailure::NoLeader;
    if (!passes || now >= deadline || author.requester.may_have_left()) return done(error_of_change(result.error()));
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
  if (!std::exchange(ticking_, true)) timer_.start(Duration::zero(), [this] { tick(); });
}

void MemberMonitor::tick() {
  observe([this](const std::vector<Contact>&) {
    const View& view = context_.live.view();
    std::erase_if(failure_checks_, [&](const std::string& key) { return !view.catalog().check_at(key); });
    if (view.ready()) {
      for (const std::string& key : failure_checks_) departures_.on_failure_check(view.catalog().check_at(key)->node);
      departures_.tick();
      correct_checks();
      if (setup_.address) maintain_own_record();
      if (setup_.address && setup_.peers != nullptr) invite_silent_members();
    }
    ticking_ = members_.size() != 1 || !failure_checks_.empty() || departures_.has_work() ||
               (setup_.address && !address_is_listed_);
    if (ticking_) timer_.start(kMemberMonitorTick, [this] { tick(); });
  });
}

// Between kContactLimit and kFailureSilence a check stays as it is, so that a new leader does not revive a dead member.
// Each member also deletes its own check, because the next leader may run without a registry.
MemberMonitor::Corrections MemberMonitor::corrections(const View& view) const {
  const std::vector<Contact> none;
  const std::vector<Contact>& contacts = context_.live.is_leader() ? contacts_.list() : none;
  // Members may have equal names.
  const auto all_named = [&](const std::string& name, auto holds) {
    return std::ranges::all_of(
        contacts, [&](const Contact& one) { return !absl::EqualsIgnoreCase(one.member.name, name) || holds(one); });
  };
  Corrections out;
  for (const Contact& contact : contacts) {
    const std::string& name = contact.member.name;
    const bool silent = all_named(name, [](const Contact& one) { return one.silence >= kFailureSilence; });
    if (silent && !name.empty() && !has_failed(view, name) && registry_is_used(view)) out.failed.push_back(name);
  }
  for (const std::string& key : failure_checks_) {
    const registry::CheckPtr check = view.catalog().check_at(key);
    if (!check || departures_.is_pending(check->node)) continue;
    const bool back_or_removed = !contacts.empty() && all_named(check->node, std::mem_fn(&Contact::healthy));
    if (back_or_removed || absl::EqualsIgnoreCase(check->node, view.options().name)) out.ended.push_back(key);
  }
  return out;
}

void MemberMonitor::correct_checks() {
  const Corrections needed = corrections(context_.live.view());
  if (correcting_ || (needed.failed.empty() && needed.ended.empty())) return;
  const auto planned = std::make_shared<Corrections>();
  const auto plan = [this, planned](Draft& draft) -> Result<> {
    *planned = corrections(draft.view());
    for (const std::string& name : planned->failed) TRY(put_check(draft, failure_check(name)));
    for (const std::string& key : planned->ended) draft.erase(key);
    return {};
  };
  correcting_ = true;
  context_.committer.run(plan, guard_.wrap([this, planned](const Result<>& committed) {
    correcting_ = false;
    if (!committed) return;
    for (const std::string& name : planned->failed) {
      context_.log.warn("member {} is silent, so its instance of the service consul is critical", name);
    }
  }));
}

// A learner promotes itself, so that a learner of the operator stays a learner.
void MemberMonitor::maintain_own_record() {
  const auto self = std::ranges::find(members_, member_.member_id(), &node::MemberInfo::id);
  if (changing_own_record_ || self == members_.end() || self->name.empty()) return;
  const env::Address& wanted = members_.size() == 1 ? setup_.address_if_alone : *setup_.address;
  const std::string listed = listed_address(*self);
  address_is_listed_ = address_is_listed_ || listed == wanted.text() || listed == setup_.address->text();
  if (address_is_listed_ && (!self->is_learner || self->is_spare)) return;
  const std::string goal = address_is_listed_ ? "a voter" : "listed at " + wanted.text();
  changing_own_record_ = true;
  change(address_is_listed_ ? node::MemberChange(node::PromoteMember{self->id})
                            : node::UpdateMember{self->id, {wanted.url()}},
         [this, goal](const Result<>& changed) {
           changing_own_record_ = false;
           if (changed) return context_.log.info("this server is {} now", goal);
           if (std::exchange(last_complaint_, changed.error().message) == changed.error().message) return;
           context_.log.warn("this server is not {} yet: {}", goal, last_complaint_);
         });
}

// A server that has lost its disk learns of the cluster from this request, even if its only seed is its own address.
void MemberMonitor::invite_silent_members() {
  for (const Contact& contact : contacts_.list()) {
    const Result<env::Address> address = env::parse_address(listed_address(contact.member));
    if (contact.silence < kContactLimit || !address) continue;
    call(*address, Blob(report_request(setup_.address->text())), kMemberMonitorTick,
         [](const Result<wire::Http1Answer>&) {});
  }
}

}  // namespace witan::api::consul
