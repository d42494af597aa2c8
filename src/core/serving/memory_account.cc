#include "core/serving/memory_account.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string_view>
#include <utility>

namespace witan::api {

namespace {

// Buffers count in these units, rounded down, so that ordinary requests do not write the counts that all loops share.
constexpr size_t kBufferUnit = size_t{8} << 10;

size_t in_whole_units(size_t bytes) { return bytes / kBufferUnit * kBufferUnit; }

// Watches have three marks. Above half of the budget (MemoryBudget::has_room), the largest holders get no more watches.
// Above the second mark, their connections are closed. The others can continue up to the third mark meanwhile.
size_t watch_eviction_mark(const env::MemoryBudget& budget) { return budget.capacity() / 16 * 9; }
size_t watch_refusal_mark(const env::MemoryBudget& budget) { return budget.capacity() / 8 * 5; }

// A sender with this much is among the largest holders. The margin keeps equal senders from passing each other in turn.
size_t bytes_of_large_watcher(const env::MemoryBudget& budget) { return budget.watches_by_sender().largest() / 8 * 7; }

// The seconds of work that `moved` bytes stand for, if a client must move a tenth of `pending` in a second.
int seconds_of_progress(uint64_t moved, size_t pending) {
  constexpr int kEnough = MemoryAccounts::kStalledSeconds + 1;
  return pending < kBufferUnit ? kEnough : static_cast<int>(std::min<uint64_t>(moved / (pending / 10), kEnough));
}

}  // namespace

uint64_t MemoryAccounts::add_holder(MemoryAccount& account) {
  if (holders_.empty()) {
    overruns_ = budget_.overruns();
    timer_.start(seconds(1), [this] { review(); });
  }
  ++last_holder_;
  holders_[last_holder_] = &account;
  return last_holder_;
}

void MemoryAccounts::review() {
  LargestFirst stalled;
  for (auto next = holders_.begin(); next != holders_.end();) {
    MemoryAccount& account = *(next++)->second;
    const size_t bytes = account.review();
    if (bytes < kBufferUnit && account.watch_bytes_ < kBufferUnit) {
      holders_.erase(std::exchange(account.number_, 0));
    } else if (account.slow_seconds_ >= kStalledSeconds) {
      stalled.emplace(bytes, &account);
    }
  }
  evict_stalled(stalled);
  evict_watchers();
  if (!holders_.empty()) timer_.start(seconds(1), [this] { review(); });
}

// A slow client stays as long as no other client lacks memory, so that a backup over a slow link can finish.
void MemoryAccounts::evict_stalled(const LargestFirst& stalled) {
  size_t uncounted = 0;
  for (const auto& [bytes, account] : stalled) {
    if (!account->holder_.buffers().is_shared_counted) uncounted += account->shared_;
  }
  const uint64_t earlier_overruns = std::exchange(overruns_, budget_.overruns());
  const bool is_short = budget_.is_short(uncounted) || overruns_ != earlier_overruns;
  size_t missing = is_short ? budget_.shortage(uncounted) : 0;
  // Requests can use up their half of the limit in a budget that is not short. The largest request needs a quarter.
  const size_t requests = budget_.used(env::MemoryUse::Requests);
  size_t missing_for_requests = requests - std::min(requests, budget_.limit() / 4);
  for (const auto& [bytes, account] : stalled) {
    const size_t awaited = std::min(missing_for_requests, account->holder_.buffers().awaited);
    if (missing == 0 && awaited == 0) continue;
    missing -= std::min(missing, bytes);
    missing_for_requests -= awaited;
    account->evict("the memory for clients is short, and the client neither reads its answers nor ends its requests");
  }
}

// The largest holder may have its connections on another loop or API, whose own review then closes them.
void MemoryAccounts::evict_watchers() {
  const size_t used = budget_.used(env::MemoryUse::Watches);
  size_t excess = used - std::min(used, watch_eviction_mark(budget_));
  if (excess == 0) return;
  const size_t large = bytes_of_large_watcher(budget_);
  LargestFirst watchers;
  for (const auto& [number, account] : holders_) {
    if (account->watch_bytes_ >= kBufferUnit && budget_.watches_by_sender().of(account->watcher_) >= large) {
      watchers.emplace(account->watch_bytes_, account);
    }
  }
  for (const auto& [bytes, account] : watchers) {
    if (excess == 0) break;
    excess -= std::min(excess, bytes);
    account->evict(
        "the memory for watches is short, and this client has the most; set fewer watches, or raise --client-memory");
  }
}

void MemoryAccounts::measure(env::MetricPage& page) const {
  constexpr env::Metric kEvictions{"witan_client_evictions_total", env::MetricKind::Counter,
                                   "Connections that were closed because they kept memory that other clients needed."};
  page.add(kEvictions, static_cast<double>(evictions_));
  requests_.measure(page);
}

MemoryAccount::MemoryAccount(MemoryAccounts& accounts, MemoryHolder& holder, const env::Connection& socket)
    : accounts_(accounts), holder_(holder), socket_(socket), answers_(accounts.budget_, env::MemoryUse::Answers),
      buffers_(accounts.budget_), watches_(accounts.budget_, env::MemoryUse::Watches) {}

MemoryAccount::~MemoryAccount() {
  resize_watches({});
  accounts_.holders_.erase(number_);
}

void MemoryAccount::update() {
  const MemoryHolder::Buffers now = holder_.buffers();
  const size_t before = answers_.size() + buffers_.size();
  shared_ = std::min(shared_, now.output);
  // The socket does not report when its last bytes are sent.
  answers_.resize(now.output > env::MemoryBudget::kSmall ? std::min(answers_.size(), now.output) : 0);
  old_answers_ = std::min(old_answers_, answers_.size());
  const size_t other_output = now.output - std::min(now.output, shared_ + answers_.size());
  buffers_.resize(in_whole_units(now.input + other_output));

  if (number_ == 0 && now.output + now.awaited >= kBufferUnit) number_ = accounts_.add_holder(*this);
  const bool has_grown = answers_.size() + buffers_.size() > before;
  if (has_grown && buffers_.size() > 2 * kBufferUnit && accounts_.budget_.overflows()) {
    evict("the memory for clients is used up");
  }
}

size_t MemoryAccount::review() {
  // An answer that is read slowly becomes an ordinary buffer, so that further answers can begin.
  if (old_answers_ > 0) buffers_.take(answers_);
  update();
  old_answers_ = answers_.size();

  const MemoryHolder::Buffers now = holder_.buffers();
  const uint64_t sent = written_ - std::min<uint64_t>(written_, socket_.unsent());
  // One good second does not clear the count, because a client could then keep its memory with rare small bursts.
  const int progress = std::min(seconds_of_progress(sent, now.output), seconds_of_progress(received_, now.awaited));
  slow_seconds_ = progress == 0 ? std::min(slow_seconds_ + 1, MemoryAccounts::kStalledSeconds)
                                : std::max(slow_seconds_ - progress, 0);
  written_ = socket_.unsent();
  received_ = 0;
  return now.output + now.awaited;
}

void MemoryAccount::evict(std::string_view reason) {
  if (evicted_) return;
  evicted_ = true;
  ++accounts_.evictions_;
  accounts_.log_.warn("closing the connection of {}: {}", socket_.peer().remote, reason);
  accounts_.loop_.post(guard_.wrap([this, reason] { holder_.evict(reason); }));
}

env::BytesBySender::Slot MemoryAccount::slot_of(std::string_view subject) const {
  return env::BytesBySender::slot_of(sender_of(subject, socket_.peer()));
}

// The first watches of a connection pass even for the largest holder, so that the locks of that user keep working.
bool MemoryAccount::may_grow_watches(const WatchMemory& memory) const {
  const env::MemoryBudget& budget = accounts_.budget_;
  const size_t more = memory.own - std::min(memory.own, watches_.size());
  if (budget.has_room(env::MemoryUse::Watches, more)) return true;
  if (budget.used(env::MemoryUse::Watches) + more > watch_refusal_mark(budget)) return false;
  if (memory.own + memory.shared <= env::MemoryBudget::kSmall) return true;
  return budget.watches_by_sender().of(slot_of(memory.subject)) + more < bytes_of_large_watcher(budget);
}

bool MemoryAccount::resize_watches(const WatchMemory& memory) {
  const size_t bytes = memory.own + memory.shared;
  if (bytes > watch_bytes_ && !may_grow_watches(memory)) return false;
  watches_.resize(memory.own);
  const size_t before = in_whole_units(std::exchange(watch_bytes_, bytes));
  const size_t after = in_whole_units(bytes);
  if (after == before) return true;

  // All watches of a connection count for its latest user, because a client may log in after its first watches.
  env::BytesBySender& senders = accounts_.budget_.watches_by_sender();
  const env::BytesBySender::Slot earlier = watcher_;
  if (after > before) watcher_ = slot_of(memory.subject);
  if (watcher_ != earlier) {
    senders.add(watcher_, before);
    senders.subtract(earlier, before);
  }
  after > before ? senders.add(watcher_, after - before) : senders.subtract(watcher_, before - after);
  if (number_ == 0 && after > 0) number_ = accounts_.add_holder(*this);
  return true;
}

}  // namespace witan::api
