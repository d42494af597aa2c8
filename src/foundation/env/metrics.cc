#include "foundation/env/metrics.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace witan::env {
namespace {

constexpr Metric kOpenFiles{"process_open_fds", MetricKind::Gauge, "Number of open file descriptors."};
constexpr Metric kMaxFiles{"process_max_fds", MetricKind::Gauge, "Maximum number of open file descriptors."};
constexpr Metric kResident{"process_resident_memory_bytes", MetricKind::Gauge, "Resident memory size in bytes."};
constexpr Metric kVirtual{"process_virtual_memory_bytes", MetricKind::Gauge, "Virtual memory size in bytes."};
constexpr Metric kProcessor{"process_cpu_seconds_total", MetricKind::Counter,
                            "Total user and system CPU time spent in seconds."};
constexpr Metric kStarted{"process_start_time_seconds", MetricKind::Gauge,
                          "Start time of the process since the Unix epoch in seconds."};
constexpr Metric kLogBytes{"witan_disk_log_bytes", MetricKind::Gauge, "Bytes of the log's files on disk."};
constexpr Metric kSnapshotBytes{"witan_disk_snapshot_bytes", MetricKind::Gauge, "Bytes of the snapshots on disk."};
constexpr Metric kDiskFree{"witan_disk_free_bytes", MetricKind::Gauge, "Free bytes of the file system with the log."};
constexpr Metric kDiskSize{"witan_disk_size_bytes", MetricKind::Gauge, "Size of the file system with the log."};
constexpr Metric kFreeInodes{"witan_disk_free_inodes", MetricKind::Gauge,
                             "Free inodes of the file system with the log, if that file system limits them."};

double in_seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

void describe(const MachineStats& stats, MetricPage& page) {
  const auto add = [&](const Metric& metric, int64_t value) {
    if (value >= 0) page.add(metric, static_cast<double>(value));
  };
  add(kOpenFiles, stats.open_files);
  add(kMaxFiles, stats.max_files);
  add(kResident, stats.resident_bytes);
  add(kVirtual, stats.virtual_bytes);
  add(kLogBytes, stats.log_bytes);
  add(kSnapshotBytes, stats.snapshot_bytes);
  add(kDiskFree, stats.disk_free_bytes);
  add(kDiskSize, stats.disk_bytes);
  add(kFreeInodes, stats.free_inodes);
  if (stats.processor_ms >= 0) page.add(kProcessor, static_cast<double>(stats.processor_ms) / 1000);
  if (stats.started.ms > 0) page.add(kStarted, static_cast<double>(stats.started.ms) / 1000);
}

std::string_view type_name(MetricKind kind) {
  switch (kind) {
    case MetricKind::Counter: return "counter";
    case MetricKind::Gauge: return "gauge";
    case MetricKind::Histogram: return "histogram";
  }
  return "untyped";
}

// Writes one line: name{labels} value
void write_line(std::string& out, std::string_view name, std::string_view labels, double value) {
  out += name;
  if (!labels.empty()) out += fmt::format("{{{}}}", labels);
  out += fmt::format(" {}\n", value);
}

void write_histogram(std::string& out, std::string_view name, std::string_view labels,
                     const DurationHistogram& histogram) {
  const std::string_view comma = labels.empty() ? "" : ",";
  uint64_t count = 0;
  for (size_t i = 0; i < DurationHistogram::kBuckets; ++i) {
    count += histogram.counts[i];
    out += fmt::format("{}_bucket{{{}{}le=\"{}\"}} {}\n", name, labels, comma, DurationHistogram::bound(i), count);
  }
  out += fmt::format("{}_bucket{{{}{}le=\"+Inf\"}} {}\n", name, labels, comma, histogram.count());
  write_line(out, fmt::format("{}_sum", name), labels, in_seconds(histogram.total));
  write_line(out, fmt::format("{}_count", name), labels, static_cast<double>(histogram.count()));
}

}  // namespace

// ---- DurationHistogram --------------------------------------------------------------------------

void DurationHistogram::add(Duration duration) {
  size_t bucket = 0;
  for (Duration bound = std::chrono::microseconds(125); bucket < kBuckets && duration > bound; bound *= 2) ++bucket;
  ++counts[bucket];
  total += duration;
}

void DurationHistogram::add(const DurationHistogram& other) {
  for (size_t i = 0; i < counts.size(); ++i) counts[i] += other.counts[i];
  total += other.total;
}

uint64_t DurationHistogram::count() const {
  uint64_t sum = 0;
  for (const uint64_t count : counts) sum += count;
  return sum;
}

double DurationHistogram::bound(size_t i) { return static_cast<double>(uint64_t{1} << i) / 8000; }

// ---- MetricPage ---------------------------------------------------------------------------------

MetricPage::Series& MetricPage::at(const Metric& metric, std::string_view labels) {
  Family& family = families_[metric.name];
  family.metric = metric;
  return family.series[std::string(labels)];
}

const MetricPage::Series* MetricPage::find(std::string_view name, std::string_view labels) const {
  const auto family = families_.find(name);
  if (family == families_.end()) return nullptr;
  const auto series = family->second.series.find(std::string(labels));
  return series == family->second.series.end() ? nullptr : &series->second;
}

void MetricPage::add(const Metric& metric, double value, std::string_view labels) { at(metric, labels).value += value; }

void MetricPage::add(const Metric& metric, const DurationHistogram& histogram, std::string_view labels) {
  Series& series = at(metric, labels);
  if (!series.histogram) series.histogram.emplace();
  series.histogram->add(histogram);
}

void MetricPage::add(const MetricPage& other) {
  activity.add(other.activity);
  for (const auto& [name, family] : other.families_) {
    for (const auto& [labels, series] : family.series) {
      if (series.histogram) {
        add(family.metric, *series.histogram, labels);
      } else {
        add(family.metric, series.value, labels);
      }
    }
  }
}

std::optional<double> MetricPage::value(std::string_view name, std::string_view labels) const {
  const Series* const series = find(name, labels);
  if (series == nullptr || series->histogram) return std::nullopt;
  return series->value;
}

const DurationHistogram* MetricPage::histogram(std::string_view name, std::string_view labels) const {
  const Series* const series = find(name, labels);
  return series == nullptr || !series->histogram ? nullptr : &*series->histogram;
}

DurationHistogram MetricPage::merged(std::string_view name) const {
  DurationHistogram sum;
  const auto family = families_.find(name);
  if (family == families_.end()) return sum;
  for (const auto& [labels, series] : family->second.series) {
    if (series.histogram) sum.add(*series.histogram);
  }
  return sum;
}

std::string MetricPage::text() const {
  std::string out;
  for (const auto& [name, family] : families_) {
    out += fmt::format("# HELP {} {}\n# TYPE {} {}\n", name, family.metric.help, name, type_name(family.metric.kind));
    for (const auto& [labels, series] : family.series) {
      if (series.histogram) {
        write_histogram(out, name, labels, *series.histogram);
      } else {
        write_line(out, name, labels, series.value);
      }
    }
  }
  return out;
}

std::string label_value(std::string_view text) {
  std::string out;
  for (const char c : text) {
    if (c == '\\' || c == '"') out += '\\';
    if (c == '\n') {
      out += "\\n";
    } else {
      out += c;
    }
  }
  return out;
}

// ---- Metrics ------------------------------------------------------------------------------------

void Metrics::add(Loop& loop, Function<void(MetricPage&)> measure) {
  sources_.push_back(std::make_shared<Source>(&loop, std::move(measure)));
}

void Metrics::gather(Loop& home, Function<void(MetricPage)> done) const {
  struct Gathering {
    size_t left = 0;
    MetricPage page;
    Function<void(MetricPage)> done;

    void take(const MetricPage& part) {
      page.add(part);
      if (--left == 0) done(std::move(page));
    }
  };
  // `gathering` is used on `home` only.
  auto gathering = std::make_shared<Gathering>();
  gathering->left = sources_.size() + 1;
  gathering->done = [derive = derive_, done = std::move(done)](MetricPage page) mutable {
    if (derive) derive(page);
    done(std::move(page));
  };
  for (const auto& source : sources_) {
    source->loop->post([source, home = &home, gathering]() mutable {
      MetricPage part;
      source->measure(part);
      home->post([gathering = std::move(gathering), part = std::move(part)] { gathering->take(part); });
    });
  }
  if (machine_ == nullptr) return home.post([gathering] { gathering->take({}); });
  machine_->measure(home, [gathering](const MachineStats& stats) {
    MetricPage part;
    describe(stats, part);
    gathering->take(part);
  });
}

}  // namespace witan::env
