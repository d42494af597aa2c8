#include "client/connection/batcher.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string_view>
#include <tuple>
#include <utility>
#include <variant>

#include <absl/container/flat_hash_set.h>

namespace witan::client {
namespace {

constexpr size_t kMostOperations = 128;            // of each list of a transaction; the default of servers
constexpr size_t kBatchBytes = size_t{256} << 10;  // far below the servers' limit; a larger write goes alone
constexpr size_t kUsualOperations = 3;             // of each list of a write
constexpr Duration kBatchTimeout = seconds(5);

const std::string& key_of(const RequestOp& op) {
  return std::visit([](const auto& request) -> const std::string& { return request.key; }, op.request);
}

size_t bytes_of(const Write& write) {
  size_t bytes = 0;
  for (const Condition& condition : write.conditions) bytes += 2 * condition.key.size();
  for (const std::string& pin : write.pins) bytes += pin.size();
  for (const RequestOp& op : write.changes) {
    const auto* put = std::get_if<PutRequest>(&op.request);
    bytes += key_of(op).size() + (put != nullptr ? put->value.size() : 0);
  }
  return bytes;
}

bool holds(const Condition& condition, const RangeResponse& read) {
  const Revision created = read.kvs.empty() ? 0 : read.kvs.front().create_revision;
  const Revision modified = read.kvs.empty() ? 0 : read.kvs.front().mod_revision;
  switch (condition.kind) {
    case Condition::Kind::ModifiedAt: return modified == condition.revision;
    case Condition::Kind::NotModifiedAfter: return modified <= condition.revision;
    case Condition::Kind::CreatedAt: return created == condition.revision;
    case Condition::Kind::Exists: return created != 0;
  }
  return false;
}

// A transaction of whole writes.
class Batch {
 public:
  explicit Batch(size_t writes) {
    const size_t operations = std::min(writes * kUsualOperations, kMostOperations);
    request.compare.reserve(operations);
    request.success.reserve(operations);
    conditions_.reserve(operations);
    changed_.reserve(operations);
  }

  // Returns false if the write must wait for the next transaction. `write` must outlive the batch.
  bool add(const Write& write) {
    bytes_ += bytes_of(write);
    if (!request.success.empty() && !has_room(write)) return false;
    for (const Condition& condition : write.conditions) {
      if (conditions_.emplace(condition.key, condition.kind, condition.revision).second) {
        request.compare.push_back(condition.compare());
      }
    }
    for (const RequestOp& op : write.changes) {
      changed_.insert(key_of(op));
      request.success.push_back(op);
    }
    for (const std::string& pin : write.pins) {
      if (changed_.insert(pin).second) request.success.push_back({PutRequest{.key = pin}});
    }
    return true;
  }

  TxnRequest request;

 private:
  // A server evaluates all conditions before the changes, so a write cannot follow the change that it depends on.
  bool has_room(const Write& write) const {
    return bytes_ <= kBatchBytes && request.compare.size() + write.conditions.size() <= kMostOperations &&
           request.success.size() + write.changes.size() + write.pins.size() <= kMostOperations &&
           std::ranges::none_of(write.conditions, [&](const Condition& each) { return changed_.contains(each.key); });
  }

  absl::flat_hash_set<std::tuple<std::string_view, Condition::Kind, Revision>> conditions_;
  absl::flat_hash_set<std::string_view> changed_;
  size_t bytes_ = 0;
};

}  // namespace

Compare Condition::compare() const {
  using enum CompareResult;
  switch (kind) {
    case Kind::ModifiedAt: return Compare::mod_revision(key, Equal, revision);
    case Kind::NotModifiedAfter: return Compare::mod_revision(key, Less, revision + 1);
    case Kind::CreatedAt: return Compare::create_revision(key, Equal, revision);
    case Kind::Exists: break;
  }
  return Compare::create_revision(key, Greater, 0);
}

Write& Write::require(std::string key, Condition::Kind kind, Revision revision) {
  conditions.reserve(kUsualOperations);
  conditions.push_back({std::move(key), kind, revision});
  return *this;
}

Write& Write::put(std::string key, std::string value, LeaseId lease) {
  changes.reserve(kUsualOperations);
  changes.push_back({PutRequest{.key = std::move(key), .value = std::move(value), .lease = lease}});
  return *this;
}

Write& Write::erase(std::string key) {
  changes.push_back({DeleteRangeRequest{.key = std::move(key)}});
  return *this;
}

Batcher::Batcher(Api& api) : api_(api), pause_(api.loop()), send_(api.loop(), [this] { send(); }) {}

void Batcher::add(Write write, Instant deadline, Api::Done<Written> done) {
  add(std::make_shared<const Write>(std::move(write)), deadline, std::move(done));
}

void Batcher::add(std::shared_ptr<const Write> write, Instant deadline, Api::Done<Written> done) {
  entries_.push_back({.write = std::move(write), .deadline = deadline, .done = std::move(done)});
  if (!busy_) send_.schedule();
}

void Batcher::send() {
  if (busy_) return;
  const Instant now = api_.loop().now();
  while (!entries_.empty() && entries_.front().deadline <= now) {
    const std::string& cause = last_error_.message;
    fail_first({Code::Unavailable, cause.empty() ? "earlier requests took all of the time of this call" : cause});
  }
  if (entries_.empty()) return;
  Batch batch(entries_.size());
  batch.request.use_reserve = uses_reserve_;
  batch.request.despite_hold = passes_hold_;
  size_t count = 0;
  Instant deadline = now + kBatchTimeout;
  for (const Entry& entry : entries_) {
    // A later write can have an earlier deadline. Such a write fails when it is first in line.
    if (entry.deadline <= now) break;
    if (!batch.add(*entry.write)) break;
    deadline = std::min(deadline, entry.deadline);
    ++count;
    if (entry.alone) break;
  }
  busy_ = true;
  // A failed transaction does not report which compare has failed, so its failure branch reads the compared keys. These
  // reads would be half of the work of a transaction that succeeds. So a batch of several writes has the reads only
  // after a refusal.
  std::vector<std::string> reads;
  for (size_t i = 0; (expects_refusal_ || count == 1) && i < batch.request.compare.size(); ++i) {
    reads.push_back(batch.request.compare[i].key);
    batch.request.failure.push_back({RangeRequest{.key = reads.back(), .keys_only = true}});
  }
  api_.txn(batch.request, deadline - now, guard_.wrap([this, count, reads = std::move(reads)](const auto& response) {
    on_response(count, reads, response);
  }));
}

void Batcher::on_response(size_t count, const std::vector<std::string>& keys, const Result<TxnResponse>& response) {
  busy_ = false;
  send_.schedule();
  if (!response) return on_error(count, response.error());
  backoff_.reset();
  last_error_ = {};
  expects_refusal_ = !response->succeeded;
  if (expects_refusal_) return on_refusal(count, keys, *response);
  for (; count > 0; --count) {
    Entry entry = std::move(entries_.front());
    entries_.pop_front();
    entry.done(Written{});
  }
}

// Ends the writes whose own conditions do not hold. The other writes stay first in line.
void Batcher::on_refusal(size_t count, const std::vector<std::string>& keys, const TxnResponse& response) {
  if (keys.empty()) return;  // the batch is sent again, with the reads
  std::map<std::string_view, const RangeResponse*> reads;
  for (size_t i = 0; i < keys.size(); ++i) reads[keys[i]] = response.range(i);
  std::vector<std::pair<Entry, size_t>> refused;
  for (size_t i = 0; i + refused.size() < count;) {
    const std::vector<Condition>& conditions = entries_[i].write->conditions;
    const auto broken = std::ranges::find_if(conditions, [&](const Condition& condition) {
      const RangeResponse* read = reads.at(condition.key);
      return read != nullptr && !holds(condition, *read);
    });
    if (broken == conditions.end()) {
      ++i;
      continue;
    }
    const auto index = static_cast<size_t>(broken - conditions.begin());
    refused.emplace_back(std::move(entries_[i]), index);
    entries_.erase(entries_.begin() + static_cast<ptrdiff_t>(i));
  }
  if (refused.empty()) return on_error(count, {Code::Corrupt, "the server's response does not fit the transaction"});
  for (auto& [entry, index] : refused) entry.done(Written{.refused_by = index, .repeated = entry.repeated});
}

// A temporary error retries the batch after a pause. Any other error may be caused by one write, so each write of the
// batch is then sent alone.
void Batcher::on_error(size_t count, const Error& error) {
  if (error.code != Code::Unavailable && error.code != Code::Unknown) {
    if (count == 1) return fail_first(error);
    for (size_t i = 0; i < count; ++i) entries_[i].alone = true;
    return;
  }
  for (size_t i = 0; i < count; ++i) entries_[i].repeated |= error.code == Code::Unknown;
  last_error_ = error;
  busy_ = true;
  const Instant now = api_.loop().now();
  pause_.start(std::min(entries_.front().deadline, now + api_.pause(backoff_)) - now, [this] {
    busy_ = false;
    send();
  });
}

void Batcher::fail_first(Error error) {
  Entry entry = std::move(entries_.front());
  entries_.pop_front();
  if (entry.repeated) error.code = Code::Unknown;
  entry.done(std::move(error));
}

}  // namespace witan::client
