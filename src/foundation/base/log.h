// Logging interface. Objects get a Logger as a parameter; there is no global one, because the simulator runs several
// members in one process.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

namespace witan {

enum class LogLevel : uint8_t { Debug, Info, Warn, Error };

// Receives log lines. Implementations are thread-safe and do not wait for a slow terminal.
class LogSink {
 public:
  virtual ~LogSink() = default;
  virtual bool enabled(LogLevel level) const = 0;
  // `module` names the module that logs: "raft", "wal". `message` is one sentence without a final newline.
  virtual void write(LogLevel level, std::string_view module, std::string_view message) = 0;
  // The warnings that are raised now (lasting_warning.h). `change` is 1 or -1. A sink may ignore them.
  virtual void count_lasting_warning(std::string_view /*name*/, int /*change*/) {}
  virtual std::set<std::string> lasting_warnings() const { return {}; }
};

// Writes the log lines of one module to a sink. A default-constructed Logger discards them. The sink must outlive the
// Logger.
class Logger {
 public:
  Logger() = default;
  Logger(LogSink* sink, std::string module) : sink_(sink), module_(std::move(module)) {}

  Logger named(std::string module) const { return Logger(sink_, std::move(module)); }

  template <class... Args>
  void debug(fmt::format_string<Args...> format, Args&&... args) const {
    write(LogLevel::Debug, format, fmt::make_format_args(args...));
  }
  template <class... Args>
  void info(fmt::format_string<Args...> format, Args&&... args) const {
    write(LogLevel::Info, format, fmt::make_format_args(args...));
  }
  template <class... Args>
  void warn(fmt::format_string<Args...> format, Args&&... args) const {
    write(LogLevel::Warn, format, fmt::make_format_args(args...));
  }
  template <class... Args>
  void error(fmt::format_string<Args...> format, Args&&... args) const {
    write(LogLevel::Error, format, fmt::make_format_args(args...));
  }

  void count_lasting_warning(std::string_view name, int change) const {
    if (sink_ != nullptr) sink_->count_lasting_warning(name, change);
  }
  // The raised warnings of the whole process, by name.
  std::set<std::string> lasting_warnings() const {
    return sink_ == nullptr ? std::set<std::string>() : sink_->lasting_warnings();
  }

 private:
  void write(LogLevel level, fmt::string_view format, fmt::format_args args) const;

  LogSink* sink_ = nullptr;
  std::string module_;
};

}  // namespace witan
