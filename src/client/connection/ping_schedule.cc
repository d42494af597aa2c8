#include "client/connection/ping_schedule.h"

#include <algorithm>
#include <cstdint>

namespace witan::client {
namespace {

constexpr Duration kPingAfterMessage = seconds(2);  // longer than kEarliestPing, because most such silences are normal
constexpr Duration kFirstPingTimeout = milliseconds(1500);  // allows for three repetitions of a lost packet
// The ping waits behind the requests, so their bytes get the time that they need on a narrow link.
constexpr int64_t kNarrowBytesPerSecond = 32 << 10;
// Each timeout doubles the next one for this time. So clients stay where they are if all members are slow, or if their
// own link is narrow.
constexpr Duration kTimeoutMemory = seconds(20);
constexpr int kMostDoublings = 3;
constexpr Duration kReadAfterPause = milliseconds(250);

}  // namespace

void PingSchedule::begin(Duration interval, bool has_choice, Instant now) {
  interval_ = interval;
  has_choice_ = has_choice;
  may_ping_early_ = true;
  follows_message_ = false;
  on_bytes(now);
}

void PingSchedule::on_bytes(Instant now) {
  last_received_ = now;
  answer_due_.reset();
}

Instant PingSchedule::due(const OpenCalls& calls) const {
  if (answer_due_) return *answer_due_;
  Instant due = last_received_ + interval_;
  if (!has_choice_ || !may_ping_early_ || calls.has_download) return due;
  if (follows_message_) due = std::min(due, last_received_ + kPingAfterMessage);
  if (calls.oldest_request) due = std::min(due, std::max(last_received_, *calls.oldest_request) + kEarliestPing);
  return due;
}

// A download gets the longest wait, because another member cannot continue the download.
void PingSchedule::on_ping(const OpenCalls& calls, Instant now) {
  may_ping_early_ = follows_message_ = false;
  if (now - last_timeout_ >= kTimeoutMemory) timeouts_ = 0;
  const Duration sending = milliseconds(static_cast<int64_t>(calls.request_bytes) * 1000 / kNarrowBytesPerSecond);
  const Duration timeout = kFirstPingTimeout * (1 << timeouts_) + sending;
  const Instant latest = std::max(now, last_received_ + interval_) + interval_;
  answer_due_ = has_choice_ && !calls.has_download ? std::min(now + timeout, latest) : latest;
}

void PingSchedule::on_pause(Instant now) { answer_due_ = now + kReadAfterPause; }

void PingSchedule::on_timeout(Instant now) {
  timeouts_ = std::min(timeouts_ + 1, kMostDoublings);
  last_timeout_ = now;
}

}  // namespace witan::client
