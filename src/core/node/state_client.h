// StateClient: the part of Client that follows, reads and changes a store. A member implements it, and so does the
// private store of a client agent. The rules on loops and on order at the top of client.h apply.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "core/node/caller.h"
#include "core/node/change_listener.h"
#include "core/node/member_change.h"
#include "core/node/member_progress.h"
#include "core/node/outcome.h"
#include "core/store/command.h"
#include "core/store/types.h"
#include "foundation/base/function.h"

namespace witan::node {

enum class Consistency : uint8_t {
  Linearizable,  // reflects every write that any member acknowledged before the read
  Local,         // reflects the present state of this member
};

// Options of a read that may take many turns of the loop.
struct LongRead {
  // If this pointer has expired, the remaining work is dropped and the read is refused.
  std::optional<std::weak_ptr<const void>> wanted;
  // If the answer comes later, `placed` runs at the place in the sequence of changes and replies (core F1) whose state
  // the answer shows.
  Task placed;
};

struct LeaseRenewal {
  int64_t ttl_ms = 0;  // 0: the lease does not exist, perhaps because it has expired
};
class StateClient {
 public:
  virtual ~StateClient() = default;

  // Constant while the process runs.
  virtual uint64_t cluster_id() const = 0;

  // Sets the receiver of changes. Nothing is delivered before the first call. The listener must outlive the client.
  virtual void listen(ChangeListener& listener) = 0;
  // Names the keys whose changes the listener needs at once; at first these are all keys. Other changes do not wake the
  // loop: they are delivered before its next event, and after about a second at the latest (core F6).
  // NOLINTNEXTLINE(performance-unnecessary-value-param): the overrides keep the ranges
  virtual void wake_for(std::vector<store::KeyRange> /*ranges*/) {}
  // Adds a range to the ranges of wake_for().
  // NOLINTNEXTLINE(performance-unnecessary-value-param): the overrides keep the range
  virtual void wake_also_for(store::KeyRange /*range*/) {}
  // The newest view that was delivered to this loop.
  virtual View view() const = 0;
  // The newest judgement of the member's progress that was delivered to this loop.
  virtual MemberProgress progress() const { return {}; }
  // False if sync() would probably wait in vain.
  bool has_working_leader() const { return view().leader != kNoMember && progress().serves(); }
  // The newest users and rights that were delivered to this loop. Valid until the next delivery.
  virtual const auth::Judge& judge() const = 0;
  // Notes a finding of a trial for a request that the API judges itself. Has no effect outside a trial.
  virtual void note_missing(const auth::TriedCaller& /*caller*/, const auth::MissingRight& /*missing*/) {}

  // Replicates `body`. `done` runs after this member has applied the command. The views in the body are not needed
  // after the call. Without a leader the command waits for one. Only the creation or attachment of a session fails at
  // once, because the session's timeout runs and its client can connect to another member.
  // The command is refused if Caller::requester gives up before the command has left this member (core P6).
  virtual void propose(const Caller& caller, const store::Body& body, Function<void(Outcome)> done) = 0;
  // Evaluates `body`, a Range or a Txn that contains only ranges, without the log. Long ranges are read in slices at
  // one revision.
  virtual void read(const Caller& caller, const store::Body& body, Consistency consistency, LongRead options,
                    Function<void(Answer<Done>)> done) = 0;
  void read(const Caller& caller, const store::Body& body, Consistency consistency, Function<void(Answer<Done>)> done) {
    read(caller, body, consistency, {}, std::move(done));
  }
  // Runs `done` after this member has applied all writes that were acknowledged anywhere before the call (ReadIndex).
  virtual void sync(Function<void(Answer<store::Revision>)> done) = 0;

  virtual void renew_lease(const Caller& caller, store::LeaseId id, store::LeaseKind kind,
                           Function<void(Answer<LeaseRenewal>)> done) = 0;
  // Lists the members of the last committed configuration that is not a joint one, as applied on this member.
  virtual void settled_members(Function<void(Answer<std::vector<MemberInfo>>)> done) = 0;
};

}  // namespace witan::node
