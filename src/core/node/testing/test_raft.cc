#include "core/node/testing/test_raft.h"

#include <optional>

#include "core/node/membership.h"
#include "core/store/command.h"
#include "foundation/base/check.h"
#include "foundation/base/rng.h"

namespace witan::node::testing {
namespace {

raft::Configuration cluster_of(size_t voters) {
  std::vector<InitialMember> members;
  for (size_t i = 1; i <= voters; ++i) {
    members.push_back({.name = fmt::format("n{}", i), .peer_url = fmt::format("http://10.0.0.{}:2380", i)});
  }
  return initial_configuration(members, "t");
}

raft::Options options_of(MemberId self) {
  raft::Options options;
  options.id = self;
  return options;
}

raft::Initial empty_log(const raft::Configuration& members) {
  return {
      .hard_state = {}, .snapshot = {.index = {}, .term = {}, .configuration = members}, .entries = {}, .applied = {}};
}

}  // namespace

TestRaft::TestRaft(size_t voters)
    : members(cluster_of(voters)),
      driver(options_of(id(0)), raft::Raft(options_of(id(0)), empty_log(members), loop.now(), Rng(1), Logger()), loop,
             *this) {}

void TestRaft::lead() {
  driver.start();
  driver.feed(raft::Wake{});
  CHECK(loop.run_until([this] { return driver.status().ready_to_serve; }), "not elected");
  loop.run();
}

void TestRaft::follow(MemberId leader, uint64_t term) {
  driver.start();
  receive(leader, raft::Heartbeat{.term = raft::Term(term), .commit = {}, .round = 0});
  loop.run();
}

void TestRaft::receive(MemberId from, raft::Message message) {
  driver.feed(raft::Receive{{.from = from, .to = driver.self(), .message = std::move(message)}});
}

// The callback may add calls, so it is taken out of the list first.
void TestRaft::reply(size_t call, Result<Blob> result) {
  Function<void(Result<Blob>)> done = std::move(calls.at(call).done);
  done(std::move(result));
}

void TestRaft::finish_writes() {
  while (!writes_.empty()) {
    const raft::Persist done = std::move(writes_.front());
    writes_.pop_front();
    for (const raft::Envelope& envelope : done.then_send) answer(envelope);
    driver.persisted(done.id);
  }
}

void TestRaft::on_raft_status(const raft::Status& before, const raft::Status& now) {
  if (status_changed) status_changed(before, now);
}

void TestRaft::on_output(raft::Output& output) {
  if (output.transfer_refused && transfer_refused) transfer_refused(std::move(*output.transfer_refused));
  for (const raft::Envelope& envelope : output.messages) answer(envelope);
  if (output.persist) {
    writes_.push_back(std::move(*output.persist));
    if (!slow_disk) loop.post([this] { finish_writes(); });
  }
  committed.insert(committed.end(), output.committed.begin(), output.committed.end());
}

void TestRaft::answer(const raft::Envelope& sent) {
  if (silent.contains(sent.to) || members.find(sent.to) == nullptr) return;
  std::optional<raft::Message> reply;
  if (const auto* vote = std::get_if<raft::VoteRequest>(&sent.message)) {
    reply = raft::VoteReply{.term = vote->term, .pre = vote->pre, .granted = true};
  } else if (const auto* append = std::get_if<raft::AppendRequest>(&sent.message)) {
    reply =
        raft::AppendReply{.term = append->term, .accepted = true, .match = append->prev_index + append->entries.size()};
  } else if (const auto* beat = std::get_if<raft::Heartbeat>(&sent.message); beat != nullptr && beat->round != 0) {
    reply = raft::HeartbeatReply{.term = beat->term, .round = beat->round};
  }
  if (!reply) return;
  loop.post([this, from = sent.to, reply = std::move(*reply)]() mutable { receive(from, std::move(reply)); });
}

void TestRaft::call(MemberId to, CallKind kind, peer::Priority /*priority*/, Blob payload, Duration /*timeout*/,
                    Function<void(Result<Blob>)> done) {
  calls.push_back({.to = to, .kind = kind, .payload = std::move(payload), .done = std::move(done)});
}

void TestRaft::call_leader(CallKind kind, peer::Priority priority, Blob payload, Duration timeout,
                           Function<void(Result<Blob>)> done) {
  call(driver.status().leader, kind, priority, std::move(payload), timeout, std::move(done));
}

Proposal proposal_of(uint64_t request, std::string_view key, uint64_t order_epoch) {
  return {.request = request,
          .command = store::encode(store::Command{.header = {}, .body = store::Put{.key = key, .value = "v"}}),
          .order_epoch = order_epoch};
}

}  // namespace witan::node::testing
