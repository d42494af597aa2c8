// v3lockpb.Lock. In etcd: server/etcdserver/api/v3lock/lock.go on top of client/v3/concurrency/mutex.go.
#include <string>

#include "api/etcd/handlers.h"
#include "api/etcd/lower.h"
#include "api/etcd/queue_call.h"
#include "core/serving/member_keys.h"
#include "foundation/proto/etcd/lock.pb.h"

namespace witan::api::etcd {
namespace {

class LockCall final : public QueueCall {
 public:
  using QueueCall::QueueCall;

  void on_message(std::string_view message) override {
    v3lockpb::LockRequest request;
    if (started_ || !service().parse(call(), message, request)) return;
    started_ = true;
    enter(request.name(), request.lease(), "");
  }

 private:
  void on_entered(const node::Done& done, const QueueEntry& entry) override {
    const bool is_holder = entry.holder == nullptr || entry.holder->version->create_revision == created();
    is_holder ? answer(done.reply.revision, done.term) : wait();
  }

  void on_turn(const node::Done& done) override {
    answer(std::get<store::RangeResult>(done.reply.result).revision, done.term);
  }

  Error expired() const override { return Error::SessionExpired; }

  void answer(store::Revision revision, uint64_t term) {
    v3lockpb::LockResponse response;
    fill(*response.mutable_header(), service().header(revision, term));
    response.set_key(key());
    service().reply(call(), response);
  }

  bool started_ = false;
};

}  // namespace

std::unique_ptr<StreamHandler> lock_lock(Service& service, CallKey call) {
  return std::make_unique<LockCall>(service, call);
}

void lock_unlock(Service& service, CallKey call, std::string_view message) {
  v3lockpb::UnlockRequest request;
  if (!service.parse(call, message, request)) return;
  if (request.key().empty()) return service.fail(call, without_code(status_of(Error::EmptyKey)));
  if (!client_may_delete(request.key())) return service.fail(call, Error::MemberKey);
  const store::DeleteRange body{.range = {.begin = request.key(), .single = true}};
  service.client().propose(service.writer(call), body, [&service, call](const node::Outcome& outcome) {
    const node::Done* done = settle_without_code(service, call, outcome);
    if (done == nullptr) return;
    v3lockpb::UnlockResponse response;
    fill(*response.mutable_header(), service.header(done->reply.revision, done->term));
    service.reply(call, response);
  });
}

}  // namespace witan::api::etcd
