// The reserve above the memory quota (core S3), for clients that must write in order to free memory.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "core/node/client.h"
#include "core/store/command.h"
#include "foundation/base/function.h"

namespace witan::api {

// Returns the size of the reserve in bytes.
int64_t reserve_of(int64_t quota_bytes);

// The parts of a node::Caller that must last until a second proposal.
struct ReserveUser {
  std::string subject;  // core/auth/judge.h
  node::Requester requester;
  std::string remote{};
  std::shared_ptr<const auth::TriedCaller> tried{};

  node::Caller caller() const {
    node::Caller out = node::Caller::of(subject, requester);
    out.remote = remote;
    out.tried = tried;
    return out;
  }
};

// Proposes `body`, which is a Txn or a LeaseGrant. A command that the alarm NOSPACE has refused is proposed again with
// `despite_quota`, unless the reserve is used up. `client` must outlive the call of `done`.
void propose_with_reserve(node::Client& client, const ReserveUser& user, const store::Body& body,
                          Function<void(node::Outcome)> done);

}  // namespace witan::api
