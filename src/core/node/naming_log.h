// NamingLog: replaces the ids of members in log lines by their names, so that raft and the peers need not know names.
//
// An id stays if it is in parentheses, because the line then has the name. An id also stays, after the name, while two
// members have that name.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "core/node/member_change.h"
#include "foundation/base/log.h"

namespace witan::node {

// Unlike other sinks, a NamingLog belongs to one loop.
class NamingLog final : public LogSink {
 public:
  explicit NamingLog(LogSink* sink) : sink_(sink) {}  // null: all lines are dropped

  void set_members(const std::vector<MemberInfo>& members);

  bool enabled(LogLevel level) const override { return sink_ != nullptr && sink_->enabled(level); }
  void write(LogLevel level, std::string_view module, std::string_view message) override;
  void count_lasting_warning(std::string_view name, int change) override {
    if (sink_ != nullptr) sink_->count_lasting_warning(name, change);
  }

 private:
  LogSink* const sink_;
  std::map<std::string, std::string, std::less<>> names_;  // by the hexadecimal id
};

}  // namespace witan::node
