#include "recipes/messaging/caller.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/check.h"
#include "foundation/base/planted.h"
#include "foundation/env/address.h"

namespace witan::messaging {
namespace {

// Bounds the load that the retries of one call add to a group that is overloaded as a whole.
constexpr size_t kMaxAttempts = 8;
// For a call to one named member.
// The second attempt gets a new connection, in case the first one was closed while the call was on its way.
constexpr size_t kAttemptsById = 2;

// Whether another attempt is allowed and could end differently.
bool may_retry(const CallSpec& spec, const Outcome& outcome) {
  if (outcome.fate == Fate::Ran) return false;
  const Code code = outcome.result.error().code;
  if (outcome.fate == Fate::Unknown) {
    return code != Code::Timeout && (spec.idempotent || planted(Bug::UnknownCallRepeated));
  }
  // The call did not run. The same member is worth a retry only if it was unavailable. Another member may accept any
  // call that is valid.
  return spec.target == CallSpec::Target::Member ? code == Code::Unavailable : code != Code::Invalid;
}

}  // namespace

Caller::Caller(env::Loop& loop, env::Network& network, Identity identity, Rng rng, SecureNetwork secure_network)
    : loop_(loop), network_(network), secure_network_(std::move(secure_network)), identity_(std::move(identity)),
      directory_(rng) {}

Caller::~Caller() {
  for (const auto& [id, call] : calls_) loop_.cancel(call.timer);
  for (const auto& [id, wait] : waits_) loop_.cancel(wait.timer);
}

Error Caller::too_many_calls() {
  return {Code::Exhausted,
          fmt::format("this messenger has {} MiB of unanswered calls: wait for their results", kMaxUnanswered >> 20)};
}

// ---- Views --------------------------------------------------------------------------------------

void Caller::apply(const std::vector<Event>& events) {
  bool view_changed = false;
  for (const Event& event : events) {
    view_changed = view_changed || event.kind != Event::Kind::Broadcast;
    for (const uint64_t link : directory_.apply(event)) {
      if (const auto found = links_.find(link); found != links_.end()) found->second->retire();
    }
  }
  if (!view_changed) return;
  schedule_orphan_moves();
  // The first view is fresh, so a brief wait has no lag to wait for.
  const bool first = !std::exchange(has_view_, true);
  for (const CallId id : wait_ids()) {
    const auto found = waits_.find(id);
    if (found != waits_.end() && ((first && found->second.brief) || found->second.satisfied())) end_wait(id);
  }
}

void Caller::refuse(Error error) {
  if (has_view_) return;
  refusal_ = std::move(error);
  for (const CallId id : wait_ids()) end_wait(id);
}

// Returns a copy, because callbacks add and remove waits.
std::vector<CallId> Caller::wait_ids() const {
  std::vector<CallId> ids;
  ids.reserve(waits_.size());
  for (const auto& [id, wait] : waits_) ids.push_back(id);
  return ids;
}

CallId Caller::await_view(ViewWait wait, Function<void(Result<>)> done) {
  add_wait(++last_id_, wait.deadline,
           {.satisfied = [this, members = wait.members] { return directory_.size() >= members; },
            .brief = wait.brief,
            .done = std::move(done)});
  return last_id_;
}

void Caller::add_wait(CallId id, Instant deadline, Wait wait) {
  const bool is_decided = has_view_ ? wait.satisfied() : refusal_.has_value();
  if (is_decided) {
    // Posted, because a callback must not run inside the call that started the operation.
    loop_.post(guard_.wrap([this, id] { end_wait(id); }));
  } else {
    if (has_view_ && wait.brief) deadline = std::min(deadline, loop_.now() + kViewLag);
    wait.timer = loop_.call_at(deadline, [this, id] { end_wait(id); });
  }
  waits_.emplace(id, std::move(wait));
}

void Caller::end_wait(CallId id) {
  auto node = waits_.extract(id);
  if (node.empty()) return;
  loop_.cancel(node.mapped().timer);
  if (has_view_) return node.mapped().done({});
  node.mapped().done(refusal_.value_or(
      Error{Code::Unavailable, fmt::format("the members of {} are unknown: no server has answered", identity_.group)}));
}

void Caller::cancel(CallId id) {
  const auto call = calls_.find(id);
  // A call whose wait is cancelled must not begin an attempt.
  if (call != calls_.end()) call->second.spec.deadline = {};
  waits_.contains(id) ? end_wait(id) : expire(id);
}

void Caller::cancel_all() {
  while (!idle()) cancel(waits_.empty() ? calls_.begin()->first : waits_.begin()->first);
}

// ---- Calls --------------------------------------------------------------------------------------

CallId Caller::call(CallSpec spec, Function<void(Answer)> done) {
  const CallId id = ++last_id_;
  Call& call = calls_.emplace_hint(calls_.end(), id, Call{.spec = std::move(spec), .done = std::move(done)})->second;
  const size_t bytes = call.spec.body.size() + kOverhead;
  if (unanswered_bytes_ + bytes > kMaxUnanswered) {
    call.timer = loop_.call_at(loop_.now(), [this, id] { finish(id, {Fate::NotRun, too_many_calls()}); });
    return id;
  }
  call.bytes = bytes;
  unanswered_bytes_ += bytes;
  Directory::Entry* entry = choose(call);
  if (entry != nullptr && loop_.now() < call.spec.deadline) {
    attempt(id, call, *entry);
  } else {
    add_wait(id, call.spec.deadline,
             {.satisfied = [this, &call] { return choose(call) != nullptr; },
              .brief = true,
              .done = [this, id](const Result<>& view) { on_view(id, view); }});
  }
  return id;
}

void Caller::on_view(CallId id, const Result<>& view) {
  if (!view) return finish(id, {Fate::NotRun, view.error()});
  Call& call = calls_.at(id);
  Directory::Entry* entry = choose(call);
  if (entry != nullptr) return loop_.now() < call.spec.deadline ? attempt(id, call, *entry) : expire(id);
  const std::string which = call.spec.target == CallSpec::Target::Member ? "member " + call.spec.name : "members";
  finish(id, {Fate::NotRun, Error{Code::NotFound, fmt::format("the group {} has no {}", identity_.group, which)}});
}

Directory::Entry* Caller::choose(const Call& call) {
  if (call.tried.size() == kMaxAttempts) return nullptr;
  switch (call.spec.target) {
    case CallSpec::Target::Member: return call.tried.size() < kAttemptsById ? directory_.find(call.spec.name) : nullptr;
    case CallSpec::Target::Any: return directory_.any(loop_.now(), call.tried);
    case CallSpec::Target::Key: return directory_.for_key(call.spec.name, loop_.now(), call.tried);
  }
  return nullptr;
}

void Caller::attempt(CallId id, Call& call, Directory::Entry& entry) {
  // All attempts share one deadline.
  if (call.timer == 0) call.timer = loop_.call_at(call.spec.deadline, [this, id] { expire(id); });
  const CallRequest request{.group = identity_.group,
                            .to = entry.member.id,
                            .method = call.spec.method,
                            .body = call.spec.body,
                            .sender = identity_.id};
  link_to(entry).send(id, encode(request), call.spec.deadline);
  ++entry.calls;
  call.member = entry.member.id;
  call.incarnation = entry.member.incarnation;
  call.link = entry.link;
}

Link& Caller::link_to(Directory::Entry& entry) {
  const auto found = links_.find(entry.link);
  if (found != links_.end() && found->second->accepts_calls()) return *found->second;
  entry.link = ++last_link_;
  Link::Handlers handlers;
  handlers.on_outcome = [this](CallId id, Outcome outcome) { on_outcome(id, std::move(outcome)); };
  // The erasure is posted, because a link must not be destroyed inside its own callback.
  handlers.on_end = [this, link = entry.link] { loop_.post(guard_.wrap([this, link] { links_.erase(link); })); };
  const env::Address address = *env::parse_address(entry.member.address);
  const std::string& credentials = entry.member.credentials;
  const std::unique_ptr<env::Network> secured =
      secure_network_ && !credentials.empty() ? secure_network_(credentials) : nullptr;
  env::Network& network = secured == nullptr ? network_ : *secured;
  return *(links_[entry.link] = std::make_unique<Link>(loop_, network, address, std::move(handlers)));
}

// Updates the load and the avoidance of the member.
void Caller::end_attempt(Call& call, const Outcome& outcome) {
  call.link = 0;
  Directory::Entry* entry = directory_.find(call.member);
  if (entry == nullptr || entry->member.incarnation != call.incarnation) return;
  // The counter may be 0 already, because an edit of a member's key resets the entry within one incarnation.
  entry->calls -= std::min<size_t>(entry->calls, 1);
  if (outcome.fate == Fate::Ran) return;
  const Code code = outcome.result.error().code;
  // Target::Any avoids busy members. Target::Key avoids only members that are down, so that keys move rarely.
  const bool down = code == Code::Unavailable || code == Code::Unknown;
  if (down || code == Code::Exhausted || code == Code::Timeout) entry->busy_until = loop_.now() + kAvoidance;
  if (down) entry->down_until = entry->busy_until;
}

void Caller::on_outcome(CallId id, Outcome outcome) {
  Call& call = calls_.at(id);
  end_attempt(call, outcome);
  if (may_retry(call.spec, outcome) && loop_.now() < call.spec.deadline) {
    call.may_have_run = call.may_have_run || outcome.fate == Fate::Unknown;
    call.tried.push_back(call.member);
    if (Directory::Entry* next = choose(call)) return attempt(id, call, *next);
  }
  finish(id, std::move(outcome));
}

bool Caller::is_orphan(const Call& call) {
  if (!call.spec.idempotent || call.link == 0) return false;
  const Directory::Entry* entry = directory_.find(call.member);
  return entry == nullptr || entry->member.incarnation != call.incarnation;
}

void Caller::schedule_orphan_moves() {
  std::vector<CallId> orphans;
  for (const auto& [id, call] : calls_) {
    if (is_orphan(call)) orphans.push_back(id);
  }
  if (orphans.empty()) return;
  loop_.call_at(loop_.now() + kFarewell, guard_.wrap([this, orphans = std::move(orphans)] {
    for (const CallId id : orphans) move_orphan(id);
  }));
}

void Caller::move_orphan(CallId id) {
  const auto found = calls_.find(id);
  if (found == calls_.end() || !is_orphan(found->second)) return;
  Call& call = found->second;
  // choose() must count the present attempt as failed. That is undone if the call stays with its member.
  call.tried.push_back(call.member);
  Directory::Entry* next = loop_.now() < call.spec.deadline ? choose(call) : nullptr;
  if (next == nullptr) return call.tried.pop_back();
  const bool was_sent = links_.at(call.link)->abandon(id);
  call.may_have_run = call.may_have_run || was_sent;
  attempt(id, call, *next);
}

void Caller::expire(CallId id) {
  const auto found = calls_.find(id);
  if (found == calls_.end()) return;
  Call& call = found->second;
  Outcome outcome{Fate::NotRun, Error{Code::Timeout, "the wait ended before the call was sent"}};
  if (call.link != 0) {
    outcome = links_.at(call.link)->abandon(id)
                  ? Outcome{Fate::Unknown, Error{Code::Timeout, "gave no reply in time"}}
                  : Outcome{Fate::NotRun, Error{Code::Unavailable, "did not accept a connection in time"}};
    end_attempt(call, outcome);
  }
  finish(id, std::move(outcome));
}

void Caller::finish(CallId id, Outcome outcome) {
  auto node = calls_.extract(id);
  CHECK(!node.empty(), "a call ends twice");
  Call& call = node.mapped();
  CHECK(call.bytes <= unanswered_bytes_);
  loop_.cancel(call.timer);
  unanswered_bytes_ -= call.bytes;
  if (!outcome.result && !call.member.empty()) {
    Error& error = outcome.result.error();
    error.message = fmt::format("member {} {}", call.member, error.message);
    // The error of the last attempt must not hide that an earlier attempt may have had an effect.
    if (call.may_have_run && outcome.fate != Fate::Unknown && error.code != Code::Unknown) {
      outcome = {Fate::Unknown, Error{Code::Unknown, error.message + "; an earlier attempt may have run"}};
    }
  }
  call.done({std::move(call.member), std::move(outcome)});
}

}  // namespace witan::messaging
