#include "foundation/os/log.h"

#include <array>
#include <atomic>
#include <mutex>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <spdlog/async_logger.h>
#include <spdlog/details/thread_pool.h>
#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/base_sink.h>

#include "foundation/base/json.h"
#include "foundation/base/printable.h"

namespace witan::os {
namespace {

spdlog::level::level_enum level_of(LogLevel level) {
  switch (level) {
    case LogLevel::Debug: return spdlog::level::debug;
    case LogLevel::Info: return spdlog::level::info;
    case LogLevel::Warn: return spdlog::level::warn;
    case LogLevel::Error: return spdlog::level::err;
  }
  return spdlog::level::off;
}

// Writes to any FILE. spdlog's own sinks for standard error share one global lock and cannot write to a test's file.
class FileSink final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  explicit FileSink(std::FILE* file) : file_(file) {}

  bool is_failing() const { return is_failing_; }

 private:
  void sink_it_(const spdlog::details::log_msg& line) override {
    spdlog::memory_buf_t text;
    formatter_->format(line, text);
    is_failing_ = std::fwrite(text.data(), 1, text.size(), file_) != text.size() || std::fflush(file_) != 0;
  }
  void flush_() override {}

  std::FILE* file_;
  std::atomic<bool> is_failing_ = false;  // the last line was not written
};

// Writes the level: padded capitals in text, lower case in JSON. spdlog's %l would write "warning" and "critical".
class LevelWord final : public spdlog::custom_flag_formatter {
 public:
  explicit LevelWord(LogFormat format) : format_(format) {}
  void format(const spdlog::details::log_msg& line, const std::tm&, spdlog::memory_buf_t& out) override {
    const bool json = format_ == LogFormat::Json;
    std::string_view word;
    switch (line.level) {
      case spdlog::level::debug: word = json ? "debug" : "DEBUG"; break;
      case spdlog::level::info: word = json ? "info" : "INFO "; break;
      case spdlog::level::warn: word = json ? "warn" : "WARN "; break;
      default: word = json ? "error" : "ERROR"; break;
    }
    out.append(word.data(), word.data() + word.size());
  }
  std::unique_ptr<custom_flag_formatter> clone() const override { return std::make_unique<LevelWord>(format_); }

 private:
  LogFormat format_;
};

std::string json_payload(std::string_view module, std::string_view message) {
  return fmt::format(R"("module":{},"message":{})", json_string(module), printable_lines(json_string(message)));
}

class SpdlogSink final : public LogSink {
 public:
  explicit SpdlogSink(const LogOptions& options)
      : format_(options.format), level_(options.level), most_waiting_(options.waiting_lines),
        file_(std::make_shared<FileSink>(options.to)),
        pool_(std::make_shared<spdlog::details::thread_pool>(options.waiting_lines, 1)),
        logger_(std::make_shared<spdlog::async_logger>("witan", file_, pool_,
                                                       spdlog::async_overflow_policy::overrun_oldest)) {
    auto formatter = std::make_unique<spdlog::pattern_formatter>(spdlog::pattern_time_type::utc, "\n");
    formatter->add_flag<LevelWord>('*', format_);
    formatter->set_pattern(format_ == LogFormat::Json ? R"({"time":"%Y-%m-%dT%H:%M:%S.%eZ","level":"%*",%v})"
                                                      : "%Y-%m-%dT%H:%M:%S.%eZ %* %v");
    logger_->set_formatter(std::move(formatter));
    logger_->set_level(level_of(level_));
  }

  bool enabled(LogLevel level) const override { return level >= level_; }

  void write(LogLevel level, std::string_view module, std::string_view message) override {
    const std::string payload =
        format_ == LogFormat::Json ? json_payload(module, message) : fmt::format("{}: {}", module, printable(message));
    logger_->log(level_of(level), spdlog::string_view_t(payload.data(), payload.size()));
  }

  void count_lasting_warning(std::string_view name, int change) override {
    const std::scoped_lock lock(mutex_);
    if (change > 0) {
      lasting_.emplace(name);
    } else {
      lasting_.erase(lasting_.find(std::string(name)));
    }
  }

  std::set<std::string> lasting_warnings() const override {
    const std::scoped_lock lock(mutex_);
    std::set<std::string> names(lasting_.begin(), lasting_.end());
    // This warning has no line, because the log is what fails.
    if (file_->is_failing() || pool_->queue_size() >= most_waiting_) names.emplace("log_lost");
    return names;
  }

 private:
  const LogFormat format_;
  const LogLevel level_;
  const size_t most_waiting_;
  mutable std::mutex mutex_;            // for lasting_
  std::multiset<std::string> lasting_;  // a name for each raised warning
  std::shared_ptr<FileSink> file_;
  std::shared_ptr<spdlog::details::thread_pool> pool_;
  std::shared_ptr<spdlog::async_logger> logger_;
};

}  // namespace

std::unique_ptr<LogSink> make_log_sink(const LogOptions& options) { return std::make_unique<SpdlogSink>(options); }

std::optional<LogLevel> parse_log_level(std::string_view word) {
  if (word == "debug") return LogLevel::Debug;
  if (word == "info") return LogLevel::Info;
  if (word == "warn") return LogLevel::Warn;
  if (word == "error") return LogLevel::Error;
  return std::nullopt;
}

std::optional<LogFormat> parse_log_format(std::string_view word) {
  if (word == "text") return LogFormat::Text;
  if (word == "json") return LogFormat::Json;
  return std::nullopt;
}

}  // namespace witan::os
