// ProcessWatch: counts the agents and proxies that are silent or report a lasting warning. Their checks say both.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>

#include "api/consul/names.h"
#include "foundation/env/metrics.h"
#include "services/discovery/live_view.h"

namespace witan::api::consul {

class ProcessWatch final : private ViewObserver {
 public:
  // `live` must outlive the watch.
  explicit ProcessWatch(LiveView& live) : live_(live) { live.add(*this); }

  void measure(env::MetricPage& page) const;

 private:
  // Collects the checks that may count, so that a scrape need not read the whole catalog.
  void on_key(std::string_view key) override;
  void on_replaced() override { suspects_.clear(); }

  LiveView& live_;
  std::set<std::string, std::less<>> suspects_;  // keys of checks
};

}  // namespace witan::api::consul
