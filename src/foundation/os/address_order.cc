#include "foundation/os/address_order.h"

#include <unistd.h>

#include <algorithm>
#include <map>
#include <mutex>
#include <optional>
#include <tuple>
#include <utility>

#include "foundation/base/rng.h"
#include "foundation/env/address.h"
#include "foundation/os/boot_time.h"
#include "foundation/os/fork_delay.h"
#include "foundation/os/machine.h"

namespace witan::os {
namespace {

constexpr size_t kMaxRecordedAttempts = 4096;  // addresses; a process forgets all of them at this number

// Each method holds a ForkDelay, so that no child inherits a locked mutex.
class AddressHistory final : public env::FailedAddresses {
 public:
  AddressHistory() : FailedAddresses(boot_now) {}

  void add(const std::string& address) override {
    const Lock lock(mutex_);
    FailedAddresses::add(address);
  }
  void remove(const std::string& address) override {
    const Lock lock(mutex_);
    FailedAddresses::remove(address);
  }
  std::optional<Instant> failed_at(const std::string& address) const override {
    const Lock lock(mutex_);
    return FailedAddresses::failed_at(address);
  }

  void note_attempt(const std::string& address) {
    const Lock lock(mutex_);
    if (attempts_.size() >= kMaxRecordedAttempts) attempts_.clear();
    attempts_[address] = boot_now();
  }
  // Returns the zero instant if this process has not tried the address.
  Instant attempted_at(const std::string& address) {
    const Lock lock(mutex_);
    // The children of one parent would otherwise all begin at the same address.
    const pid_t former = std::exchange(process_, ::getpid());
    if (former != process_) attempts_.clear();
    const auto found = attempts_.find(address);
    return found == attempts_.end() ? Instant() : found->second;
  }

 private:
  struct Lock {
    explicit Lock(std::mutex& mutex) : guard(mutex) {}
    const ForkDelay delay;
    const std::lock_guard<std::mutex> guard;
  };

  mutable std::mutex mutex_;
  std::map<std::string, Instant> attempts_;
  pid_t process_ = ::getpid();  // that has made attempts_
};

// The object is static, because each client and each request of a command has its own Network. It is never destroyed,
// because the threads of clients may outlive the static variables.
AddressHistory& address_history() {
  const ForkDelay delay;
  static auto* const history = new AddressHistory();
  return *history;
}

struct RankedHost {
  std::string host;
  std::optional<Instant> failed;
  bool has_other_protocol = false;
  Instant attempted;
  uint64_t chance = 0;

  // Failed addresses take turns, too, because all of them may have failed.
  auto rank() const {
    return std::tuple(failed.has_value(), has_other_protocol, std::max(attempted, failed.value_or(Instant())), chance);
  }
};

}  // namespace

env::FailedAddresses& failed_addresses() { return address_history(); }

void note_attempt(const std::string& address) { address_history().note_attempt(address); }

void sort_for_connecting(std::vector<std::string>& hosts, uint16_t port) {
  if (hosts.size() < 2) return;
  AddressHistory& history = address_history();
  Rng rng(random_seed());
  std::vector<RankedHost> ranked;
  for (const std::string& host : hosts) {
    const std::string address = env::Address{host, port}.text();
    ranked.push_back({.host = host,
                      .failed = history.failed_at(address),
                      .has_other_protocol = host.contains(':') != hosts.front().contains(':'),
                      .attempted = history.attempted_at(address),
                      .chance = rng.next()});
  }
  std::ranges::sort(ranked, {}, &RankedHost::rank);
  // A further address of the other protocol may be the same machine, or be unreachable.
  const Instant last_attempt = std::ranges::max(ranked, {}, &RankedHost::attempted).attempted;
  const bool repeats = last_attempt != Instant() && ranked[0].attempted == last_attempt;
  if (repeats && ranked[0].has_other_protocol == ranked[1].has_other_protocol) std::swap(ranked[0], ranked[1]);
  std::ranges::transform(ranked, hosts.begin(), &RankedHost::host);
}

}  // namespace witan::os
