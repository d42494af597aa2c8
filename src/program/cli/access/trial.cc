// `witan auth trial`: starts and stops a trial of access control, and prints its findings.
#include <fmt/format.h>

#include <string>
#include <vector>

#include "foundation/wire/json.h"
#include "program/cli/access/auth_actions.h"
#include "program/cli/actions.h"
#include "program/cli/key_text.h"
#include "program/cli/status.h"

namespace witan::cli {
namespace {

bool is_too_early(const auth::TrialReport& report) {
  return report.observed_ms < auth::kShortestObservation / milliseconds(1);
}

bool is_clean(const auth::TrialReport& report) {
  return report.rows.empty() && report.silent_members.empty() && !is_too_early(report);
}

std::string trial_text(const auth::TrialReport& report) {
  const std::string observed = wire::duration_text(seconds(report.observed_ms / 1000));
  if (is_clean(report)) return fmt::format("no request would have been denied in the last {}\n", observed);
  std::vector<std::vector<std::string>> lines = {{"CALLER", "FROM", "API", "LACKS", "FOR", "TIMES", "LAST"}};
  for (const auth::TrialRow& row : report.rows) {
    lines.push_back({row.caller, row.host, row.api, row.right, row.target, std::to_string(row.count),
                     wire::time_text(WallTime{row.last_ms})});
    for (std::string& cell : lines.back()) cell = cell.empty() ? "-" : one_line_of(cell);
  }
  std::string text = report.rows.empty() ? "" : table(lines);
  if (is_too_early(report)) {
    text += fmt::format("The report covers only {}, so idle clients may be missing. Ask again in {}.\n", observed,
                        wire::duration_text(auth::kShortestObservation));
  }
  if (report.dropped > 0) {
    text += fmt::format("The report is full, and omits {} findings. Grant these rights, and use --clear.\n",
                        report.dropped);
  }
  for (const std::string& member : report.silent_members) {
    text += fmt::format("The member {} did not answer, so its findings are missing.\n", one_line_of(member));
  }
  return text;
}

std::string trial_json(const auth::TrialReport& report) {
  wire::JsonWriter out;
  out.open('{').key("findings").open('[');
  for (const auth::TrialRow& row : report.rows) {
    out.open('{').field("caller", row.caller).field("host", row.host).field("api", row.api);
    out.field("lacks", row.right).field("target", row.target).field("count", row.count);
    out.field("last", wire::time_text(WallTime{row.last_ms})).close('}');
  }
  out.close(']').field("omitted", report.dropped).field("silent_members", report.silent_members);
  out.field("observed_ms", report.observed_ms);
  return out.close('}').take() + '\n';
}

}  // namespace

Result<AuthReport> auth_start_trial(const AuthCalls& calls, const Arguments& arguments) {
  TRY(calls.start_trial());
  return auth_status(calls, arguments);
}

Result<AuthReport> auth_stop_trial(const AuthCalls& calls, const Arguments& arguments) {
  TRY(calls.stop_trial());
  return auth_status(calls, arguments);
}

Result<AuthReport> auth_report_trial(const AuthCalls& calls, const Arguments& arguments) {
  const auth::TrialReport report = TRY(calls.trial_report(arguments.has("--clear")));
  if (!report.running) return fail(Code::Refused, "no trial is running; `witan auth trial start` starts one");
  return AuthReport{
      .text = trial_text(report), .json = trial_json(report), .exit_code = is_clean(report) ? kDone : kError};
}

}  // namespace witan::cli
