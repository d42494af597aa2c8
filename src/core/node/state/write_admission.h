// WriteAdmission: the steps of a write before it is proposed. Answers a write without rights (core C7), computes the
// cost of a write (core P7), and reserves the memory of its reply (core P5). Runs on the state's loop.
#pragma once

#include <memory>

#include "core/node/state/long_work.h"
#include "core/node/state/proposer.h"
#include "core/node/state/read_queue.h"
#include "core/node/state/subscribers.h"
#include "core/store/store.h"
#include "foundation/env/cluster_time.h"

namespace witan::node {

class WriteAdmission {
 public:
  // The references outlive this object.
  struct Parts {
    env::Loop& loop;
    const std::unique_ptr<store::Store>& store;  // a snapshot may replace the store
    const raft::Status& raft_status;
    Subscribers& subscribers;
    ReadQueue& reads;
    LongWork& long_work;
    Proposer& proposer;
    const env::ClusterTime& time;
  };
  explicit WriteAdmission(const Parts& parts) : parts_(parts) {}

  // Passes the write to the proposer, now or later, or answers the write. The caller then calls Proposer::send().
  void admit(ClientId client, const Arrival& arrival, ProposalRequest&& request);

 private:
  // Returns the failure that the write would have in the present state for a missing right.
  store::Failure denial_of(const ProposalRequest& request) const;
  // Judges the write again when the state has all acknowledged changes of rights.
  void confirm_denial(ClientId client, const Arrival& arrival, ProposalRequest request);
  // Computes the cost, and waits for the memory of a large reply.
  void propose(ClientId client, const Arrival& arrival, ProposalRequest&& request);
  void answer(ClientId client, ProposalRequest request, Outcome outcome);

  Parts parts_;
};

}  // namespace witan::node
