#include "program/server/denial_log.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace witan::server::denial_log_test {

struct DenialLogTest : testing::Test, LogSink {
  bool enabled(LogLevel /*level*/) const override { return true; }
  void write(LogLevel /*level*/, std::string_view /*part*/, std::string_view line) override {
    lines.emplace_back(line);
  }
  void deny(const std::string& remote, const std::string& key, Duration after = {}) {
    log.add(Instant() + after, {.api = "etcd", .operation = "Put", .subject = "", .remote = remote, .target = key});
  }

  std::vector<std::string> lines;
  DenialLog log{Logger(this, "access")};
};

TEST_F(DenialLogTest, RepetitionIsLoggedOnceInAMinuteAndStaysText) {
  deny("10.0.0.1:1", "/a\n");
  deny("10.0.0.1:2", "/a\n", seconds(59));
  EXPECT_EQ(lines, std::vector<std::string>{"denied anonymous at 10.0.0.1: etcd Put /a\\n"});
  deny("10.0.0.1:3", "/a\n", seconds(60));
  EXPECT_EQ(lines.size(), 2U);
}

TEST_F(DenialLogTest, OneHostHidesNoOtherAndAllLinesAreBounded) {
  for (int key = 0; key < 1000; ++key) deny("10.0.0.1:1", std::to_string(key));
  EXPECT_EQ(lines.size(), DenialLog::kLinesOfCaller);
  for (int host = 0; host < 1000; ++host) deny(std::to_string(host) + ":1", "/a");
  EXPECT_EQ(lines.size(), DenialLog::kLines);
  deny("10.0.0.1:1", "/a", seconds(60));
  EXPECT_EQ(lines.at(DenialLog::kLines), "denied 1900 further requests after the last such line");
}

}  // namespace witan::server::denial_log_test
