// RefusalLog: logs the connections and requests that a port refuses, at most once in ten seconds, because any host can
// cause refusals.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/log.h"
#include "foundation/base/time.h"

namespace witan {

class RefusalLog {
 public:
  // `port_name`: "the peer port".
  RefusalLog(Logger log, std::string port_name) : log_(std::move(log)), port_name_(std::move(port_name)) {}

  static std::string host_of(const std::string& remote) { return remote.substr(0, remote.rfind(':')); }

  void add(Instant now, std::string_view host, std::string_view why) { write(now, "connection", host, why); }
  void add_request(Instant now, std::string_view host, std::string_view why) { write(now, "request", host, why); }

 private:
  void write(Instant now, std::string_view noun, std::string_view host, std::string_view why) {
    if (last_line_ && now - *last_line_ < seconds(10)) {
      ++unlogged_;
      return;
    }
    log_.warn("refused a {} of {} to {}: {}{}", noun, host, port_name_, why,
              unlogged_ == 0 ? "" : fmt::format(" ({} more were refused since the last such line)", unlogged_));
    last_line_ = now;
    unlogged_ = 0;
  }

  Logger log_;
  std::string port_name_;
  std::optional<Instant> last_line_;
  size_t unlogged_ = 0;  // refusals since the last line
};

}  // namespace witan
