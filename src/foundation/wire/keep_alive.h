// KeepAlive: decides when a server pings a silent client, and when the client counts as lost.
#pragma once

#include "foundation/base/time.h"

namespace witan::wire {

class KeepAlive {
 public:
  struct Options {
    Duration idle;    // without input, before a ping
    Duration answer;  // for any input after a ping
  };
  KeepAlive(const Options& options, Instant now) : options_(options), last_input_(now) {}

  void on_input(Instant now) {
    last_input_ = now;
    answer_deadline_ = Instant::never();
  }
  // Returns true once for each ping that must be sent.
  bool take_ping(Instant now) {
    if (answer_deadline_ != Instant::never() || now < last_input_ + options_.idle) return false;
    answer_deadline_ = now + options_.answer;
    return true;
  }
  bool is_lost(Instant now) const { return now >= answer_deadline_; }
  // When take_ping() or is_lost() can become true.
  Instant next_deadline() const {
    return answer_deadline_ == Instant::never() ? last_input_ + options_.idle : answer_deadline_;
  }

 private:
  Options options_;
  Instant last_input_;
  Instant answer_deadline_ = Instant::never();  // never(): no ping is unanswered
};

}  // namespace witan::wire
