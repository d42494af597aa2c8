#include "recipes/tasks/purge.h"

#include <utility>

#include "foundation/base/check.h"

namespace witan::tasks {
namespace {

constexpr size_t kDeletionsOfPortion = 128;  // four transactions

}  // namespace

Purge::Purge(client::Api& api, Keys keys, State state, Duration timeout, client::Api::Done<size_t> done)
    : api_(api), keys_(std::move(keys)), state_(state), timeout_(timeout), done_(std::move(done)), batcher_(api),
      timer_(api.loop()) {
  CHECK(state != State::Running);
  batcher_.pass_hold();  // an administrator may delete restored tasks before they run
  read();
}

void Purge::read() {
  client::RangeFollower::Handlers handlers;
  handlers.on_change = [this](const client::Event& change) { examine(change); };
  handlers.on_current = [this] {
    if (seen_ != 0) return;
    seen_ = follower_->revision();
    continue_later();
  };
  // The entries of the earlier pages may stay, because the deletion of a changed task is refused.
  handlers.on_stale = [this] { follower_->restart(); };
  handlers.on_error = [this](const Error& error) {
    result_ = error;
    continue_later();
  };
  handlers.ends_at_refusal = true;
  follower_.emplace(api_, keys_.task(""), client::prefix_end(keys_.task("")), std::move(handlers));
  expect_progress();
}

void Purge::examine(const client::Event& change) {
  if (seen_ != 0) return;
  expect_progress();
  const ParsedKey key = keys_.parse(change.kv.key);
  const Result<Record> record = decode_record(change.kv.value);
  if (key.kind != ParsedKey::Kind::Task || !record) return;
  if (record->state == state_) candidates_[std::string(key.id)] = change.kv.mod_revision;
  // The unfinished dependants of a waiting task are waiting, too, and are deleted with that task.
  if (state_ == State::Waiting) return;
  if (!has_ended(record->state) || (state_ == State::Done && ended_unstarted(*record))) {
    needed_.insert(record->after.begin(), record->after.end());
  }
}

void Purge::expect_progress() {
  timer_.start(timeout_, [this] {
    result_ = Error{Code::Unavailable, "no server has listed the tasks in time"};
    delete_portion();
  });
}

void Purge::continue_later() {
  timer_.start(Duration::zero(), [this] { delete_portion(); });
}

void Purge::delete_portion() {
  follower_.reset();
  if (!result_ || candidates_.empty()) {
    client::Api::Done<size_t> done = std::move(done_);
    return done(Result<size_t>(result_));
  }
  for (size_t left = kDeletionsOfPortion; left > 0 && !candidates_.empty(); --left) {
    const auto task = candidates_.extract(candidates_.begin());
    if (needed_.contains(task.key())) continue;
    ++undecided_;
    batcher_.add(keys_.deletion(task.key(), task.mapped(), seen_), api_.loop().now() + timeout_,
                 [this](const Result<Written>& written) { on_deleted(written); });
  }
  if (undecided_ == 0) continue_later();
}

void Purge::on_deleted(const Result<Written>& written) {
  if (!written) result_ = written.error();
  if (result_ && !written->refused_by) ++*result_;
  --undecided_;
  if (undecided_ == 0) continue_later();
}

}  // namespace witan::tasks
