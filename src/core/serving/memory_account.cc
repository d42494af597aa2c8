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

}  // namespace

uint64_t MemoryAccounts::add_holder(MemoryAccount& account) {
  if (holders_.empty()) timer_.start(seconds(1), [this] { review(); });
  ++last_holder_;
  holders_[last_holder_] = &account;
  return last_holder_;
}

void MemoryAccounts::review() {
  std::multimap<size_t, MemoryAccount*, std::greater<>> stalled;
  size_t uncounted = 0;
  for (auto next = holders_.begin(); next != holders_.end();) {
    MemoryAccount& account = *(next++)->second;
    const size_t bytes = account.review();
    if (bytes < kBufferUnit) {
      holders_.erase(std::exchange(account.number_, 0));
    } else if (account.slow_seconds_ >= kStalledSeconds) {
      stalled.emplace(bytes, &account);
      uncounted += account.shared_;
    }
  }
  size_t missing = budget_.shortage(uncounted);
  for (const auto& [bytes, account] : stalled) {
    if (missing == 0) break;
    missing -= std::min(missing, bytes);
    account->evict("the memory for clients is short, and the client neither reads its answers nor ends its requests");
  }
  if (!holders_.empty()) timer_.start(seconds(1), [this] { review(); });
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

MemoryAccount::~MemoryAccount() { accounts_.holders_.erase(number_); }

void MemoryAccount::update() {
  const MemoryHolder::Buffers now = holder_.buffers();
  const size_t before = answers_.size() + buffers_.size();
  shared_ = std::min(shared_, now.output);
  // The socket does not report when its last bytes are sent.
  answers_.resize(now.output > env::MemoryBudget::kSmall ? std::min(answers_.size(), now.output) : 0);
  old_answers_ = std::min(old_answers_, answers_.size());
  const size_t other_output = now.output - std::min(now.output, shared_ + answers_.size());
  buffers_.resize((now.input + other_output) / kBufferUnit * kBufferUnit);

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
  const bool reads_slowly = now.output >= kBufferUnit && sent < now.output / 10;
  const bool sends_slowly = now.awaited >= kBufferUnit && received_ < now.awaited / 10;
  slow_seconds_ = reads_slowly || sends_slowly ? slow_seconds_ + 1 : 0;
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

// The first watches of a connection have a further eighth of the budget, so that a client with too many watches does
// not prevent the watches of others.
bool MemoryAccount::resize_watches(size_t bytes) {
  const env::MemoryBudget& budget = accounts_.budget_;
  if (bytes > watches_.size() && !budget.has_room(env::MemoryUse::Watches, bytes - watches_.size())) {
    if (bytes > env::MemoryBudget::kSmall || budget.used(env::MemoryUse::Watches) > budget.limit() / 8 * 3)
      return false;
  }
  watches_.resize(bytes);
  return true;
}

}  // namespace witan::api
