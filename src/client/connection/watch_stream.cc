#include "client/connection/watch_stream.h"

#include <utility>
#include <vector>

#include "client/connection/denial.h"

namespace witan::client {
namespace {

constexpr Duration kTokenTimeout = seconds(5);
constexpr int64_t kAllWatches = -1;  // the id in the answer to a request for progress

bool is_final(const Error& error) { return error.code != Code::Unavailable && error.code != Code::Unknown; }

// Exhausted also stands for a request that is too large, which is final.
bool is_rate_limit(const Error& error) {
  return error.code == Code::Exhausted && error.message.contains("too many requests");
}

}  // namespace

WatchStream::~WatchStream() { close(); }

WatchStream::WatchId WatchStream::add(Watcher& watcher) {
  const WatchId id = ++last_id_;
  watchers_.emplace(id, Entry{.watcher = &watcher});
  if (stream_ != 0) {
    create(id);
  } else if (timer_ == 0 && !logging_in_) {
    open();
  }
  return id;
}

void WatchStream::remove(WatchId id) {
  if (watchers_.erase(id) == 0) return;
  if (watchers_.empty()) return close();
  if (stream_ != 0) api_.channel().send(stream_, encode(WatchRequest{WatchCancelRequest{.watch_id = id}}));
}

void WatchStream::request_progress() {
  if (stream_ != 0) api_.channel().send(stream_, encode(WatchRequest{WatchProgressRequest{}}));
}

// ---- The stream ---------------------------------------------------------------------------------

void WatchStream::open() {
  timer_ = 0;
  const Login* login = api_.login();
  if (login != nullptr && !login->ready()) return log_in();
  token_ = login != nullptr ? login->token() : 0;
  opened_ = api_.loop().now();
  unanswered_.clear();
  // `hasleader` makes a member without a leader close the stream, because such a member receives no changes.
  stream_ = api_.channel().open(
      "/etcdserverpb.Watch/Watch", [this](std::string_view bytes) { on_message(bytes); },
      [this](const RpcResult& result) { on_end(result); }, {{"hasleader", "true"}});
  for (const auto& [id, entry] : watchers_) create(id);
}

void WatchStream::log_in() {
  logging_in_ = true;
  api_.login()->wait(kTokenTimeout, guard_.wrap([this](const Result<>& result) {
    logging_in_ = false;
    if (watchers_.empty()) return;
    if (result) return open();
    if (is_final(result.error())) return refuse_all(result.error());
    on_outage(result.error());
  }));
}

void WatchStream::create(WatchId id) {
  Entry& entry = watchers_.at(id);
  entry.accepted = false;
  WatchCreateRequest request = entry.watcher->request();
  request.watch_id = id;
  unanswered_.push_back(id);
  api_.channel().send(stream_, encode(WatchRequest{std::move(request)}));
}

void WatchStream::close() {
  api_.loop().cancel(std::exchange(timer_, 0));
  if (stream_ != 0) api_.channel().close(std::exchange(stream_, 0));
}

void WatchStream::reopen() {
  close();
  if (watchers_.empty()) return;
  // A short-lived stream counts as a failure, even if the server had accepted the stream.
  const Instant now = api_.loop().now();
  if (now - opened_ > Backoff::kLongest) backoff_.reset();
  timer_ = api_.loop().call_at(now + api_.pause(backoff_), [this] { open(); });
}

void WatchStream::on_end(const RpcResult& result) {
  stream_ = 0;
  const Error error = error_of(result);
  if (result.rejected) return refuse_all(error);
  if (api_.login() != nullptr && Login::is_refusal(error)) return replace_token(error);
  if (!is_final(error)) return on_outage(error);
  if (!unanswered_.empty() && !is_rate_limit(error)) {
    // The error belongs to the first unanswered request, because the server reads requests in order.
    const WatchId first = unanswered_.front();
    reopen();
    return refuse(first, error);
  }
  reopen();
}

void WatchStream::on_outage(const Error& error) {
  api_.troubles().on_outage(error);
  if (api_.channel().connected()) api_.change_member();
  reopen();
}

void WatchStream::replace_token(const Error& refusal) {
  api_.troubles().on_outage(refusal);
  api_.login()->on_refused(token_);
  reopen();
}

// ---- Responses ----------------------------------------------------------------------------------

void WatchStream::on_message(std::string_view bytes) {
  WatchResponse response;
  if (!decode(bytes, response)) return reopen();
  if (response.created && !unanswered_.empty()) {
    // The answer to a request that is refused has the id -1. Servers answer in the order of the requests.
    if (response.watch_id <= 0) response.watch_id = unanswered_.front();
    unanswered_.pop_front();
  }
  if (response.watch_id == kAllWatches) return on_progress(response.header.revision);
  const auto found = watchers_.find(response.watch_id);
  if (found == watchers_.end()) return;  // removed meanwhile
  if (response.canceled && response.compact_revision == 0) {
    return on_canceled(response.watch_id, {Code::Refused, std::move(response.cancel_reason)});
  }
  api_.troubles().on_served();
  Entry& entry = found->second;
  entry.accepted = true;
  // A server can accept a watch and then deny its history, so the acceptance alone does not end the denial.
  if (!response.created) entry.denied = false;
  Watcher& watcher = *entry.watcher;
  if (response.canceled) remove(response.watch_id);
  watcher.on_response(std::move(response));
}

// etcd 3.4 says "permission denied" also if the token of the stream has ended. The answer to an empty transaction tells
// the two cases apart, and the Api replaces a token that has ended. The other watches continue meanwhile.
void WatchStream::on_canceled(WatchId id, Error reason) {
  Login* const login = api_.login();
  if (login == nullptr) return explain_and_refuse(id, reason);
  if (Login::is_refusal(reason)) return replace_token(reason);
  Entry& entry = watchers_.at(id);
  const bool was_accepted = std::exchange(entry.accepted, false);
  if (!login->has_token() && (was_accepted || !entry.denied)) {
    // Authentication may have been enabled since the login.
    entry.denied = true;
    return replace_token(reason);
  }
  auto checked = [this, id, stream = stream_, reason = std::move(reason)](const Result<TxnResponse>& check) {
    if (stream == stream_ && watchers_.contains(id)) on_token_checked(id, reason, check);
  };
  api_.txn({}, kTokenTimeout, guard_.wrap(std::move(checked)));
}

void WatchStream::on_token_checked(WatchId id, const Error& reason, const Result<TxnResponse>& check) {
  const Login& login = *api_.login();
  const bool token_ended = !login.ready() || login.token() != token_;
  const bool undecided = !check && (!is_final(check.error()) || is_rate_limit(check.error()));
  if (token_ended || undecided) return reopen();
  Entry& entry = watchers_.at(id);
  if (entry.denied) return explain_and_refuse(id, reason);
  // The member may have lacked a new right, and has caught up for the transaction.
  entry.denied = true;
  create(id);
}

void WatchStream::on_progress(Revision revision) {
  std::vector<WatchId> ids;
  for (const auto& [id, entry] : watchers_) {
    if (entry.accepted) ids.push_back(id);
  }
  for (const WatchId id : ids) {
    const auto found = watchers_.find(id);
    if (found != watchers_.end()) found->second.watcher->on_progress(revision);
  }
}

void WatchStream::explain_and_refuse(WatchId id, const Error& error) {
  if (!Login::is_denial(error)) return refuse(id, error);
  Entry& entry = watchers_.at(id);
  entry.accepted = false;  // the progress of the stream no longer covers this watcher
  const std::string request = encode(WatchRequest{entry.watcher->request()});
  explain_denial(api_.channel(), {"/etcdserverpb.Watch/Watch", request, error}, kTokenTimeout,
                 guard_.wrap([this, id](const Error& explained) { refuse(id, explained); }));
}

void WatchStream::refuse(WatchId id, const Error& error) {
  const auto found = watchers_.find(id);
  if (found == watchers_.end()) return;
  Watcher& watcher = *found->second.watcher;
  remove(id);
  api_.renew_token(error);
  api_.troubles().on_refusal(error);
  watcher.on_refused(error);
}

void WatchStream::refuse_all(const Error& error) {
  std::vector<WatchId> ids;
  for (const auto& [id, entry] : watchers_) ids.push_back(id);
  for (const WatchId id : ids) refuse(id, error);
}

}  // namespace witan::client
