// `witan auth trial`: starts and stops a trial of access control, and prints its findings.
#include <fmt/format.h>

#include <string>
#include <vector>

#include "cli/access/auth_actions.h"
#include "cli/actions.h"
#include "cli/key_text.h"
#include "cli/status.h"
#include "wire/json.h"

namespace witan::cli {
namespace {

std::string trial_text(const auth::TrialReport& report) {
  std::vector<std::vector<std::string>> lines = {{"CALLER", "FROM", "API", "LACKS", "FOR", "TIMES", "LAST"}};
  for (const auth::TrialRow& row : report.rows) {
    lines.push_back({row.caller, row.host, row.api, row.right, row.target, std::to_string(row.count),
                     wire::time_text(WallTime{row.last_ms})});
    for (std::string& cell : lines.back()) cell = cell.empty() ? "-" : one_line_of(cell);
  }
  std::string text = report.rows.empty() ? "no request would have been denied\n" : table(lines);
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
  const bool is_clean = report.rows.empty() && report.silent_members.empty();
  return AuthReport{.text = trial_text(report), .json = trial_json(report), .exit_code = is_clean ? kDone : kError};
}

}  // namespace witan::cli
