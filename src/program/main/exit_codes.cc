#include "program/main/exit_codes.h"

#include <algorithm>
#include <string>

#include <fmt/format.h>

namespace witan::server {
namespace {

struct ExitCodeMeaning {
  std::string_view code;
  std::string_view commands;  // separated by commas; empty: all
  std::string_view meaning;
};

constexpr std::string_view kProgramRunners = "lock,elect,register,task work,group join,placement join";

// Sorted by code. A later row for the same code and command replaces the earlier one.
constexpr ExitCodeMeaning kExitCodeMeanings[] = {
    {"0", "", "done"},
    {"0", "status", "the cluster is healthy"},
    {"0", "member can-stop", "the member can stop"},
    {"1", "", "an error, which is printed"},
    {"1", "serve,zookeeper", "an error, also a setting that does not fit the cluster, the data or a key file"},
    {"1", "status", "the cluster does not serve its clients, or refuses this command"},
    {"1", "auth check", "access is denied, or an error"},
    {"1", "auth trial report", "a request would have been denied, a member has not answered, or an error"},
    {"1", "task wait", "a task has failed or was cancelled, or an error"},
    {"2", "", "wrong usage"},
    {"2", "serve,zookeeper,agent", "wrong usage, or a setting that is invalid by itself"},
    {"3", "status", "the cluster serves its clients, but has a problem"},
    {"3", "services", "with --problems: a key is unreadable"},
    {"3", "config push,config rollback", "a follower does not use the active version"},
    {"3", "config status", "a follower does not use the active version, or a key is unreadable"},
    {"3", "mirror", "with --verify: the copy differs from its source; with --promote: the copy needs a check"},
    {"3", "archive", "with --verify: a file is damaged or missing"},
    {"3", "undo", "a key could not be put back"},
    {"3", "member can-stop", "the member must keep running"},
    {"3", "import consul", "a record was not copied, or the copy is less protected than the original"},
    {"3", "placement holders", "there are fewer holders than --min-holders"},
    {"4", "get,delete", "the key does not exist"},
    {"4", "status", "only a part of the cluster could be seen"},
    {"4", "services", "the service has no instance"},
    {"4", "session end", "the lease or session does not exist"},
    {"4", "task submit", "a dependency does not exist"},
    {"4", "task wait,task show,task cancel,task purge", "the task or the queue does not exist"},
    {"4", "task retry", "the task does not exist"},
    {"4", "task schedule", "the schedule does not exist"},
    {"4", "config rollback,config status,config history,config get", "the configuration or the version does not exist"},
    {"4",
     "placement join,placement show,placement plan,placement set,placement drain,placement enable,placement reset,"
     "placement delete,placement controller,placement holders,placement admit,placement remove-holder,"
     "placement versions,placement weights",
     "the placement or the participant does not exist"},
    {"4",
     "auth user add,auth user show,auth user delete,auth user passwd,auth user grant,auth user revoke,auth role show,"
     "auth role delete,auth role revoke,auth check",
     "the user or the role does not exist"},
    {"4", "member promote,member remove,member update", "the member does not exist"},
    {"4", "member can-stop", "only a part of the cluster could be seen, or the member does not exist"},
    {"4", "quota remove", "the prefix has no quota"},
    {"124", "lock,elect,group join,task wait,placement show,placement drain", "the time of --wait has passed"},
    {"125", "lock,elect", "the lock or the leadership was lost, and the program was stopped"},
    {"125", "placement holders,placement admit,placement remove-holder", "the token is not the primary's"},
    {"126", kProgramRunners, "the program cannot be executed"},
    {"127", kProgramRunners, "the program does not exist"},
    {"128+N", "lock,elect,register", "signal N has ended the program or the command"},
    {"128+N", "config push,config rollback,group join", "signal N has interrupted the command"},
    {"128+N", "placement join,placement controller", "a second signal N has ended the command"},
    {"other", "lock,elect,register", "the exit code of the program"},
};

}  // namespace

std::vector<HelpPage::Row> exit_codes_of(std::string_view command) {
  std::vector<HelpPage::Row> rows;
  for (const ExitCodeMeaning& each : kExitCodeMeanings) {
    const bool applies =
        each.commands.empty() || fmt::format(",{},", each.commands).contains(fmt::format(",{},", command));
    if (!applies) continue;
    if (!rows.empty() && rows.back().term == each.code) rows.pop_back();
    rows.push_back({std::string(each.code), std::string(each.meaning)});
  }
  return rows;
}

}  // namespace witan::server
