// LastingWarning: a fault that a part of a process knows until the fault ends.
//
// A line in a log is easily missed, and never says that its cause has ended. So the sink of the log also keeps the
// names of the warnings that are raised now, and the process reports those names to its cluster or in its metrics. Each
// name that a member can raise has a row in services/status/conditions.cc.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/log.h"

namespace witan {

// Belongs to one thread at a time. Several objects may have one name.
class LastingWarning {
 public:
  // `name` is a constant of lower-case letters and underscores.
  LastingWarning(Logger log, std::string_view name, LogLevel level = LogLevel::Warn)
      : log_(std::move(log)), name_(name), level_(level) {}
  ~LastingWarning() { end(); }
  LastingWarning(const LastingWarning&) = delete;
  LastingWarning& operator=(const LastingWarning&) = delete;

  // Logs the line, unless the warning is raised with the same line already.
  template <class... Args>
  void raise(fmt::format_string<Args...> format, Args&&... args) {
    raise_with(fmt::format(format, std::forward<Args>(args)...));
  }
  // For a part that decides itself which lines it logs.
  void set_raised(bool is_raised);
  void end() { set_raised(false); }
  bool is_raised() const { return is_raised_; }

 private:
  void raise_with(std::string line);

  const Logger log_;
  const std::string_view name_;
  const LogLevel level_;
  bool is_raised_ = false;
  std::string line_;  // the last one since the warning was raised
};

}  // namespace witan
