// LogSink of a real process: writes to standard error through spdlog.
#pragma once

#include <cstdint>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "foundation/base/log.h"

namespace witan::os {

enum class LogFormat : uint8_t {
  Text,  // 2025-01-31T12:00:00.000Z INFO  wal: opened 3 segments
  Json,  // {"time":"2025-01-31T12:00:00.000Z","level":"info","module":"wal","message":"opened"}
};

struct LogOptions {
  LogFormat format = LogFormat::Text;
  LogLevel level = LogLevel::Info;  // lines below this level are dropped
  std::FILE* to = stderr;           // must stay open longer than the sink
  size_t waiting_lines = 8192;      // each takes 400 bytes from the start
};

// The sink writes lines on its own thread. If the terminal or pipe stalls, the oldest waiting lines are dropped, so
// that the server does not block. The destructor writes all waiting lines. Control characters in a message are escaped,
// so that a message is always one line. Times are UTC.
std::unique_ptr<LogSink> make_log_sink(const LogOptions& options);

// Parse "debug", "info", "warn", "error" and "text", "json". Nothing for other words.
std::optional<LogLevel> parse_log_level(std::string_view word);
std::optional<LogFormat> parse_log_format(std::string_view word);

}  // namespace witan::os
