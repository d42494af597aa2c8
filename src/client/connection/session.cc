#include "client/connection/session.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "client/connection/queue.h"
#include "foundation/base/planted.h"
#include "foundation/env/tls_rejection.h"

namespace witan::client {
namespace {

constexpr Duration kShortestTimeout = milliseconds(500);
constexpr Duration kLongestTimeout = seconds(5);

// A restored cluster holds writes for at least a minute, but may not know a longer TTL of this session. Its rejection
// of a renewal must arrive within that time, also after a few failed attempts (core B6).
constexpr Duration kLongestRenewalInterval = seconds(20);

// A longer TTL would overflow the calculations with instants.
constexpr seconds kLongestTtl = std::chrono::hours(24 * 365 * 100);

Duration span_of(int64_t ttl) { return std::clamp(seconds(ttl), seconds(0), kLongestTtl); }

// The part of the TTL that the session relies on. The rest is a margin for clock drift.
Duration usable(int64_t ttl) { return span_of(ttl) / 10 * 9; }

// Whether a grant or renewal fails until an operator acts. A full quota or limit can pass, because leases end.
bool needs_operator(const Error& error) { return error.code == Code::Invalid || error.code == Code::Refused; }

}  // namespace

Session::Session(Api& api, const SessionOptions& options)
    : api_(api), ttl_(std::chrono::ceil<seconds>(std::clamp<Duration>(options.ttl, seconds(1), kLongestTtl)).count()),
      timeout_(std::clamp(Duration(seconds(ttl_)) / 4, kShortestTimeout, kLongestTimeout)), id_(++api.last_session_),
      held_keys_(api, span_of(ttl_) / 10), queue_(std::make_unique<Queue>(*this)) {
  api_.sessions_.emplace(id_, this);
  grant();
}

Session::~Session() {
  api_.sessions_.erase(id_);
  if (lease_ != 0) revoke_in_order();
  revoke_postponed();
  listeners_.clear();
  cancel_timers();
}

void Session::with_lease(Duration timeout, Function<void(Result<LeaseId>)> done) {
  const uint64_t wait = ++last_wait_;
  waits_.emplace(wait, std::move(done));
  env::Loop& loop = api_.loop();
  const bool decided = closed_ || lease() != 0;
  loop.call_at(decided ? loop.now() : loop.now() + timeout, guard_.wrap([this, wait] { end_wait(wait); }));
}

void Session::end_wait(uint64_t wait) {
  auto node = waits_.extract(wait);
  if (node.empty()) return;
  if (const LeaseId held = lease(); held != 0) return node.mapped()(held);
  if (closed_) return node.mapped()(fail(Code::Unavailable, "the session was closed"));
  if (last_error_ && needs_operator(*last_error_)) return node.mapped()(*last_error_);
  const std::string cause = last_error_ ? ": " + last_error_->message : "";
  node.mapped()(fail(Code::Unavailable, "no server granted a lease in time" + cause));
}

void Session::end_waits() {
  std::vector<uint64_t> waits;
  for (const auto& [wait, done] : waits_) waits.push_back(wait);
  for (const uint64_t wait : waits) end_wait(wait);
}

LeaseId Session::lease() const { return api_.loop().now() < deadline_ || planted(Bug::LostLeaseHeld) ? lease_ : 0; }

// ---- The lease ----------------------------------------------------------------------------------

void Session::grant() {
  timer_ = 0;
  api_.grant({.ttl = ttl_, .use_reserve = uses_reserve_}, timeout_,
             guard_.wrap([this, sent = api_.loop().now()](const Result<LeaseGrantResponse>& response) {
               on_granted(sent, response);
             }));
}

void Session::on_granted(Instant sent, const Result<LeaseGrantResponse>& response) {
  const Instant now = api_.loop().now();
  const bool useful = response && !closed_ && sent + usable(response->ttl) > now;
  if (response && !useful) revoke(response->id);
  if (closed_) return;
  if (!response) return on_grant_failed(response.error());
  last_error_.reset();
  if (!useful) return set_timer(now + api_.pause(backoff_), &Session::grant);
  backoff_.reset();
  lease_ = response->id;
  restores_ = api_.restores();
  extend(sent, response->ttl);
  notify(&LeaseListener::on_granted, lease_);
  end_waits();
}

void Session::on_grant_failed(const Error& error) {
  last_error_ = error;
  set_timer(api_.loop().now() + api_.pause(backoff_), &Session::grant);
  if (error.code == Code::Exhausted) api_.troubles().on_refusal(error);
  if (!needs_operator(error)) return;
  notify(&LeaseListener::on_refused, error);
  end_waits();
}

void Session::check(LeaseId lease) {
  if (holds(lease) && timer_ != 0) set_timer(api_.loop().now(), &Session::keep_alive);
}

void Session::give_up(LeaseId lease) {
  api_.loop().post(guard_.wrap([this, lease] {
    if (holds(lease)) lose(Revoke::Yes);
  }));
}

void Session::keep_alive() {
  timer_ = 0;
  api_.keep_alive({.id = lease_}, timeout_,
                  guard_.wrap([this, lease = lease_, sent = api_.loop().now(),
                               known = api_.revision()](const Result<LeaseKeepAliveResponse>& response) {
                    if (lease == lease_) on_kept_alive(sent, known, response);
                  }));
}

// `known` is Api::revision() at the time `sent`.
void Session::on_kept_alive(Instant sent, Revision known, const Result<LeaseKeepAliveResponse>& response) {
  const Instant now = api_.loop().now();
  last_error_ = response ? std::nullopt : std::optional(response.error());
  // The process was paused past the deadline. The renewal is ignored, because callers may have seen the loss.
  if (now >= deadline_) return lose(Revoke::Yes);
  if (!response) {
    const Error& error = response.error();
    if (needs_operator(error) || env::is_tls_rejection(error.message)) api_.troubles().on_refused_renewal(error);
    return set_timer(now + api_.pause(backoff_), &Session::keep_alive);
  }
  if (response->ttl <= 0) return lose(Revoke::No);
  if (restores_ != api_.restores()) return lose(Revoke::Yes);
  // A member that lags also reports a lower revision.
  if (response->header.revision < known) api_.check_for_restore(timeout_);
  held_keys_.audit(timeout_);
  backoff_.reset();
  extend(sent, response->ttl);
  notify(&LeaseListener::on_renewed, lease_);
}

void Session::extend(Instant sent, int64_t ttl) {
  env::Loop& loop = api_.loop();
  deadline_ = (planted(Bug::DeadlineFromAnswer) ? loop.now() : sent) + usable(ttl);
  loop.cancel(loss_timer_);
  loss_timer_ = loop.call_at(deadline_, [this] { lose(Revoke::Yes); });
  const Duration interval = std::min(span_of(ttl) / api_.renewals_per_ttl_, kLongestRenewalInterval);
  set_timer(std::max(loop.now(), sent + interval), &Session::keep_alive);
}

// Revokes a lease that may still exist, so that other sessions need not wait for its expiry.
void Session::lose(Revoke revoke_it) {
  const LeaseId lost = std::exchange(lease_, 0);
  deadline_ = {};
  cancel_timers();
  if (!closed_) set_timer(api_.loop().now() + api_.pause(backoff_), &Session::grant);
  notify(&LeaseListener::on_lost, lost);
  if (revoke_it == Revoke::Yes && !postponed_.contains(lost)) revoke(lost);
}

void Session::resume_revocation(LeaseId lost) {
  const auto found = postponed_.find(lost);
  if (found == postponed_.end()) return;  // the session has ended
  --found->second;
  if (found->second > 0) return;
  postponed_.erase(found);
  revoke(lost);
}

void Session::revoke_postponed() {
  for (const auto& [lost, listeners] : std::exchange(postponed_, {})) revoke(lost);
}

// A cluster that returns from an outage gives each lease its time again, however long the outage was.
void Session::revoke(LeaseId lease) {
  auto repeat = [this, lease](const Result<LeaseRevokeResponse>& response) {
    if (response || closed_ || setback_of(response.error()) != Setback::Outage) return;
    api_.loop().call_at(api_.loop().now() + kShortestTimeout, guard_.wrap([this, lease] { revoke(lease); }));
  };
  api_.revoke({.id = lease}, seconds(ttl_), guard_.wrap(repeat));
}

void Session::revoke_in_order() {
  std::vector<TxnRequest> writes;
  for (const auto& [id, listener] : listeners_) {
    std::optional<TxnRequest> write = listener->last_write ? listener->last_write() : std::nullopt;
    if (write) writes.push_back(*std::move(write));
  }
  api_.revoke_after(writes, lease_, seconds(ttl_));
}

void Session::close() {
  if (std::exchange(closed_, true)) return;
  cancel_timers();
  if (lease_ != 0) {
    revoke_in_order();
    lose(Revoke::No);
  }
  revoke_postponed();
  queue_->close();
  end_waits();
  for (Task& task : std::exchange(on_close_, {})) task();
}

void Session::set_timer(Instant when, void (Session::*step)()) {
  api_.loop().cancel(timer_);
  timer_ = api_.loop().call_at(when, [this, step] { (this->*step)(); });
}

void Session::cancel_timers() {
  api_.loop().cancel(std::exchange(timer_, 0));
  api_.loop().cancel(std::exchange(loss_timer_, 0));
}

// ---- Listeners ----------------------------------------------------------------------------------

Session::ListenerId Session::listen(LeaseListener listener) {
  listeners_.emplace(++last_listener_, std::make_shared<LeaseListener>(std::move(listener)));
  return last_listener_;
}

void Session::unlisten(ListenerId id) { listeners_.erase(id); }

template <class Callback, class Argument>
// NOLINTNEXTLINE(performance-unnecessary-value-param): a listener may change the member that the caller passes
void Session::notify(Callback LeaseListener::* callback, Argument argument) {
  // Callbacks add and remove listeners. A listener lives until its callback has returned.
  std::vector<ListenerId> ids;
  for (const auto& [id, listener] : listeners_) ids.push_back(id);
  for (const ListenerId id : ids) {
    const auto found = listeners_.find(id);
    if (found == listeners_.end()) continue;
    const std::shared_ptr<LeaseListener> listener = found->second;
    if ((*listener).*callback) ((*listener).*callback)(argument);
  }
}

}  // namespace witan::client
