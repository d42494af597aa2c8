// ApplicationMetrics: the failing services, tasks, replicas and configurations of the console's first page, as metrics.
//
// Counting them takes a read of all keys, for which a scrape must not wait. So a scrape gets the figures of the last
// count, and starts the next count if that one is due. A member that is not scraped counts nothing. The metrics are
// totals without names, because /metrics needs no login, and so that the number of series is fixed.
#pragma once

#include <optional>

#include "api/console/call.h"
#include "api/console/survey.h"
#include "foundation/env/metrics.h"

namespace witan::console {

class ApplicationMetrics {
 public:
  // `context` must outlive this object. All calls run on its loop.
  explicit ApplicationMetrics(Context& context) : context_(context) {}

  void measure(env::MetricPage& page);

 private:
  struct Count {
    Instant begun;
    Instant expires;
    env::MetricPage figures;
  };

  // Adds up the recipes of `survey` and the services of the registry in slices, and stores the result in last_.
  void add_up(const SurveyPtr& survey);

  Context& context_;
  std::optional<Count> last_;
  bool is_counting_ = false;
  Instant due_;  // no count begins before
};

}  // namespace witan::console
