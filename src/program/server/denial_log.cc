#include "program/server/denial_log.h"

#include <fmt/format.h>

#include "core/auth/judge.h"
#include "foundation/base/printable.h"
#include "foundation/base/refusal_log.h"

namespace witan::server {

void DenialLog::add(Instant now, const api::AuditRecord& record) {
  constexpr size_t kMost = api::AuditRecord::kMaxTarget;
  const std::string caller = fmt::format("{} at {}", auth::describe_subject(record.subject.substr(0, kMost)),
                                         RefusalLog::host_of(std::string(record.remote)));
  std::string request = fmt::format("{} {}", record.api, record.operation);
  if (!record.target.empty()) request += fmt::format(" {}", record.target.substr(0, kMost));
  if (!record.reason.empty()) request += fmt::format(" ({})", record.reason.substr(0, kMost));

  const std::lock_guard lock(mutex_);
  if (now >= minute_ends_) {
    if (unlogged_ > 0) log_.info("denied {} further requests after the last such line", unlogged_);
    minute_ends_ = now + seconds(60);
    logged_.clear();
    lines_ = unlogged_ = 0;
  }
  const auto known = logged_.find(caller);
  if (known != logged_.end() && known->second.contains(request)) return;
  if (lines_ == kLines || (known != logged_.end() && known->second.size() == kLinesOfCaller)) {
    ++unlogged_;
    return;
  }
  log_.info("denied {}: {}", printable(caller), printable(request));
  logged_[caller].insert(std::move(request));
  ++lines_;
}

}  // namespace witan::server
