#include "foundation/env/metrics.h"

#include <gtest/gtest.h>

namespace witan::env {
namespace {

constexpr Metric kCalls{"a_calls_total", MetricKind::Counter, "Calls."};
constexpr Metric kSize{"b_bytes", MetricKind::Gauge, "Size."};
constexpr Metric kTook{"c_seconds", MetricKind::Histogram, "Times."};

TEST(MetricPage, TextIsInPrometheusFormat) {
  MetricPage page;
  page.add(kSize, 1.5);
  page.add(kCalls, 2, "code=\"OK\"");
  page.add(kCalls, 3'000'000'000, "code=\"" + label_value("a\"b\\c\n") + "\"");
  EXPECT_EQ(page.text(),
            "# HELP a_calls_total Calls.\n# TYPE a_calls_total counter\n"
            "a_calls_total{code=\"OK\"} 2\na_calls_total{code=\"a\\\"b\\\\c\\n\"} 3000000000\n"
            "# HELP b_bytes Size.\n# TYPE b_bytes gauge\nb_bytes 1.5\n");
}

TEST(MetricPage, HistogramBucketsAreCumulative) {
  DurationHistogram times;
  for (const Duration took : {milliseconds(1), milliseconds(2), milliseconds(3), milliseconds(60'000)}) times.add(took);
  MetricPage page;
  page.add(kTook, times, "to=\"x\"");
  const std::string text = page.text();
  for (const char* line : {"c_seconds_bucket{to=\"x\",le=\"0.001\"} 1\n", "c_seconds_bucket{to=\"x\",le=\"0.002\"} 2\n",
                           "c_seconds_bucket{to=\"x\",le=\"0.004\"} 3\n", "c_seconds_bucket{to=\"x\",le=\"8.192\"} 3\n",
                           "c_seconds_bucket{to=\"x\",le=\"+Inf\"} 4\n", "c_seconds_sum{to=\"x\"} 60.006\n",
                           "c_seconds_count{to=\"x\"} 4\n"}) {
    EXPECT_NE(text.find(line), std::string::npos) << line << text;
  }
}

TEST(MetricPage, ValuesWithEqualNamesAddUp) {
  DurationHistogram times;
  times.add(milliseconds(5));
  MetricPage one;
  one.add(kCalls, 2);
  one.add(kTook, times);
  MetricPage sum;
  sum.add(one);
  sum.add(one);
  EXPECT_EQ(sum.value("a_calls_total"), 4);
  EXPECT_EQ(sum.histogram("c_seconds")->count(), 2u);
  EXPECT_EQ(sum.value("b_bytes"), std::nullopt);
  EXPECT_EQ(sum.histogram("a_calls_total"), nullptr);
}

}  // namespace
}  // namespace witan::env
