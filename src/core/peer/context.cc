#include "core/peer/context.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace witan::peer {
namespace {

using enum env::MetricKind;
using env::Metric;

constexpr Metric kSent{"etcd_network_peer_sent_bytes_total", Counter, "Bytes sent to another member."};
constexpr Metric kReceived{"etcd_network_peer_received_bytes_total", Counter, "Bytes received from another member."};
constexpr Metric kDropped{"etcd_network_peer_sent_failures_total", Counter,
                          "Messages for another member that were dropped: no connection, or a full queue."};
constexpr Metric kRoundTrip{"etcd_network_peer_round_trip_time_seconds", Histogram,
                            "How long another member took to answer a ping, on the connection for heartbeats."};

}  // namespace

void DeferredDelete::destroy(std::unique_ptr<Disposable> object) {
  if (object == nullptr) return;
  object->detach();
  waiting_.push_back(std::move(object));
  if (waiting_.size() > 1) return;
  loop_.post(guard_.wrap([this] {
    // A destructor may pass another object, which is then destroyed in the next turn.
    const std::vector<std::unique_ptr<Disposable>> gone = std::move(waiting_);
    waiting_.clear();
  }));
}

bool LogThrottle::should_log(std::string_view text, Instant now) {
  if (text == last_ && now - logged_at_ < seconds(60)) return false;
  last_ = text;
  logged_at_ = now;
  return true;
}

bool LogThrottles::should_log(MemberId caller, std::string_view text, Instant now) {
  constexpr size_t kMaxCallers = 64;  // bounds memory if a caller uses many ids; the log may then repeat lines
  if (throttles_.size() >= kMaxCallers && !throttles_.contains(caller)) throttles_.clear();
  return throttles_[caller].should_log(text, now);
}

// The labels are etcd's: ids in hexadecimal digits without leading zeros.
void Context::measure(env::MetricPage& page) const {
  constexpr Traffic kNone{};
  for (const auto& [id, record] : members) {
    const auto at = traffic.find(id);
    const Traffic& with = at == traffic.end() ? kNone : at->second;
    const std::string to = fmt::format("To=\"{:x}\"", id.value);
    page.add(kSent, static_cast<double>(with.sent), to);
    page.add(kReceived, static_cast<double>(with.received), fmt::format("From=\"{:x}\"", id.value));
    page.add(kDropped, static_cast<double>(with.dropped), to);
    page.add(kRoundTrip, with.round_trips, to);
  }
}

std::vector<env::Address> Context::addresses_of(MemberId id) const {
  std::vector<env::Address> out;
  const auto add = [&out](const env::Address& address) {
    if (std::ranges::find(out, address) == out.end()) out.push_back(address);
  };
  if (const PeerRecord* record = find(id)) out = record->addresses;
  const auto seen = seen_addresses.find(id);
  if (seen == seen_addresses.end()) return out;
  add(seen->second.announced);
  if (seen->second.observed) add(*seen->second.observed);
  return out;
}

bool Context::learn_address(const Hello& hello, const std::string& remote) {
  if (!hello.reached_at || hello.reached_at->port == 0) return false;
  SeenAddresses& known = seen_addresses[hello.member];
  const bool changed = known.announced != *hello.reached_at;
  known.announced = *hello.reached_at;
  // The address in the Hello may be outdated, so the host of the connection is tried as well.
  if (auto address = env::parse_address(remote)) {
    known.observed = env::Address{.host = std::move(address->host), .port = known.announced.port};
  }
  return changed;
}

// The host is valid only while the member is connected, because another machine may get the address later.
void Context::forget_observed_address(MemberId id) {
  if (const auto seen = seen_addresses.find(id); seen != seen_addresses.end()) seen->second.observed.reset();
}

}  // namespace witan::peer
