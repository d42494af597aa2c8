#include "recipes/messaging/broadcaster.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace witan::messaging {
namespace {

// Leaves time to ask again after a server that does not answer, within the default timeout of a client.
constexpr Duration kBroadcastAttempt = seconds(2);

size_t queued_size(const std::string& body) { return body.size() + kOverhead; }

}  // namespace

Broadcaster::Broadcaster(client::Session& session, Keys keys, std::string sender, Rng rng)
    : session_(session), keys_(std::move(keys)), sender_(std::move(sender)), rng_(rng), timer_(session.api().loop()) {}

void Broadcaster::send(std::string topic, std::string body, Duration timeout, Done done) {
  env::Loop& loop = session_.api().loop();
  if (bytes_ + queued_size(body) > kMaxQueued) {
    return loop.post(guard_.wrap([done = std::move(done)]() mutable {
      done(fail(Code::Exhausted,
                fmt::format("{} MiB of broadcasts wait to be sent: wait for their results", kMaxQueued >> 20)));
    }));
  }
  bytes_ += queued_size(body);
  queue_.push_back({std::move(topic), std::move(body), loop.now() + timeout, std::move(done)});
  if (!batch_) proceed();
}

void Broadcaster::proceed() {
  if (queue_.empty()) return;
  if (!batch_) batch_ = make_batch();
  const Duration left = queue_.front().deadline - session_.api().loop().now();
  session_.with_lease(std::max(left, Duration::zero()), guard_.wrap([this](const Result<LeaseId>& lease) {
    lease ? write(*lease)
          : give_up({lease.error().code, lease.error().message + "; the servers may be unreachable or full"});
  }));
}

// A batch stays below half of etcd's limit for a request: it ends with the message that reaches kMaxBroadcast.
Broadcaster::Batch Broadcaster::make_batch() {
  static_assert(kMaxBroadcast / kOverhead < kMaxBroadcastsPerValue);
  Broadcasts value{.sender = sender_, .messages = {}, .nonce = rng_.next()};
  size_t bytes = 0;
  for (const Message& message : queue_) {
    value.messages.push_back({message.topic, message.body});
    bytes += queued_size(message.body);
    if (bytes >= kMaxBroadcast) break;
  }
  return {.count = value.messages.size(), .value = std::string(encode(value).view())};
}

void Broadcaster::write(LeaseId lease) {
  const Duration left = queue_.front().deadline - session_.api().loop().now();
  if (left <= Duration::zero()) return give_up({Code::Unavailable, "no server has accepted the broadcast in time"});
  if (lease != lease_) {
    if (batch_->in_doubt) return give_up({Code::Unavailable, "the session has lost its lease"});
    lease_ = lease;
    known_ = {};
  }
  const std::string key = keys_.sender(lease);
  client::TxnRequest request;
  request.compare = {client::Compare::mod_revision(key, client::CompareResult::Equal, known_.mod_revision)};
  request.success = {{client::PutRequest{.key = key, .value = batch_->value, .lease = lease}}};
  request.failure = {{client::RangeRequest{.key = key}}};
  session_.api().txn(request, std::min(left, kBroadcastAttempt),
                     guard_.wrap([this](const Result<client::TxnResponse>& response) { on_response(response); }));
}

void Broadcaster::on_response(const Result<client::TxnResponse>& response) {
  if (response && response->succeeded) {
    known_.mod_revision = response->header.revision;
    if (known_.version++ == 0) known_.create_revision = known_.mod_revision;
    return finish(known_.mod_revision);
  }
  if (response) {
    const client::RangeResponse* range = response->range(0);
    return on_conflict(range == nullptr || range->kvs.empty() ? client::KeyValue() : range->kvs.front());
  }
  const Error& error = response.error();
  if (!client::certainly_not_done(error)) {
    batch_->in_doubt = true;
  } else if (error.code == Code::NotFound) {
    session_.check(lease_);
  } else if (error.code != Code::Unavailable) {
    return give_up(error);
  }
  timer_.start(session_.api().pause(backoff_), [this] { proceed(); });
}

// The key was written by an earlier copy of this batch, by an earlier batch, or by another messenger of the session.
void Broadcaster::on_conflict(const client::KeyValue& found) {
  const bool one_write =
      found.version == known_.version + 1 && (known_.version == 0 || found.create_revision == known_.create_revision);
  known_ = {.create_revision = found.create_revision, .mod_revision = found.mod_revision, .version = found.version};
  if (found.value == batch_->value) return finish(found.mod_revision);
  if (batch_->in_doubt && !one_write) return give_up({Code::Unavailable, "others have changed the sender's key"});
  batch_->in_doubt = false;  // the compare of the earlier copies fails from now on
  proceed();
}

void Broadcaster::give_up(Error error) {
  if (batch_->in_doubt) {
    error = {Code::Unknown, fmt::format("the broadcast may or may not be delivered: {}", error.message)};
  } else if (error.code == Code::Unavailable) {
    batch_->count = 1;  // the other messages have later deadlines
  }
  finish(std::move(error));
}

void Broadcaster::finish(const Result<Revision>& result) {
  backoff_.reset();
  // batch_ stays set during the callbacks, which may call send().
  for (size_t i = 0; i < batch_->count; ++i) {
    Message message = std::move(queue_.front());
    queue_.pop_front();
    bytes_ -= queued_size(message.body);
    message.done(result);
  }
  batch_.reset();
  proceed();
}

}  // namespace witan::messaging
