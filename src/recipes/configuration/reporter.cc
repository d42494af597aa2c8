#include "recipes/configuration/reporter.h"

#include <optional>
#include <utility>

#include <fmt/format.h>

#include "client/connection/backoff.h"
#include "client/connection/error_kind.h"
#include "foundation/base/guard.h"
#include "foundation/env/timer.h"

namespace witan::configuration {
namespace {

constexpr Duration kReportTimeout = seconds(5);  // of one request

}  // namespace

// Each write compares the mod revision of the key, so that a late write cannot replace a newer report.
class Reporter::Writer {
 public:
  Writer(client::Session& session, std::string prefix, uint64_t token, Task on_change)
      : session_(session), api_(session.api()), prefix_(std::move(prefix)), token_(token),
        on_change_(std::move(on_change)), lease_(session.lease()), pause_(api_.loop()) {}

  void set_listener(client::Session::ListenerId listener) { listener_ = listener; }
  std::string id() const { return fmt::format("{:016x}-{:x}", token_, static_cast<uint64_t>(lease_)); }
  client::Revision created() const { return session_.holds(lease_) ? stored_.create_revision : 0; }
  const std::optional<Error>& denial_at_start() const { return denial_at_start_; }

  void set(std::string value) {
    wanted_ = std::move(value);
    proceed();
  }
  // Ignores the requests of the previous lease from now on.
  void restart() {
    lease_ = session_.lease();
    pause_.cancel();
    stored_ = {};
    busy_ = doubt_ = late_creation_ = false;
    notify_and_proceed();
  }
  void audit() {
    if (!busy_ && !closed_ && lease_ != 0 && !wanted_.empty()) send(std::nullopt);
  }
  void close() {
    closed_ = true;
    release_ = api_.releases().begin();
    proceed();
  }

 private:
  std::string key() const { return prefix_ + id(); }
  void notify_and_proceed() {
    if (!closed_) on_change_();
    proceed();
  }
  void proceed();
  // Writes `value`, deletes the key if `value` is empty, or only compares the key if there is no value.
  void send(std::optional<std::string> value);
  void on_response(const client::TxnResponse& response, const std::optional<std::string>& value);
  void on_error(const Error& error, bool wrote);

  client::Session& session_;
  client::Api& api_;
  const std::string prefix_;
  const uint64_t token_;
  Task on_change_;
  client::Session::ListenerId listener_ = 0;
  client::LeaseId lease_;
  std::string wanted_;          // empty: no key
  client::KeyValue stored_;     // the key in the last response
  bool busy_ = false;           // a request or a pause is in progress
  bool doubt_ = false;          // a write may be executed late, because stored_ has not changed since
  bool late_creation_ = false;  // a write may be executed late if the key is deleted
  bool closed_ = false;
  bool denied_ = false;  // the program was notified of a denial, and no write has succeeded since
  bool has_written_ = false;
  std::optional<Error> denial_at_start_;
  client::Releases::UnderWay release_;  // from close() on
  env::Timer pause_;
  client::Backoff backoff_;
  Guard guard_;
};

// May destroy the writer.
void Reporter::Writer::proceed() {
  if (busy_) return;
  if (closed_) {
    // 1. The outcome of the key's creation is unknown. 2. The follower ends, and its session stays. 3. The creation is
    // executed. No program would answer for that report, so a mark keeps the key occupied until the lease ends.
    // Test: ConfigurationTest.LateReportOfAnEndedFollowerBlocksNoPush
    Report mark;
    mark.left = true;
    wanted_ = late_creation_ ? encode(mark) : "";
  }
  const bool equal = wanted_.empty() ? stored_.mod_revision == 0 : stored_.value == wanted_ && stored_.lease == lease_;
  if (lease_ == 0 || (equal && !doubt_)) {
    if (closed_) session_.unlisten(listener_);
  } else {
    send(wanted_);
  }
}

void Reporter::Writer::send(std::optional<std::string> value) {
  busy_ = true;
  client::TxnRequest request{
      .compare = {client::Compare::mod_revision(key(), client::CompareResult::Equal, stored_.mod_revision)},
      .failure = {{client::RangeRequest{.key = key()}}}};
  if (value == "") {
    request.success = {{client::DeleteRangeRequest{.key = key()}}};
  } else if (value) {
    request.success = {{client::PutRequest{.key = key(), .value = *value, .lease = lease_}}};
    request.use_reserve = stored_.mod_revision != 0;  // a rollback at a full quota waits for this answer
  }
  auto done = [this, lease = lease_, value = std::move(value)](const Result<client::TxnResponse>& response) {
    if (lease == lease_) response ? on_response(*response, value) : on_error(response.error(), value.has_value());
  };
  api_.txn(request, kReportTimeout, guard_.wrap(std::move(done)));
}

void Reporter::Writer::on_response(const client::TxnResponse& response, const std::optional<std::string>& value) {
  if (!response.succeeded) {
    const client::RangeResponse* read = response.range(0);
    stored_ = read == nullptr || read->kvs.empty() ? client::KeyValue() : read->kvs.front();
  } else if (value == "") {
    stored_ = {};
  } else if (value) {
    denied_ = false;
    has_written_ = true;
    denial_at_start_.reset();
    stored_.value = *value;
    stored_.lease = lease_;
    stored_.mod_revision = response.header.revision;
    if (stored_.create_revision == 0) stored_.create_revision = stored_.mod_revision;
  }
  busy_ = doubt_ = false;
  backoff_.reset();
  notify_and_proceed();
}

void Reporter::Writer::on_error(const Error& error, bool wrote) {
  if (wrote && !client::certainly_not_done(error)) {
    doubt_ = true;
    if (stored_.mod_revision == 0) late_creation_ = true;
  }
  if (client::error_kind(error) == client::ErrorKind::PermissionDenied && !denied_ && !closed_) {
    denied_ = true;
    const Error denial{Code::Refused,
                       fmt::format("this program cannot answer pushes, because it may not write below {} "
                                   "({}): use `witan grant --follow`, or let it only observe",
                                   prefix_, error.message)};
    if (has_written_ || api_.resumption().waits(denial, client::Life::Starting)) {
      api_.troubles().report(denial);
    } else {
      denial_at_start_ = denial;
      on_change_();
    }
  }
  if (error.code == Code::NotFound) session_.check(lease_);
  pause_.start(api_.pause(backoff_), [this] {
    busy_ = false;
    proceed();
  });
}

Reporter::Reporter(client::Session& session, const Keys& keys, uint64_t token, Task on_change)
    : writer_(std::make_shared<Writer>(session, keys.reports(), token, std::move(on_change))) {
  const auto restart = [writer = writer_](client::LeaseId) { writer->restart(); };
  const auto audit = [writer = writer_](client::LeaseId) { writer->audit(); };
  writer_->set_listener(session.listen({.on_lost = restart, .on_granted = restart, .on_renewed = audit}));
}

Reporter::~Reporter() { writer_->close(); }

void Reporter::set(const Report& report) { writer_->set(encode(report)); }
void Reporter::audit() { writer_->audit(); }

const std::optional<Error>& Reporter::denial_at_start() const { return writer_->denial_at_start(); }
std::string Reporter::id() const { return writer_->id(); }
client::Revision Reporter::created() const { return writer_->created(); }

}  // namespace witan::configuration
