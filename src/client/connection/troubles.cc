#include "client/connection/troubles.h"

#include <utility>

namespace witan::client {

Troubles::ListenerId Troubles::listen(Function<void(const Error&)> listener) {
  listeners_.emplace(++last_listener_, std::move(listener));
  return last_listener_;
}

void Troubles::extend(std::optional<Series>& series, Duration lasting, const Error& error) {
  const Instant now = loop_.now();
  if (!series || now - series->last_failure > kReportInterval) series = Series{.first_failure = now};
  series->last_failure = now;
  if (now - series->first_failure < lasting) return;
  if (series->last_report && now - *series->last_report < kReportInterval) return;
  series->last_report = now;
  report(error);
}

void Troubles::report(const Error& error) {
  if (listeners_.empty() && default_listener_) default_listener_(error);
  for (auto& [id, listener] : listeners_) listener(error);
}

}  // namespace witan::client
