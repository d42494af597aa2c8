#include "client/connection/registration.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/connection/backoff.h"
#include "client/connection/error_kind.h"
#include "foundation/base/guard.h"
#include "foundation/env/timer.h"

namespace witan::client {
namespace {

constexpr Duration kRegistrationTimeout = seconds(5);  // of one request
constexpr Duration kSuccessorPoll = milliseconds(10);

// The value of a fence is a number in hexadecimal digits: the revision at which the registration began, and then its
// token. The values of later registrations are therefore higher. Release 0.1 writes only a token.
constexpr size_t kFenceDigits = 16;  // of each part

registry::Check check_for(const registry::Service& service, std::string_view kind) {
  return {.node = service.node, .id = fmt::format("{}:{}", kind, service.id), .service_id = service.id};
}

Result<> validate_entry(const registry::Service& service, const registry::Check& probed) {
  if (service.address.empty() || env::Address{service.address}.is_wildcard()) {
    return fail(Code::Invalid, "the instance needs an address that other machines can reach");
  }
  if (service.weight == 0) return fail(Code::Invalid, "the weight of an instance must be 1 to 65535");
  TRY(registry::decode_service({key_of(service)}, registry::encode(service)));
  TRY(registry::decode_check({key_of(probed)}, registry::encode(probed)));
  return {};
}

// The key that a range of the transaction has read; empty if the key does not exist.
KeyValue key_read(const TxnResponse& response, size_t index) {
  const RangeResponse* range = response.range(index);
  return range == nullptr || range->kvs.empty() ? KeyValue() : range->kvs.front();
}

}  // namespace

// Each attempt reads the fence and the instance, and then writes if both keys are unchanged. The fence of the lease
// that owns the instance tells whether the instance belongs to a successor.
class Registration::Writer {
 public:
  Writer(Session& session, RegistrationEntry entry)
      : session_(session), api_(session.api()), service_(std::move(entry.service)),
        token_(fmt::format("{:0{}x}", entry.token, kFenceDigits)), reported_(check_for(service_, "status")),
        probed_(check_for(service_, "service")), slot_(session.instance_slots().at(key_of(service_))),
        pause_(api_.loop()) {
    if (entry.has_default_node) default_node_ = service_.node;
    reported_.status = entry.status;
    probed_.probe = std::move(entry.probe);
    if (auto valid = validate_entry(service_, probed_); !valid) invalid_ = valid.error();
    set_starting(!invalid_);
  }

  void start(Session::ListenerId listener) {
    listener_ = listener;
    restart();
  }
  // Ignores the requests of the previous lease from now on.
  void restart() {
    release_instance();
    lease_ = session_.lease();
    pause_.cancel();
    busy_ = keep_fence_ = false;
    written_ = 0;
    outcome_ = {};
    proceed();
  }
  void close() {
    closed_ = true;
    set_starting(false);
    release_ = api_.releases().begin();
    ++wanted_;
    proceed();
  }
  void set_status(registry::Status status, std::string output) {
    if (status == reported_.status && output == reported_.output) return;
    reported_.status = status;
    reported_.output = std::move(output);
    ++wanted_;
    proceed();
  }
  void confirm(Duration timeout, Function<void(Result<>)> done);
  // The session gets no lease.
  void on_refused(const Error& error) { answer_up_to(wanted_, error); }
  // Marks the instance as leaving, so that the guards of callers do not take its deletion for an expiry. None if this
  // registration has written nothing under the present lease.
  std::optional<TxnRequest> farewell() const;

 private:
  struct Waiter {
    explicit Waiter(env::Loop& loop) : timer(loop) {}

    env::Timer timer;
    uint64_t version = 0;
    Function<void(Result<>)> done;
  };

  // On a private node, the key begins with the service, so that a right can cover the fences of one service.
  std::string fence_key(LeaseId lease) const {
    const std::string owner =
        service_.has_private_node() ? registry::segment(service_.name) + registry::kPrivateNodeMark : "";
    return fmt::format("{}writers/{}{:x}/{}", registry::kRoot, owner, lease,
                       key_of(service_).substr(registry::kServices.size()));
  }
  std::string fence_key() const { return fence_key(lease_); }
  std::string fence_value() const { return fmt::format("{:0{}x}{}", begun_, kFenceDigits, token_); }
  bool is_own(const KeyValue& fence) const { return fence.value.ends_with(token_); }
  RequestOp put(std::string key, std::string value) const {
    return {PutRequest{.key = std::move(key), .value = std::move(value), .lease = lease_}};
  }
  static RequestOp erase(std::string key) { return {DeleteRangeRequest{.key = std::move(key)}}; }

  // Calls check_deletion() when the session finds that the instance with this create revision is gone.
  void hold_instance(Revision created);
  void release_instance() { session_.held_keys().remove(key_of(service_), std::exchange(held_instance_, 0)); }
  // Registers again, unless the instance was deregistered.
  void check_deletion(Revision created);
  void set_starting(bool is_starting) {
    if (is_starting != is_starting_) is_starting ? ++slot_->starting : --slot_->starting;
    is_starting_ = is_starting;
  }
  void proceed();
  void on_read(const TxnResponse& read);
  bool is_successor(const KeyValue& instance, const KeyValue& its_fence) const;
  void write(const KeyValue& fence, const KeyValue& instance);
  void finish(uint64_t version, Result<> outcome);
  std::vector<RequestOp> additions(const KeyValue& fence, const KeyValue& instance) const;
  std::vector<RequestOp> deletions(const KeyValue& fence, const KeyValue& instance) const;
  void send(const TxnRequest& request, Function<void(const TxnResponse&)> on_success, Task on_not_done = nullptr);
  void on_error(const Error& error);
  // True if `error` denies a node that the program has not named, and no write can have reached that node.
  bool may_change_node(const Error& error) const {
    return !default_node_.empty() && last_used_ == 0 && error_kind(error) == ErrorKind::PermissionDenied;
  }
  void set_node(const std::string& node) { service_.node = reported_.node = probed_.node = node; }
  void answer(uint64_t waiter, Duration delay, Result<> result);
  void answer_up_to(uint64_t version, const Result<>& result);

  Session& session_;
  Api& api_;
  registry::Service service_;
  std::string default_node_;  // empty: the program has named its node
  const std::string token_;   // the end of the value of the fence
  registry::Check reported_;  // the program sets its status
  registry::Check probed_;    // a member sets its status
  const std::shared_ptr<InstanceSlot> slot_;
  bool is_starting_ = false;  // counts in InstanceSlot::starting
  std::optional<Error> invalid_;
  Session::ListenerId listener_ = 0;
  LeaseId lease_ = 0;
  uint64_t wanted_ = 1;         // the version of the state that the program asks for
  uint64_t written_ = 0;        // the version that was written under lease_, or given up because of a successor
  Result<> outcome_;            // of written_
  Revision begun_ = 0;          // the revision of the read before the first write that may have been executed
  LeaseId last_used_ = 0;       // the lease of the last write that may have been executed; 0: begun_ can still rise
  Revision held_instance_ = 0;  // its create revision
  bool closed_ = false;
  bool has_said_farewell_ = false;
  bool busy_ = false;        // a request or a pause is in progress
  bool keep_fence_ = false;  // a late request may exist that would succeed if the fence were deleted
  std::map<uint64_t, Waiter> waiters_;
  uint64_t last_waiter_ = 0;
  Releases::UnderWay release_;  // from close() on
  env::Timer pause_;
  Backoff backoff_;
  Guard guard_;
};

// May destroy the writer.
void Registration::Writer::proceed() {
  if (busy_) return;
  if (invalid_ || lease_ == 0 || written_ == wanted_) {
    if (closed_) session_.unlisten(listener_);
    return;
  }
  busy_ = true;
  // A successor replaces the instance in one revision, so a deletion before that would only cause a gap.
  if (closed_ && last_used_ == lease_ && slot_->starting > 0) {
    return pause_.start(kSuccessorPoll, [this] {
      busy_ = false;
      proceed();
    });
  }
  TxnRequest request;
  request.success = {{RangeRequest{.key = fence_key()}}, {RangeRequest{.key = key_of(service_)}}};
  // The farewell gets one attempt, because etcd refuses a put at a full quota, but no deletion.
  if (std::optional<TxnRequest> last = closed_ && !has_said_farewell_ ? farewell() : std::nullopt) {
    has_said_farewell_ = true;
    return api_.txn(*last, kRegistrationTimeout, guard_.wrap([this, lease = lease_](const Result<TxnResponse>&) {
      if (lease != lease_) return;
      busy_ = false;
      proceed();
    }));
  }
  send(request, [this](const TxnResponse& read) { on_read(read); });
}

std::optional<TxnRequest> Registration::Writer::farewell() const {
  if (lease_ == 0 || last_used_ != lease_) return {};
  registry::Service leaving = service_;
  leaving.leaving = true;
  return TxnRequest{.compare = {Compare::value(fence_key(), CompareResult::Equal, fence_value()),
                                Compare::lease(key_of(service_), CompareResult::Equal, lease_)},
                    .success = {put(key_of(service_), registry::encode(leaving))},
                    .use_reserve = true};
}

void Registration::Writer::hold_instance(Revision created) {
  if (closed_ || held_instance_ == created) return;
  release_instance();
  held_instance_ = created;
  session_.held_keys().add(key_of(service_), created,
                           guard_.wrap([this] { check_deletion(std::exchange(held_instance_, 0)); }));
}

// A deregistration through Consul's API, and the end of a successor, delete the instance with its checks and leave the
// fence. The deletion of a prefix either leaves the check, too, or takes all three keys.
void Registration::Writer::check_deletion(Revision created) {
  const TxnRequest is_deregistered{.compare = {Compare::create_revision(fence_key(), CompareResult::Greater, 0),
                                               Compare::create_revision(key_of(reported_), CompareResult::Equal, 0)}};
  api_.txn(is_deregistered, kRegistrationTimeout,
           guard_.wrap([this, created, lease = lease_](const Result<TxnResponse>& response) {
             if (lease != lease_ || closed_ || held_instance_ != 0) return;
             if (!response) return hold_instance(created);  // the next renewal asks again
             if (response->succeeded) return;
             ++wanted_;
             proceed();
           }));
}

void Registration::Writer::on_read(const TxnResponse& read) {
  const KeyValue fence = key_read(read, 0);
  const KeyValue instance = key_read(read, 1);
  // The revision falls if the cluster is restored from a backup.
  if (last_used_ == 0 || read.header.revision < begun_) begun_ = read.header.revision;
  if (closed_ || last_used_ == 0 || instance.mod_revision == 0) return write(fence, instance);
  auto decide = [this, fence, instance](const KeyValue& its_fence) {
    if (closed_ || !is_successor(instance, its_fence)) return write(fence, instance);
    finish(wanted_, fail(Code::Exists, fmt::format("a later registration has replaced the instance {}", service_.id)));
  };
  if (instance.lease == lease_) return decide(fence);
  TxnRequest request;
  request.success = {{RangeRequest{.key = fence_key(instance.lease)}}};
  send(request, [decide = std::move(decide)](const TxnResponse& second) { decide(key_read(second, 0)); });
}

bool Registration::Writer::is_successor(const KeyValue& instance, const KeyValue& its_fence) const {
  if (is_own(its_fence)) return false;
  if (its_fence.value.size() == 2 * kFenceDigits) return its_fence.value > fence_value();
  // A lease with many keys can lose its fence before its instance (core L4b).
  if (its_fence.mod_revision == 0 && instance.lease == last_used_) return false;
  return instance.mod_revision > begun_;
}

void Registration::Writer::write(const KeyValue& fence, const KeyValue& instance) {
  if (fence.mod_revision != 0 && !is_own(fence)) keep_fence_ = true;
  if (closed_ && is_own(fence)) release_instance();  // a successor in this session holds the same key
  TxnRequest request;
  request.compare = {Compare::mod_revision(fence_key(), CompareResult::Equal, fence.mod_revision),
                     Compare::mod_revision(key_of(service_), CompareResult::Equal, instance.mod_revision)};
  const bool registered = is_own(fence) && instance.lease == lease_;
  request.success = closed_ ? deletions(fence, instance) : additions(fence, instance);
  request.use_reserve = closed_ || registered;  // a full quota must not hide a new status or the end of the instance
  const LeaseId used_before = std::exchange(last_used_, lease_);
  send(
      request,
      [this, used_before, adds = !closed_, version = wanted_,
       created = instance.create_revision](const TxnResponse& written) {
        if (used_before == 0 && !default_node_.empty() && service_.node != default_node_)
          api_.troubles().on_refusal_avoided();
        if (adds) {
          slot_->token = token_;
          slot_->probe = registry::encode(probed_);
        }
        hold_instance(created != 0 ? created : written.header.revision);
        finish(version, {});
      },
      [this, used_before] { last_used_ = used_before; });
}

// May destroy the writer.
void Registration::Writer::finish(uint64_t version, Result<> outcome) {
  set_starting(false);
  written_ = version;
  outcome_ = std::move(outcome);
  busy_ = false;
  backoff_.reset();
  answer_up_to(version, outcome_);
  proceed();
}

// The result of a probe stays if the instance is registered already, or if its predecessor in this session has the same
// probe. A registered instance gets only the new status.
std::vector<RequestOp> Registration::Writer::additions(const KeyValue& fence, const KeyValue& instance) const {
  std::vector<RequestOp> ops = {put(fence_key(), fence_value()), put(key_of(reported_), registry::encode(reported_))};
  const bool has_instance = instance.lease == lease_;
  if (has_instance && is_own(fence)) return ops;
  const std::string probe = registry::encode(probed_);
  const bool inherits_probe = has_instance && slot_->probe == probe && fence.value.ends_with(slot_->token);
  if (!inherits_probe)
    ops.push_back(probed_.probe.uses_network() ? put(key_of(probed_), probe) : erase(key_of(probed_)));
  ops.push_back(put(key_of(service_), registry::encode(service_)));
  return ops;
}

std::vector<RequestOp> Registration::Writer::deletions(const KeyValue& fence, const KeyValue& instance) const {
  const RequestOp fence_op = keep_fence_ ? put(fence_key(), fence.value) : erase(fence_key());
  const bool replaced = !is_own(fence) || (instance.mod_revision != 0 && instance.lease != lease_);
  if (replaced) return {fence_op};
  return {fence_op, erase(key_of(service_)), erase(key_of(reported_)), erase(key_of(probed_))};
}

void Registration::Writer::send(const TxnRequest& request, Function<void(const TxnResponse&)> on_success,
                                Task on_not_done) {
  auto done = [this, lease = lease_, next = std::move(on_success),
               not_done = std::move(on_not_done)](const Result<TxnResponse>& response) mutable {
    if (lease != lease_) return;
    if (response && response->succeeded) return next(*response);
    if (not_done && (response || certainly_not_done(response.error()))) not_done();
    // The rights on one service cover only its private nodes.
    if (!response && may_change_node(response.error()) && service_.node == default_node_) {
      set_node(service_.name + registry::kPrivateNodeMark + default_node_);
      busy_ = false;
      return proceed();
    }
    pause_.start(api_.pause(backoff_), [this] {
      busy_ = false;
      proceed();
    });
    if (!response) on_error(response.error());
  };
  api_.txn(request, kRegistrationTimeout, guard_.wrap(std::move(done)));
}

void Registration::Writer::on_error(const Error& error) {
  set_starting(false);
  if (!certainly_not_done(error)) {
    keep_fence_ = true;
  } else if (error.code == Code::NotFound) {
    session_.check(lease_);
  } else if (may_change_node(error)) {
    set_node(default_node_);  // both nodes were denied, and later rights may cover either
    answer_up_to(wanted_, error);
  } else if (error_kind(error) == ErrorKind::PermissionDenied && !service_.has_private_node()) {
    const std::string advice = fmt::format("with the rights on one service, the node must begin with {}{}",
                                           service_.name, registry::kPrivateNodeMark);
    answer_up_to(wanted_, fail(error.code, fmt::format("{}; {}", error.message, advice)));
  } else if (error.code != Code::Unavailable) {
    answer_up_to(wanted_, error);
  }
}

void Registration::Writer::confirm(Duration timeout, Function<void(Result<>)> done) {
  const uint64_t id = ++last_waiter_;
  Waiter& waiter = waiters_.try_emplace(id, api_.loop()).first->second;
  waiter.version = wanted_;
  waiter.done = std::move(done);
  if (invalid_) return answer(id, Duration::zero(), *invalid_);
  if (written_ == wanted_ && session_.holds(lease_)) return answer(id, Duration::zero(), outcome_);
  answer(id, timeout, fail(Code::Timeout, fmt::format("no server has confirmed the instance {} yet", service_.id)));
}

// Replaces the earlier answer of the waiter.
void Registration::Writer::answer(uint64_t waiter, Duration delay, Result<> result) {
  waiters_.at(waiter).timer.start(
      delay, [this, waiter, result = std::move(result)] { waiters_.extract(waiter).mapped().done(result); });
}

void Registration::Writer::answer_up_to(uint64_t version, const Result<>& result) {
  for (const auto& [id, waiter] : waiters_) {
    if (waiter.version <= version) answer(id, Duration::zero(), result);
  }
}

Registration::Registration(Session& session, RegistrationEntry entry)
    : writer_(std::make_shared<Writer>(session, std::move(entry))) {
  const auto restart = [writer = writer_](LeaseId) { writer->restart(); };
  const auto refuse = [writer = writer_](const Error& error) { writer->on_refused(error); };
  writer_->start(session.listen(
      {.on_lost = restart, .on_granted = restart, .on_refused = refuse, .last_write = [writer = writer_] {
         return writer->farewell();
       }}));
}

Registration::~Registration() { writer_->close(); }

void Registration::set_status(registry::Status status, std::string output) {
  output.resize(std::min<size_t>(output.size(), registry::kMaxOutput));
  writer_->set_status(status, std::move(output));
}

void Registration::confirm(Duration timeout, Function<void(Result<>)> done) {
  writer_->confirm(timeout, std::move(done));
}

}  // namespace witan::client
