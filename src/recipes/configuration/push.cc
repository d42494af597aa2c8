#include "recipes/configuration/push.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "client/connection/error_kind.h"
#include "foundation/base/check.h"
#include "foundation/base/planted.h"
#include "foundation/wire/json.h"
#include "recipes/configuration/inspect.h"

namespace witan::configuration {
namespace {

using client::Compare;
using client::CompareResult;

constexpr Duration kProgressInterval = seconds(1);
// The time for the other answers after a rejection, so that the result shows who accepts the version.
constexpr Duration kWaitForLastAnswers = seconds(1);
// After this time without a lease, take_lease() asks the servers for the reason.
constexpr Duration kProbeDelay = milliseconds(500);
// The report of a crashed follower stays until its lease ends. So a follower that is gone within this time after the
// activation has ended in order or earlier, and not because of the new version.
constexpr Duration kOrderlyDeparture = milliseconds(500);

Result<> validate(const PushRequest& request) {
  if (request.bytes.size() > kMaxVersionBytes) {
    return fail(Code::Invalid, fmt::format("the version has {} bytes, and the limit is {}: split the configuration",
                                           request.bytes.size(), kMaxVersionBytes));
  }
  if (request.canary_percent < 0 || request.canary_percent > 100) {
    return fail(Code::Invalid, "the share of canaries must be 0 to 100 percent");
  }
  return {};
}

bool is_retryable(const Error& error) { return error.code == Code::Unavailable || !client::certainly_not_done(error); }

// A failed read has changed nothing, so its error must not be Unknown, which means that the version may be active.
Error as_read_error(Error error) {
  if (is_retryable(error)) error.code = Code::Unavailable;
  return error;
}

Error numbers_used_up(const Keys& keys) {
  return {Code::Exhausted, fmt::format("all version numbers are used: delete the key {}", keys.history())};
}

}  // namespace

Push::Push(client::Api& api, Keys keys, PushRequest request, Function<void(const Progress&)> on_progress,
           Function<void(PushEnd)> done)
    : api_(api), keys_(std::move(keys)), request_(std::move(request)), on_progress_(std::move(on_progress)),
      done_(std::move(done)), phase_timer_(api.loop()), progress_timer_(api.loop()), setup_timer_(api.loop()),
      pause_(api.loop()) {
  pause_.start(Duration::zero(), [this] { start(); });
}

void Push::cancel() { abort({Code::Refused, "the push was stopped"}); }

void Push::start() {
  if (auto valid = validate(request_); !valid) return abort(std::move(valid).error());
  if (!request_.restore) return take_lease();
  read_version(api_, keys_, *request_.restore, Default::Previous, request_.request_timeout,
               guard_.wrap([this](Result<StoredVersion> old) {
                 if (ending_) return;
                 if (!old) return abort(as_read_error(std::move(old).error()));
                 request_.restore = old->number;
                 request_.bytes = std::move(old->bytes);
                 take_lease();
               }));
}  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): the destructor of Function frees the closure

void Push::take_lease() {
  session_.emplace(api_, client::SessionOptions{.ttl = request_.ttl});
  if (request_.restore) session_->use_reserve();  // a rollback must work at a full quota
  // The session repeats a refused grant for ever, so a second grant fetches the reason, such as a full quota.
  setup_timer_.start(kProbeDelay, [this] {
    api_.grant({.ttl = 1, .use_reserve = session_->uses_reserve()}, request_.request_timeout,
               guard_.wrap([this](const auto& probe) {
                 if (!probe && lease_ == 0 && !ending_) on_grant_refused(probe.error());
               }));
  });
  session_->with_lease(request_.request_timeout, [this](const Result<client::LeaseId>& lease) {
    if (ending_) return;
    if (!lease) return abort(lease.error());
    setup_timer_.cancel();
    lease_ = *lease;
    const auto on_lost = [this](client::LeaseId) { abort({Code::Unavailable, "the push has lost its lease"}); };
    session_->listen({.on_lost = on_lost, .on_granted = {}, .on_renewed = {}});
    start_watch();
  });
}

void Push::on_grant_refused(const Error& error) {
  if (client::error_kind(error) == client::ErrorKind::WritesHeld) return repair_during_hold();
  if (!is_retryable(error)) abort(error);
}

// ---- During the hold of a restore

void Push::repair_during_hold() {
  if (request_.canary_percent > 0) {
    return abort({Code::Refused,
                  "writes are held after a restore, so no follower can be a canary: push without "
                  "canaries, or try again later"});
  }
  session_.reset();
  api_.range({.key = keys_.history()}, request_.request_timeout,
             guard_.wrap([this](const Result<client::RangeResponse>& history) {
               if (!ending_) history ? send_repair(*history) : abort(as_read_error(history.error()));
             }));
}

// A follower writes a new report after the hold, so the transaction fails if it would pass over a follower's vote.
void Push::send_repair(const client::RangeResponse& response) {
  revision_ = response.header.revision;
  history_key_ = response.kvs.empty() ? client::KeyValue() : response.kvs.front();
  history_ = history_in(history_key_);
  if (!history_) return abort(history_.error());
  if (history_->last == kMaxNumber) return abort(numbers_used_up(keys_));
  offer_.id = VersionId::of(++history_->last, request_.bytes);
  client::TxnRequest request{
      .compare = {Compare::mod_revision(keys_.history(), CompareResult::Equal, history_key_.mod_revision)},
      .use_reserve = request_.restore.has_value(),
      .despite_hold = true};
  add_activation(request, *history_);
  ending_ = true;  // cancel() cannot withdraw this write
  api_.txn(request, request_.request_timeout, guard_.wrap([this](const Result<client::TxnResponse>& done) {
    if (!done) return finish(client::certainly_not_done(done.error()) ? done.error() : unknown_outcome());
    if (!done->succeeded) return finish(fail(Code::Unavailable, "the configuration has changed meanwhile: try again"));
    phase_ = Phase::Spreading;
    finish({});
  }));
}

// ---- The view -----------------------------------------------------------------------------------

// A client::Cache would not do, because it omits the leases of keys. Only a report with a lease belongs to a running
// follower.
void Push::start_watch() {
  // Only the first listing has a time limit, so that a push without servers fails soon.
  setup_timer_.start(request_.request_timeout, [this] {
    abort({Code::Unavailable, fmt::format("no server has sent the state of {} in time", keys_.name())});
  });
  client::RangeFollower::Handlers handlers;
  handlers.on_change = [this](const client::Event& event) { apply(event); };
  handlers.on_current = [this] { on_current(); };
  handlers.on_stale = [this] {
    stale_ = true;
    watch_->restart();
  };
  handlers.on_error = [this](const Error& error) { abort(error); };
  handlers.ends_at_refusal = true;
  watch_.emplace(api_, keys_.state(), client::prefix_end(keys_.state()), std::move(handlers));
}

void Push::drop_stale_view() {
  if (!stale_) return;
  stale_ = false;
  history_key_ = offer_key_ = {};
  history_ = History();
  tally_.take_reports();
}

void Push::on_current() {
  if (ending_) return;
  drop_stale_view();
  if (revision_ == 0) {
    setup_timer_.cancel();
    phase_timer_.start(request_.patience, [this] { on_timeout(); });
    progress_timer_.start(kProgressInterval, [this] { report_progress(); });
  }
  revision_ = watch_->revision();
  advance();
}

void Push::apply(const client::Event& event) {
  if (ending_) return;
  drop_stale_view();
  const client::KeyValue& kv = event.kv;
  const bool deleted = event.type == client::EventType::Delete;
  if (const std::string prefix = keys_.reports(); kv.key.starts_with(prefix)) {
    Result<Report> report = report_in(kv);  // a deletion has no lease
    tally_.set(kv.key.substr(prefix.size()),
               report && !report->left ? std::optional(*std::move(report)) : std::nullopt);
  } else if (kv.key == keys_.history()) {
    history_key_ = deleted ? client::KeyValue() : kv;
    history_ = history_in(history_key_);
  } else if (kv.key == keys_.offer()) {
    offer_key_ = deleted ? client::KeyValue() : kv;
  }
}

// ---- Phases -------------------------------------------------------------------------------------

void Push::advance() {
  if (ending_ || sending_ || !watch_->is_current() || revision_ < min_revision_) return;
  if (!history_) return abort(history_.error());
  const bool owns_offer = offer_key_.lease == lease_;
  if (phase_ == Phase::Waiting && owns_offer) {
    tally_.set_version(offer_.id);
    enter(Phase::Offering);
  }
  // The activation has committed, although its response was lost.
  if (phase_ != Phase::Spreading && open_activations_ > 0 && history_->contains(offer_.id)) enter(Phase::Spreading);
  if (phase_ == Phase::Spreading) {
    if (!history_->contains(offer_.id) || tally_.counts().finished == tally_.size()) finish({});
  } else if (phase_ == Phase::Waiting) {
    // The offer is absent, or has no lease and so belongs to no running push.
    if (offer_key_.lease == 0) make_offer(*history_);
  } else if (owns_offer) {
    collect_answers();
  } else {
    abort({Code::Unavailable, fmt::format("the key {} was deleted during the push", keys_.offer())});
  }
}

void Push::enter(Phase phase) {
  phase_ = phase;
  if (phase == Phase::Spreading) departure_timer_.start(kOrderlyDeparture, [this] { tally_.count_departures(); });
  phase_timer_.start(phase == Phase::Observing ? request_.canary_time : request_.patience, [this] { on_timeout(); });
  report_progress();
}

// The end of Observing is the normal end of the canary time. In Spreading, abort() reports a success.
void Push::on_timeout() {
  if (phase_ == Phase::Observing) {
    offer_.confirm = true;
    enter(Phase::Confirming);
    return advance();
  }
  const std::string limit = wire::duration_text(request_.patience);
  if (phase_ == Phase::Waiting && offer_key_.lease != 0) {
    return abort({Code::Refused, fmt::format("another push of {} has not ended within {}", keys_.name(), limit)});
  }
  const std::string silent = phase_ == Phase::Waiting ? "" : tally_.silent(offer_.confirm);
  if (silent.empty()) return abort({Code::Unavailable, fmt::format("no write of the push succeeded within {}", limit)});
  abort({Code::Refused, fmt::format("no answer to version {} within {} from {}", offer_.id.number, limit, silent)});
}

void Push::report_progress() {
  if (!on_progress_) return;
  progress_timer_.start(kProgressInterval, [this] { report_progress(); });
  const Tally::Counts& counts = tally_.counts();
  const int64_t number = offer_.id.number;
  switch (phase_) {
    case Phase::Waiting: return on_progress_({});
    case Phase::Offering: return on_progress_({phase_, number, counts.accepting, tally_.size()});
    case Phase::Starting:
    case Phase::Observing: return on_progress_({phase_, number, counts.finished_canaries, counts.canaries});
    case Phase::Confirming: return on_progress_({phase_, number, counts.confirming_canaries, counts.canaries});
    case Phase::Spreading: return on_progress_({phase_, number, counts.finished, tally_.size()});
  }
}

void Push::make_offer(History history) {
  if (history.last == kMaxNumber) return abort(numbers_used_up(keys_));
  offer_.id = VersionId::of(++history.last, request_.bytes);
  client::TxnRequest request = if_unchanged();
  request.success = {
      {client::PutRequest{.key = keys_.history(), .value = encode(history)}},
      {client::PutRequest{.key = keys_.offer(), .value = encode(offer_), .lease = lease_}},
      {client::PutRequest{.key = keys_.version(history.last), .value = request_.bytes, .lease = lease_}}};
  send(request, Write::Offer);
}

void Push::collect_answers() {
  const Tally::Counts& counts = tally_.counts();
  if (!objection_ && (counts.objecting > 0 || tally_.lost_canary())) {
    objection_ = {Code::Refused, tally_.objection()};
    phase_timer_.start(kWaitForLastAnswers, [this, error = *objection_] { abort(error); });
  }
  if (objection_) {
    // A push with canaries ends at once, because they are using the bad version.
    if (phase_ != Phase::Offering || counts.accepting + counts.objecting == tally_.size()) abort(*objection_);
    return;
  }
  const bool accepted = counts.accepting == tally_.size();
  if (phase_ == Phase::Offering && accepted && request_.canary_percent > 0) {
    // The percentage is cleared, so that the canaries are chosen only once.
    offer_.last_canary = tally_.choose_canaries(std::exchange(request_.canary_percent, 0));
    if (counts.canaries > 0) {
      offer_.chosen_at = revision_;
      enter(Phase::Starting);
    }
  }
  if (phase_ == Phase::Starting && counts.finished_canaries == counts.canaries) enter(Phase::Observing);
  // Publishes the choice of the canaries, or the request to confirm.
  if (std::string value = encode(offer_); value != offer_key_.value) {
    client::TxnRequest request = if_unchanged();
    request.success = {{client::PutRequest{.key = keys_.offer(), .value = std::move(value), .lease = lease_}}};
    return send(request, Write::Offer);
  }
  const bool confirmed = phase_ == Phase::Confirming && counts.confirming_canaries == counts.canaries;
  if (accepted && (phase_ == Phase::Offering || confirmed)) activate(*history_);
}

void Push::activate(History history) {
  const int64_t number = offer_.id.number;
  if (history.last != number || history.find(number) != nullptr) {
    return abort({Code::Refused, fmt::format("the key {} was changed during the push", keys_.history())});
  }
  client::TxnRequest request = if_unchanged();
  add_activation(request, std::move(history));
  send(request, Write::Activation);
}

void Push::add_activation(client::TxnRequest& request, History history) const {
  const int64_t number = offer_.id.number;
  history.versions.insert(history.versions.begin(), {.id = offer_.id,
                                                     .size = request_.bytes.size(),
                                                     .time = api_.loop().wall(),
                                                     .author = request_.author,
                                                     .note = request_.note,
                                                     .restores = request_.restore.value_or(0)});
  history.versions.resize(std::min(history.versions.size(), kKeptVersions));
  // No follower has joined or changed its answer since the view. A follower that has gone does not matter.
  Compare reports_unchanged = Compare::mod_revision(keys_.reports(), CompareResult::Less, revision_ + 1);
  reports_unchanged.range_end = client::prefix_end(keys_.reports());
  if (!planted(Bug::ActivationIgnoresNewcomer)) request.compare.push_back(std::move(reports_unchanged));
  const std::string oldest = keys_.version(history.versions.back().id.number);
  request.success = {{client::PutRequest{.key = keys_.history(), .value = encode(history)}},
                     {client::PutRequest{.key = keys_.version(number), .value = request_.bytes}},  // without the lease
                     {client::DeleteRangeRequest{.key = keys_.offer()}},
                     {client::DeleteRangeRequest{.key = keys_.version(0), .range_end = oldest}}};
  // Higher numbers are left over from a history that was deleted.
  if (number < kMaxNumber) {
    request.success.push_back(
        {client::DeleteRangeRequest{.key = keys_.version(number + 1), .range_end = keys_.version(kMaxNumber) + '\0'}});
  }
}

client::TxnRequest Push::if_unchanged() const {
  return {.compare = {Compare::mod_revision(keys_.history(), CompareResult::Equal, history_key_.mod_revision),
                      Compare::mod_revision(keys_.offer(), CompareResult::Equal, offer_key_.mod_revision)},
          .use_reserve = session_->uses_reserve()};
}

// A failed write is not repeated as it is: advance() derives a new one. After a commit, advance() waits until the view
// has that revision. After a failed compare, any newer view will do, and must come, because all compared keys are
// watched.
void Push::send(const client::TxnRequest& request, Write write) {
  CHECK(!sending_, "a push has two writes in flight");
  sending_ = true;
  const bool activation = write == Write::Activation;
  if (activation) ++open_activations_;
  auto done = [this, activation, basis = revision_](const Result<client::TxnResponse>& response) {
    const bool failed = response ? !response->succeeded : client::certainly_not_done(response.error());
    if (activation && failed) --open_activations_;
    if (ending_) return;
    if (!response && !is_retryable(response.error())) return abort(response.error());
    if (response) {
      min_revision_ = failed ? basis + 1 : response->header.revision;
      if (activation && !failed) enter(Phase::Spreading);
    }
    pause_.start(response ? Duration::zero() : api_.pause(backoff_), [this] {
      sending_ = false;
      advance();
    });
  };
  api_.txn(request, request_.request_timeout, guard_.wrap(std::move(done)));
}

// ---- The end ------------------------------------------------------------------------------------

void Push::abort(Error error) {
  if (ending_) return;
  ending_ = true;
  phase_timer_.cancel();
  pause_.cancel();
  if (phase_ == Phase::Spreading) return finish({});
  if (offer_.id.number == 0) return finish(std::move(error));
  withdraw(error, api_.loop().now() + request_.request_timeout);
}

// No activation can succeed after this transaction, so the history in its response tells the outcome.
void Push::withdraw(const Error& error, Instant deadline) {
  const client::RequestOp read{client::RangeRequest{.key = keys_.history()}};
  const client::TxnRequest request{.compare = {Compare::lease(keys_.offer(), CompareResult::Equal, lease_)},
                                   .success = {read,
                                               {client::DeleteRangeRequest{.key = keys_.offer()}},
                                               {client::DeleteRangeRequest{.key = keys_.version(offer_.id.number)}}},
                                   .failure = {read}};
  auto done = [this, error, deadline](const Result<client::TxnResponse>& response) {
    if (response) return finish(open_activations_ == 0 ? error : outcome_in(*response, error));
    const Duration pause = api_.pause(backoff_);
    if (open_activations_ == 0) return finish(error);  // the offer ends with the lease
    if (api_.loop().now() + pause >= deadline) return finish(unknown_outcome());
    pause_.start(pause, [this, error, deadline] { withdraw(error, deadline); });
  };
  api_.txn(request, deadline - api_.loop().now(), guard_.wrap(std::move(done)));
}

Result<> Push::outcome_in(const client::TxnResponse& withdrawal, const Error& error) const {
  // The offer still existed, and an activation would have deleted the offer.
  if (withdrawal.succeeded) return error;
  const client::RangeResponse* read = withdrawal.range(0);
  if (read == nullptr || read->kvs.empty()) return unknown_outcome();
  const Result<History> history = history_in(read->kvs.front());
  if (!history) return unknown_outcome();
  if (history->contains(offer_.id)) return {};
  // Later pushes may have moved the version out of the bounded history.
  const bool may_be_trimmed =
      history->versions.size() == kKeptVersions && history->versions.back().id.number > offer_.id.number;
  return may_be_trimmed ? unknown_outcome() : error;
}

Error Push::unknown_outcome() const {
  return {Code::Unknown, fmt::format("the answer to the activation of version {} is lost: look at the history of {}",
                                     offer_.id.number, keys_.name())};
}

void Push::finish(Result<> outcome) {
  ending_ = true;
  phase_timer_.cancel();
  progress_timer_.cancel();
  setup_timer_.cancel();
  // A timer, because the session or the watch may be calling, and because cancel() must return before `done` runs.
  pause_.start(Duration::zero(), [this, outcome = std::move(outcome)] {
    watch_.reset();
    if (session_) session_->close();
    Reports departed = tally_.departed();  // before take_reports() adds the slow followers
    done_({.outcome = outcome,
           .version = phase_ == Phase::Waiting ? VersionId() : offer_.id,
           .reports = tally_.take_reports(),
           .canaries = tally_.canaries(),
           .departed = std::move(departed)});
  });
}

}  // namespace witan::configuration
