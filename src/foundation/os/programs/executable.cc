#include "foundation/os/programs/executable.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <string_view>
#include <system_error>

#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "foundation/os/resources.h"

namespace witan::os {
namespace {

// The files that `name` can mean, in the order of the search.
std::vector<std::string> executable_candidates(const std::string& name, const std::vector<std::string>& environment) {
  if (name.empty() || name.contains('/')) return {name};
  constexpr std::string_view kPath = "PATH=";
  const auto variable = std::ranges::find_if(environment, [&](const auto& each) { return each.starts_with(kPath); });
  const std::string path = variable == environment.end() ? "/bin:/usr/bin" : variable->substr(kPath.size());
  std::vector<std::string> files = absl::StrSplit(path, ':');
  for (std::string& file : files) file = fmt::format("{}/{}", file.empty() ? "." : file, name);
  return files;
}

}  // namespace

std::vector<std::string> environment_with(std::vector<std::string> variables) {
  const size_t added = variables.size();
  for (char** variable = environ; *variable != nullptr; ++variable) {
    const std::string_view text = *variable;
    const std::string_view name = text.substr(0, text.find('=') + 1);
    const auto end = variables.begin() + static_cast<ptrdiff_t>(added);
    if (std::none_of(variables.begin(), end, [&](const std::string& one) { return one.starts_with(name); })) {
      variables.emplace_back(text);
    }
  }
  return variables;
}

// The words cover future settings too. The path of a file is no secret. A variable that Witan does not read stays,
// because the operator has set that variable for the scripts.
bool is_secret_of_server(std::string_view variable) {
  constexpr std::string_view kOfBuckets[] = {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"};
  constexpr std::string_view kEndings[] = {"_TOKEN", "_PASSWORD", "_SECRET"};
  const std::string_view name = variable.substr(0, variable.find('='));
  const auto ends_name = [&](std::string_view ending) { return name.ends_with(ending); };
  return name.starts_with("WITAN_") ? std::ranges::any_of(kEndings, ends_name)
                                    : std::ranges::contains(kOfBuckets, name);
}

Result<std::string> find_executable(const std::string& name, const std::vector<std::string>& environment) {
  int problem = ENOENT;
  for (const std::string& file : executable_candidates(name, environment)) {
    struct stat status{};
    const bool exists = ::stat(file.c_str(), &status) == 0;
    if (exists && S_ISREG(status.st_mode) && ::access(file.c_str(), X_OK) == 0) return file;
    if (exists || errno == EACCES) problem = EACCES;
  }
  return start_error(problem);
}

Error start_error(int number) {
  Code code = Code::Io;
  if (number == ENOENT) code = Code::NotFound;
  if (is_shortage(number)) code = Code::Exhausted;
  return {code, std::generic_category().message(number)};
}

Error execution_error(int number) {
  Error error = start_error(number);
  if (number == ENOENT) {
    error.message += " (the file exists, but its interpreter does not: check the #! line, also for a CR LF at its end)";
  } else if (number == ENOEXEC) {
    error.message += " (a script must begin with a line such as #!/bin/sh, without a byte order mark)";
  }
  return error;
}

}  // namespace witan::os
