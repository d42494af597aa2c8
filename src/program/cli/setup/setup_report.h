// SetupReport: the output of the commands that make cluster files and contexts.
#pragma once

#include <string>

#include "program/cli/actions.h"
#include "program/cli/terminal.h"

namespace witan::cli {

struct SetupReport {
  std::string text;  // complete lines
  std::string json;  // one object on each line
};

inline int print_setup_report(const ClientCommand& command, const Result<SetupReport>& report) {
  if (report) return print_now(command.json ? report->json : report->text);
  print_error("witan: " + report.error().message);
  return kError;
}

// Makes a Subcommand::Run of an action that works only on files.
template <Result<SetupReport> (*kAction)(const os::Contexts&, const Arguments&)>
int run_on_files(const Client& /*client*/, const ClientCommand& command, const Arguments& arguments) {
  return print_setup_report(command, kAction(os::Contexts::of_process(), arguments));
}

}  // namespace witan::cli
