// Metrics of a process in Prometheus' format. Every module keeps plain counters on its own loop. The counters are
// gathered only when a client asks for the metrics, so that counting costs an addition.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/base/function.h"
#include "foundation/base/time.h"
#include "foundation/env/activity.h"
#include "foundation/env/loop.h"
#include "foundation/env/machine.h"

namespace witan::env {

enum class MetricKind : uint8_t { Counter, Gauge, Histogram };

// Name and description of a metric. Every Metric is a constant, because pages refer to its texts.
struct Metric {
  std::string_view name;  // "etcd_server_has_leader"
  MetricKind kind = MetricKind::Gauge;
  std::string_view help;  // one line
};

// Counts durations in buckets. The upper bounds are 0.125 ms, 0.25 ms and so on up to 8 s.
struct DurationHistogram {
  static constexpr size_t kBuckets = 17;

  std::array<uint64_t, kBuckets + 1> counts{};  // the last bucket counts durations above all bounds
  Duration total{};

  void add(Duration duration);
  void add(const DurationHistogram& other);
  uint64_t count() const;
  // Upper bound of bucket i, in seconds.
  static double bound(size_t i);
};

// The values of all metrics at one moment. Values with equal name and labels are added up.
class MetricPage {
 public:
  // `labels` in Prometheus' syntax: `grpc_code="OK",grpc_type="unary"`. label_value() escapes a value.
  void add(const Metric& metric, double value, std::string_view labels = {});
  void add(const Metric& metric, const DurationHistogram& histogram, std::string_view labels = {});
  void add(const MetricPage& other);

  // value() returns nullopt and histogram() returns null if the metric was not measured or is of the other kind.
  std::optional<double> value(std::string_view name, std::string_view labels = {}) const;
  const DurationHistogram* histogram(std::string_view name, std::string_view labels = {}) const;
  // The sum of a histogram over all its labels.
  DurationHistogram merged(std::string_view name) const;

  // The page in Prometheus' text format, version 0.0.4.
  std::string text() const;

  Activity activity;  // gathered with the metrics, but not a part of text()

 private:
  struct Series {
    double value = 0;
    std::optional<DurationHistogram> histogram;  // set if the metric is a histogram
  };
  struct Family {
    Metric metric;
    std::map<std::string, Series> series;  // by labels
  };
  Series& at(const Metric& metric, std::string_view labels);
  const Series* find(std::string_view name, std::string_view labels) const;

  std::map<std::string_view, Family> families_;  // by name
};

// Escapes `text` for use between the quotes of a label.
std::string label_value(std::string_view text);

// Registry of the functions that measure, and the loops that they run on.
class Metrics {
 public:
  // `machine` adds metrics of the process. `machine` may be null, or must outlive this object.
  explicit Metrics(Machine* machine) : machine_(machine) {}

  // Registers `measure`, which runs on `loop` during each gather(), and never after `loop` has stopped. Both must
  // outlive every gather(). All calls of add() come before the first gather().
  void add(Loop& loop, Function<void(MetricPage&)> measure);

  // `derive` adds metrics that follow from the complete page. It runs on the home loop of each gather(), so it must be
  // thread-safe. Comes before the first gather().
  void set_derived(std::function<void(MetricPage&)> derive) { derive_ = std::move(derive); }

  // Measures everything and calls `done` on `home` later. Called on the thread of `home`, which may be any loop.
  void gather(Loop& home, Function<void(MetricPage)> done) const;

 private:
  struct Source {
    Loop* loop = nullptr;
    Function<void(MetricPage&)> measure;  // used on `loop` only
  };
  std::vector<std::shared_ptr<Source>> sources_;
  Machine* machine_;
  std::function<void(MetricPage&)> derive_;  // may be null
};

}  // namespace witan::env
