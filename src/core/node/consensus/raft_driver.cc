#include "core/node/consensus/raft_driver.h"

#include <utility>

namespace witan::node {

RaftDriver::RaftDriver(const raft::Options& options, raft::Raft raft, env::Loop& loop, RaftHandler& handler)
    : options_(options), raft_(std::move(raft)), loop_(loop), handler_(handler) {}

RaftDriver::~RaftDriver() { loop_.cancel(timer_); }

void RaftDriver::feed(raft::Event event, Proposed proposed) {
  jobs_.push_back(Job{std::move(event), std::move(proposed)});
  // The outer call handles the event, so that step() is never re-entered.
  if (!handling_) handle_jobs();
}

void RaftDriver::handle_jobs() {
  handling_ = true;
  while (!jobs_.empty()) {
    Job job = std::move(jobs_.front());
    jobs_.pop_front();
    handle(raft_.step(loop_.now(), std::move(job.event)), job.proposed);
  }
  handling_ = false;
  set_timer();
}

void RaftDriver::handle(raft::Output output, Proposed& proposed) {
  if (output.proposed && proposed) proposed(std::move(*output.proposed));
  if (output.status) {
    const raft::Status before = std::exchange(status_, *output.status);
    handler_.on_raft_status(before, status_);
  }
  handler_.on_output(output);
  for (const raft::ReadReady& ready : output.reads) {
    if (auto read = reads_.extract(ready.id)) read.mapped()(ready.index);
  }
  for (const uint64_t id : output.reads_failed) {
    if (auto read = reads_.extract(id)) read.mapped()(fail(Code::NotLeader, "leadership was not confirmed"));
  }
}

void RaftDriver::set_timer() {
  if (!started_) return;
  const Instant next = raft_.next_deadline();
  if (timer_ != 0 && next == timer_at_) return;
  // A later deadline needs no new timer, because an early Wake does nothing. Otherwise heartbeats would set a new timer
  // thousands of times a second.
  if (timer_ != 0 && next > timer_at_ && timer_at_ > loop_.now()) return;
  loop_.cancel(timer_);
  timer_at_ = next;
  timer_ = loop_.call_at(next, [this] {
    timer_ = 0;
    handler_.on_deadline();
    feed(raft::Wake{});
  });
}

void RaftDriver::persisted(const raft::PersistId& id) {
  feed(raft::Persisted{id});
  run_durable_tasks();
}

void RaftDriver::when_durable(raft::Index index, Task done) {
  until_durable_.emplace(index, std::move(done));
  run_durable_tasks();
}

void RaftDriver::run_durable_tasks() {
  while (!until_durable_.empty() && until_durable_.begin()->first <= raft_.durable_index()) {
    auto due = until_durable_.extract(until_durable_.begin());
    due.mapped()();
  }
}

void RaftDriver::confirm_leadership(Function<void(Result<raft::Index>)> done) {
  if (!is_leader()) return done(fail(Code::NotLeader, "this member is not the leader"));
  const uint64_t id = ++last_read_;
  reads_.emplace(id, std::move(done));
  feed(raft::ReadIndex{id});
}

}  // namespace witan::node
