#include "client/registration.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/guard.h"
#include "client/backoff.h"
#include "env/timer.h"

namespace witan::client {
namespace {

constexpr Duration kRegistrationTimeout = seconds(5);  // of one request

registry::Check check_for(const registry::Service& service, std::string_view kind) {
  return {.node = service.node, .id = fmt::format("{}:{}", kind, service.id), .service_id = service.id};
}

Result<> validate_entry(const registry::Service& service, const registry::Check& probed) {
  if (service.address.empty() || env::Address{service.address}.is_wildcard()) {
    return fail(Code::Invalid, "the instance needs an address that other machines can reach");
  }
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

// Each attempt reads the fence and the instance, and then writes if both keys are unchanged.
class Registration::Writer {
 public:
  Writer(Session& session, RegistrationEntry entry)
      : session_(session), api_(session.api()), service_(std::move(entry.service)),
        token_(fmt::format("{:x}", entry.token)), reported_(check_for(service_, "status")),
        probed_(check_for(service_, "service")), pause_(api_.loop()) {
    reported_.status = entry.status;
    probed_.probe = std::move(entry.probe);
    if (auto valid = validate_entry(service_, probed_); !valid) invalid_ = valid.error();
  }

  void start(Session::ListenerId listener) {
    listener_ = listener;
    restart();
  }
  // Ignores the requests of the previous lease from now on.
  void restart() {
    lease_ = session_.lease();
    pause_.cancel();
    busy_ = keep_fence_ = false;
    written_ = 0;
    proceed();
  }
  void close() {
    closed_ = true;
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

 private:
  struct Waiter {
    explicit Waiter(env::Loop& loop) : timer(loop) {}

    env::Timer timer;
    uint64_t version = 0;
    Function<void(Result<>)> done;
  };

  std::string fence_key() const {
    return fmt::format("{}writers/{:x}/{}", registry::kRoot, lease_,
                       key_of(service_).substr(registry::kServices.size()));
  }
  RequestOp put(std::string key, std::string value) const {
    return {PutRequest{.key = std::move(key), .value = std::move(value), .lease = lease_}};
  }
  static RequestOp erase(std::string key) { return {DeleteRangeRequest{.key = std::move(key)}}; }

  void proceed();
  void write(const KeyValue& fence, const KeyValue& instance);
  std::vector<RequestOp> additions(bool registered) const;
  std::vector<RequestOp> deletions(const KeyValue& fence, const KeyValue& instance) const;
  void send(const TxnRequest& request, Function<void(const TxnResponse&)> on_success);
  void on_error(const Error& error);
  void answer(uint64_t waiter, Duration delay, Result<> result);
  void answer_up_to(uint64_t version, const Result<>& result);

  Session& session_;
  Api& api_;
  const registry::Service service_;
  const std::string token_;   // the value of the fence
  registry::Check reported_;  // the program sets its status
  registry::Check probed_;    // a member sets its status
  std::optional<Error> invalid_;
  Session::ListenerId listener_ = 0;
  LeaseId lease_ = 0;
  uint64_t wanted_ = 1;   // the version of the state that the program asks for
  uint64_t written_ = 0;  // the version that was written under lease_
  bool closed_ = false;
  bool busy_ = false;        // a request or a pause is in progress
  bool keep_fence_ = false;  // a late request may exist that would succeed if the fence were deleted
  std::map<uint64_t, Waiter> waiters_;
  uint64_t last_waiter_ = 0;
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
  TxnRequest request;
  request.success = {{RangeRequest{.key = fence_key()}}, {RangeRequest{.key = key_of(service_)}}};
  send(request, [this](const TxnResponse& read) { write(key_read(read, 0), key_read(read, 1)); });
}

void Registration::Writer::write(const KeyValue& fence, const KeyValue& instance) {
  if (fence.mod_revision != 0 && fence.value != token_) keep_fence_ = true;
  TxnRequest request;
  request.compare = {Compare::mod_revision(fence_key(), CompareResult::Equal, fence.mod_revision),
                     Compare::mod_revision(key_of(service_), CompareResult::Equal, instance.mod_revision)};
  request.success = closed_ ? deletions(fence, instance) : additions(fence.value == token_ && instance.lease == lease_);
  send(request, [this, version = wanted_](const TxnResponse&) {
    written_ = version;
    busy_ = false;
    backoff_.reset();
    answer_up_to(version, {});
    proceed();
  });
}

// A registered instance gets only the new status, so that the result of its probe stays.
std::vector<RequestOp> Registration::Writer::additions(bool registered) const {
  std::vector<RequestOp> ops = {put(fence_key(), token_), put(key_of(reported_), registry::encode(reported_))};
  if (registered) return ops;
  const bool has_probe = probed_.probe.uses_network();
  ops.push_back(has_probe ? put(key_of(probed_), registry::encode(probed_)) : erase(key_of(probed_)));
  ops.push_back(put(key_of(service_), registry::encode(service_)));
  return ops;
}

std::vector<RequestOp> Registration::Writer::deletions(const KeyValue& fence, const KeyValue& instance) const {
  const RequestOp fence_op = keep_fence_ ? put(fence_key(), fence.value) : erase(fence_key());
  const bool replaced = fence.value != token_ || (instance.mod_revision != 0 && instance.lease != lease_);
  if (replaced) return {fence_op};
  return {fence_op, erase(key_of(service_)), erase(key_of(reported_)), erase(key_of(probed_))};
}

void Registration::Writer::send(const TxnRequest& request, Function<void(const TxnResponse&)> on_success) {
  auto done = [this, lease = lease_, next = std::move(on_success)](const Result<TxnResponse>& response) mutable {
    if (lease != lease_) return;
    if (response && response->succeeded) return next(*response);
    pause_.start(api_.pause(backoff_), [this] {
      busy_ = false;
      proceed();
    });
    if (!response) on_error(response.error());
  };
  api_.txn(request, kRegistrationTimeout, guard_.wrap(std::move(done)));
}

void Registration::Writer::on_error(const Error& error) {
  if (!certainly_not_done(error)) {
    keep_fence_ = true;
  } else if (error.code == Code::NotFound) {
    session_.check(lease_);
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
  if (written_ == wanted_ && session_.holds(lease_)) return answer(id, Duration::zero(), {});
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
  writer_->start(session.listen({.on_lost = restart, .on_granted = restart, .on_renewed = {}}));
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
