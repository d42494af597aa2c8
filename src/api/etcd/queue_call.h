// QueueCall: base class of Lock and Campaign. A call enters a queue by creating a key under the queue's prefix, and
// waits until all keys created earlier are deleted. etcd runs its client library inside the server for this
// (client/v3/concurrency); QueueCall uses the member's own change stream.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "api/etcd/call.h"
#include "api/etcd/service.h"
#include "api/etcd/watch_hub.h"
#include "core/auth/rights.h"
#include "core/store/command.h"
#include "foundation/base/function.h"

namespace witan::api::etcd {

// TTL of the lease that the server grants if the client gives none.
inline constexpr int64_t kSessionTtlMs = 60'000;

// "<name>/": prefix of the keys of the holder and of all waiting calls.
std::string queue_prefix(std::string_view name);
// Key of a lease in the queue: the prefix and the lease id in hexadecimal, with a minus sign if negative (Go's %x).
std::string queue_key(std::string_view prefix, int64_t lease);

// A key prefix and reads of its range. The returned ranges point into the Prefix, which must outlive them.
class Prefix {
 public:
  Prefix() = default;
  explicit Prefix(std::string text) : text_(std::move(text)), end_(auth::end_of_prefix(text_)) {}
  const std::string& text() const { return text_; }
  store::KeyRange range() const { return {text_, end_}; }
  // Reads the key with the lowest create revision: the holder.
  store::Range first_created() const;
  // Reads the key with the highest create revision below `revision`: the predecessor in the queue.
  store::Range last_created_before(store::Revision revision) const;

 private:
  store::KeyRangeView view() const { return {.begin = text_, .end = end_}; }
  std::string text_;
  std::string end_;
};

// Replaces the code of an error by Unknown and keeps its text. Lock and Election return errors like this, because
// errors lose their codes in the client library that etcd runs inside the server.
Status without_code(Status status);
// Returns the result of a proposal or read. If it failed, fails the call without the error's code and returns null.
// `Outcome` is node::Outcome or node::Answer<node::Done>.
template <class OutcomeOrAnswer>
const node::Done* settle_without_code(Service& service, CallKey call, const OutcomeOrAnswer& outcome);

// Calls `then` with `lease`, or with a new lease of kSessionTtlMs if `lease` is 0. If the grant fails, `then` gets the
// status to answer with.
void with_session(Service& service, CallKey call, int64_t lease, Function<void(std::expected<int64_t, Status>)> then);

// Deletes `key` if its create revision is `created`. The result is ignored. The member itself deletes the key, so that
// a caller who has lost its rights leaves the queue, too.
void delete_created_at(Service& service, std::string_view key, store::Revision created);

// The state of a queue just after a call has entered it.
struct QueueEntry {
  const store::KeyVersion* existing = nullptr;  // the call's key, if its lease was in the queue before
  const store::KeyVersion* holder = nullptr;    // the first key of the queue
};

// A call that waits in a queue. The call may end at any step, and its key is then deleted, also if the put of the key
// is answered only after the call has ended. Tests: Queue.CancelledCallLeavesTheQueue,
// Queue.ACallCancelledBeforeItsPutIsAnsweredLeavesNoKey.
class QueueCall : public StreamHandler, private ChangeSink {
 public:
  QueueCall(Service& service, CallKey call) : service_(service), call_(call) {}
  ~QueueCall() override;
  void on_cancel() override;
  void on_access() override;
  // Deletes the call's key and fails the call, without the error's code.
  void leave(const Status& status);

 protected:
  // The steps of a call, in this order. Each may fail the call instead.
  // 1. Puts `value` under the lease's key in the queue of `name`, unless the key exists. If `lease` is 0, a lease is
  //    granted first.
  void enter(std::string_view name, int64_t lease, std::string value);
  // 2. The key exists, created now or by an earlier call. The implementation calls wait() or answers at once. `entry`
  // is
  //    valid during the call.
  virtual void on_entered(const node::Done& done, const QueueEntry& entry) = 0;
  // 3. Waits until all keys created earlier are deleted.
  void wait();
  // 4. All earlier keys are deleted, and a linearizable read has confirmed that the call's own key still exists (etcd
  //    #11456).
  virtual void on_turn(const node::Done& done) = 0;
  // The error for a call whose key was deleted while it waited, because its lease ended.
  virtual Error expired() const = 0;

  Service& service() { return service_; }
  CallKey call() const { return call_; }
  const std::string& key() const { return key_; }
  int64_t lease() const { return lease_; }
  store::Revision created() const { return created_; }
  // Returns a callback that runs `step(self, done)` if the call is still open. If the read or proposal failed, the call
  // leaves the queue.
  template <class Step>
  auto then(Step step);

 private:
  void on_events(uint64_t token, std::span<const EventRef> events) override;
  void on_detached(uint64_t token, store::Revision from) override;
  void put(int64_t lease, std::string_view value);
  void on_put(const node::Outcome& outcome);
  void on_predecessor(const node::Done& done);
  void confirm();

  Service& service_;
  const CallKey call_;
  Prefix prefix_;
  std::string key_;
  std::string predecessor_;
  int64_t lease_ = 0;
  store::Revision created_;  // create revision of the call's key; 0: the key does not exist
  WatchHub::AttachmentId attachment_ = 0;
};

inline const node::Done& done_of(const node::Outcome& outcome) { return std::get<node::Done>(outcome); }
inline const node::Done& done_of(const node::Answer<node::Done>& answer) { return *answer; }

template <class OutcomeOrAnswer>
const node::Done* settle_without_code(Service& service, CallKey call, const OutcomeOrAnswer& outcome) {
  std::optional<Status> error = error_of(outcome);
  if (!error) return &done_of(outcome);
  service.fail(call, without_code(*std::move(error)));
  return nullptr;
}

template <class Step>
auto QueueCall::then(Step step) {
  return [&service = service_, call = call_, step](const auto& outcome) {
    auto* self = static_cast<QueueCall*>(service.transport().handler(call));
    if (self == nullptr) return;
    if (const auto error = error_of(outcome)) return self->leave(*error);
    step(*self, done_of(outcome));
  };
}

}  // namespace witan::api::etcd
