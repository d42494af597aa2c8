#include "core/auth/trial.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "core/auth/judge.h"
#include "foundation/base/message_codec.h"

namespace witan::auth {
namespace {

struct TrialFormat : MessageFormat {
  static void fields(auto& v, Is<TrialRow> auto& m) {
    v.field(1, m.caller);
    v.field(2, m.host);
    v.field(3, m.api);
    v.field(4, m.right);
    v.field(5, m.target);
    v.field(6, m.count);
    v.field(7, m.last_ms);
  }
  static void fields(auto& v, Is<TrialReport> auto& m) {
    v.field(1, m.running);
    v.field(2, m.rows);
    v.field(3, m.dropped);
    v.field(4, m.silent_members);
    v.field(5, m.observed_ms);
  }
};

// Returns the text, or its beginning as "PREFIX*".
std::string shortened(std::string_view text) {
  if (text.size() <= TrialLog::kMaxTextBytes) return std::string(text);
  return std::string(text.substr(0, TrialLog::kMaxTextBytes)) + '*';
}

// Each connection of a client has another port. An IPv6 address has a port only behind brackets.
std::string_view without_port(std::string_view remote) {
  if (remote.starts_with('[')) return remote.substr(1, remote.find(']') - 1);
  return std::ranges::count(remote, ':') == 1 ? remote.substr(0, remote.find(':')) : remote;
}

// Returns a target that covers both targets.
std::string common_prefix(std::string_view first, std::string_view second) {
  if (first.ends_with('*')) first.remove_suffix(1);
  return std::string(first.begin(), std::ranges::mismatch(first, second).in1) + '*';
}

}  // namespace

std::string describe_names(const Names& names) {
  std::string begin = shortened(names.begin);
  if (names.single || names.end == begin + '\0') return begin;
  if (names.end == end_of_prefix(names.begin)) return begin + '*';
  return fmt::format("{} .. {}", begin, names.end.empty() ? "the last key" : shortened(names.end));
}

MissingRight missing_right(Resource resource, Verb verb, const Names& names) {
  constexpr std::array<std::string_view, kResources> kResourceWords = {
      "key", "kv", "service", "node", "session", "event", "agent", "operator", "acl", "query", "intention"};
  constexpr std::array<std::string_view, 3> kVerbWords = {"read", "list", "write"};
  return {fmt::format("{} {}", kVerbWords[static_cast<size_t>(verb)], kResourceWords[static_cast<size_t>(resource)]),
          describe_names(names)};
}

MissingRight missing_right(const Need& need) {
  return missing_right(need.resource, need.verb, {need.name, end_of_prefix(need.name), !need.prefix});
}

Blob encode(const TrialReport& report) { return MessageCodec<TrialFormat>::encode(report); }

std::optional<TrialReport> decode_trial_report(std::string_view bytes) {
  TrialReport report;
  if (!MessageCodec<TrialFormat>::decode(bytes, report)) return std::nullopt;
  return report;
}

void TrialLog::add(const TriedCaller& caller, const MissingRight& missing, WallTime now) {
  count({.caller = shortened(describe_subject(caller.subject)),
         .host = shortened(without_port(caller.remote)),
         .api = caller.api,
         .right = missing.right,
         .target = shortened(missing.target),
         .count = 1,
         .last_ms = now.ms});
}

void TrialLog::add(const TrialReport& report) {
  for (const TrialRow& row : report.rows) count(row);
  dropped_ += report.dropped;
}

void TrialLog::count(TrialRow finding) {
  const GroupKey key{finding.caller, finding.host, finding.api, finding.right};
  if (const auto group = groups_.find(key); group != groups_.end()) {
    std::vector<TrialRow>& rows = group->second;
    auto row = std::ranges::find(rows, finding.target, &TrialRow::target);
    if (row == rows.end() && rows.size() > kMaxTargets) {
      row = rows.begin() + kMaxTargets;
      row->target = common_prefix(row->target, finding.target);
    }
    if (row != rows.end()) {
      row->count += finding.count;
      row->last_ms = std::max(row->last_ms, finding.last_ms);
      return;
    }
  }
  if (rows_ == kMaxRows) {
    dropped_ += finding.count;
    return;
  }
  groups_[key].push_back(std::move(finding));
  ++rows_;
}

TrialReport TrialLog::report() const {
  TrialReport out{.dropped = dropped_};
  for (const auto& [key, rows] : groups_) out.rows.insert(out.rows.end(), rows.begin(), rows.end());
  return out;
}

}  // namespace witan::auth
