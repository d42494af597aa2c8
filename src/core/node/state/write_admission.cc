#include "core/node/state/write_admission.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>
#include <variant>

namespace witan::node {

namespace {

// The unit of cost is one byte of a command, which is copied, written and sent. The other work is converted to bytes
// by its CPU time.
constexpr size_t kCostOfOperation = 1024;
constexpr size_t kCostOfDeletedKey = 256;
constexpr size_t kCostOfScannedKey = 16;
// The memory of a key in a reply. Larger values are shared with the store.
constexpr size_t kBytesOfReturnedKey = 256;

// The work that ranges cause. Both branches of a transaction count, because the branch is not known yet.
struct RangeWork {
  void add(const store::Put& /*put*/) {}
  void add(const store::DeleteRange& erase) {
    const size_t keys = store.count(erase.range);
    cost += keys * kCostOfDeletedKey;
    if (erase.want_previous) returned_keys += keys;
  }
  void add(const store::Range& range) {
    if (range.count_only) return;
    const size_t keys = store.count(range.range);
    cost += keys * kCostOfScannedKey;
    returned_keys += range.limit > 0 ? std::min(keys, static_cast<size_t>(range.limit)) : keys;
  }
  void add(const store::Txn& txn) {
    for (const store::Compare& compare : txn.compares) cost += store.count(compare.range) * kCostOfScannedKey;
    for (const auto* branch : {&txn.success, &txn.failure}) {
      for (const store::Operation& operation : *branch)
        std::visit([this](const auto& what) { add(what); }, operation.what);
    }
  }

  const store::Store& store;
  size_t cost = 0;
  size_t returned_keys = 0;
};

RangeWork range_work_of(const ProposalRequest& request, const store::Store& store) {
  RangeWork work{store};
  if (!request.shape.has_ranges || request.sender.is_member()) return work;
  const Result<store::Command> command = store::decode(request.command.view());
  if (!command) return work;
  if (const auto* const txn = std::get_if<store::Txn>(&command->body)) work.add(*txn);
  if (const auto* const erase = std::get_if<store::DeleteRange>(&command->body)) work.add(*erase);
  return work;
}

}  // namespace

void WriteAdmission::admit(ClientId client, const Arrival& arrival, ProposalRequest&& request) {
  if (denial_of(request)) return confirm_denial(client, arrival, std::move(request));
  propose(client, arrival, std::move(request));
}

// Other writes of a session must not wait here, because later requests of the session would overtake them.
store::Failure WriteAdmission::denial_of(const ProposalRequest& request) const {
  const bool may_wait = request.session == store::LeaseId(0) || request.shape.expects_denial;
  if (!parts_.store->access()->settings.enabled || !may_wait || request.sender.is_member()) return {};
  const Result<store::Command> command = store::decode(request.command.view());
  return command ? parts_.store->foresee_denial(*command, parts_.time.now(parts_.loop)) : store::Failure();
}

void WriteAdmission::confirm_denial(ClientId client, const Arrival& arrival, ProposalRequest request) {
  parts_.reads.confirm(
      [this, client, arrival, request = std::move(request)](const Answer<raft::Index>& current) mutable {
        if (!current) return answer(client, std::move(request), NotApplied{Refusal::NoLeader, current.error().message});
        if (const store::Failure denial = denial_of(request)) {
          const store::Reply reply{.revision = parts_.store->revision(), .failure = denial};
          return answer(client, std::move(request), Done{reply, parts_.raft_status.term.value});
        }
        propose(client, arrival, std::move(request));
        parts_.proposer.send();
      });
}

void WriteAdmission::propose(ClientId client, const Arrival& arrival, ProposalRequest&& request) {
  const RangeWork ranges = range_work_of(request, *parts_.store);
  const size_t cost = request.command.size() + request.shape.operations * kCostOfOperation + ranges.cost;
  const size_t reply_bytes = ranges.returned_keys * kBytesOfReturnedKey;
  if (reply_bytes <= env::MemoryBudget::kSmall)
    return parts_.proposer.propose(client, arrival, std::move(request), cost);

  const std::string sender = request.sender.name;
  auto is_wanted = [requester = request.requester] { return !requester.has_left(); };
  auto start = [this, client, arrival, cost, request = std::move(request)](Result<env::Reservation> memory) mutable {
    if (!memory) return answer(client, std::move(request), refusal_of_wait(memory.error()));
    request.done = [memory = std::move(*memory), done = std::move(request.done)](Outcome outcome) mutable {
      if (auto* const applied = std::get_if<Done>(&outcome)) applied->memory = std::move(memory);
      done(std::move(outcome));
    };
    parts_.proposer.propose(client, arrival, std::move(request), cost);
    parts_.proposer.send();
  };
  parts_.long_work.reservations().add(sender, {reply_bytes, std::move(is_wanted), std::move(start)});
}

void WriteAdmission::answer(ClientId client, ProposalRequest request, Outcome outcome) {
  parts_.subscribers.deliver(client, ProposalReply{std::move(request.done), std::move(outcome)});
}

}  // namespace witan::node
