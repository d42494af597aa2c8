#include "client/watch_stream.h"

#include <utility>
#include <vector>

namespace witan::client {
namespace {

constexpr Duration kTokenTimeout = seconds(5);
constexpr int64_t kAllWatches = -1;  // the id in the answer to a request for progress

bool is_final(const Error& error) { return error.code != Code::Unavailable && error.code != Code::Unknown; }

}  // namespace

WatchStream::~WatchStream() { close(); }

WatchStream::WatchId WatchStream::add(Watcher& watcher) {
  const WatchId id = ++last_id_;
  watchers_.emplace(id, Entry{.watcher = &watcher});
  if (stream_ != 0) {
    create(id, watcher);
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
  for (const auto& [id, entry] : watchers_) create(id, *entry.watcher);
}

void WatchStream::log_in() {
  logging_in_ = true;
  api_.login()->wait(kTokenTimeout, guard_.wrap([this](const Result<>& result) {
    logging_in_ = false;
    if (watchers_.empty()) return;
    if (result) return open();
    if (is_final(result.error())) return refuse_all(result.error());
    reopen();
  }));
}

void WatchStream::create(WatchId id, Watcher& watcher) {
  WatchCreateRequest request = watcher.request();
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
  if (!result.ok() && is_final(error) && !unanswered_.empty()) {
    // The error belongs to the first unanswered request, because the server reads requests in order.
    const WatchId first = unanswered_.front();
    reopen();
    return refuse(first, error);
  }
  if (!is_final(error) && api_.channel().connected()) api_.change_member();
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
  Watcher& watcher = *found->second.watcher;
  const bool refused = response.canceled && response.compact_revision == 0;
  if (refused && api_.login() != nullptr && !std::exchange(found->second.refused, true)) {
    // etcd 3.4 says "permission denied" also if the token of the stream has ended.
    api_.login()->on_refused(token_);
    return reopen();
  }
  if (response.canceled) {
    remove(response.watch_id);
  } else {
    found->second.refused = false;
  }
  watcher.on_response(std::move(response));
}

void WatchStream::on_progress(Revision revision) {
  std::vector<WatchId> ids;
  for (const auto& [id, entry] : watchers_) {
    // The server has not created this watch or any later watch yet.
    if (!unanswered_.empty() && id >= unanswered_.front()) break;
    ids.push_back(id);
  }
  for (const WatchId id : ids) {
    const auto found = watchers_.find(id);
    if (found != watchers_.end()) found->second.watcher->on_progress(revision);
  }
}

void WatchStream::refuse(WatchId id, const Error& error) {
  const auto found = watchers_.find(id);
  if (found == watchers_.end()) return;
  Watcher& watcher = *found->second.watcher;
  remove(id);
  watcher.on_refused(error);
}

void WatchStream::refuse_all(const Error& error) {
  std::vector<WatchId> ids;
  for (const auto& [id, entry] : watchers_) ids.push_back(id);
  for (const WatchId id : ids) refuse(id, error);
}

}  // namespace witan::client
