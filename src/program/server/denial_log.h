// DenialLog: writes denied requests and failed logins to the member's log, because the errors of etcd and ZooKeeper
// name neither the caller nor the key.
//
// Anybody can cause denials, so the lines of each minute are limited. A repeated denial is logged once, and each caller
// at each host has a share of its own, so that one program that retries does not hide another one.
#pragma once

#include <cstddef>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <utility>

#include "core/serving/access/audit_record.h"
#include "foundation/base/log.h"
#include "foundation/base/time.h"

namespace witan::server {

class DenialLog {
 public:
  static constexpr size_t kLinesOfCaller = 10;  // in a minute
  static constexpr size_t kLines = 100;         // in a minute

  explicit DenialLog(Logger log) : log_(std::move(log)) {}

  // May be called on any thread.
  void add(Instant now, const api::AuditRecord& record);

 private:
  const Logger log_;
  std::mutex mutex_;
  Instant minute_ends_;
  std::map<std::string, std::set<std::string>> logged_;  // in this minute: the requests, by caller and host
  size_t lines_ = 0;                                     // in logged_
  size_t unlogged_ = 0;                                  // for lack of room, in this minute
};

}  // namespace witan::server
