#include "client/library/witan_program.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string_view>

#include "foundation/base/check.h"

namespace witan::library {
namespace {

// Returns PREFIX/bin/witan if this library was loaded from PREFIX/lib, PREFIX/lib64 or PREFIX/lib/ARCHITECTURE, and
// otherwise an empty text.
std::string installed_program() {
  Dl_info library{};
  if (::dladdr(reinterpret_cast<const void*>(&installed_program), &library) == 0) return {};
  std::error_code ignored;
  std::filesystem::path folder = std::filesystem::canonical(library.dli_fname, ignored).parent_path();
  if (folder.filename().string().contains("-linux-")) folder = folder.parent_path();
  if (folder.filename() != "lib" && folder.filename() != "lib64") return {};
  return folder.parent_path() / "bin" / "witan";
}

std::vector<char*> exec_list_of(std::vector<std::string>& words) {
  std::vector<char*> list;
  list.reserve(words.size() + 1);
  for (std::string& word : words) list.push_back(word.data());
  list.push_back(nullptr);
  return list;
}

}  // namespace

std::string witan_program() {
  const char* chosen = std::getenv("WITAN_BIN");  // NOLINT(concurrency-mt-unsafe): the library sets no variable
  return chosen != nullptr ? chosen : "witan";
}

pid_t start_witan(std::vector<std::string> arguments, const std::string& log,
                  std::optional<std::vector<std::string>> variables) {
  arguments.insert(arguments.begin(), witan_program());
  const std::vector<char*> words = exec_list_of(arguments);
  const std::vector<char*> given = variables ? exec_list_of(*variables) : std::vector<char*>();
  char* const* const environment = variables ? given.data() : environ;
  const std::string fallback = witan_program() == "witan" ? installed_program() : "";
  const pid_t process = ::fork();
  CHECK(process >= 0, "the process cannot be forked");
  if (process != 0) return process;
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  const int out = ::open(log.c_str(), O_CREAT | O_WRONLY | O_APPEND, 0600);
  if (out < 0) ::_exit(126);
  ::dup2(out, STDOUT_FILENO);
  ::dup2(out, STDERR_FILENO);
  ::close_range(STDERR_FILENO + 1, ~0U, 0);  // the sockets of the program must close when the program closes them
  ::execvpe(words[0], words.data(), environment);
  if (!fallback.empty()) ::execve(fallback.c_str(), words.data(), environment);
  constexpr std::string_view kNotFound = "the program was not found: set WITAN_BIN to its path\n";
  [[maybe_unused]] const ssize_t written = ::write(STDERR_FILENO, kNotFound.data(), kNotFound.size());
  ::_exit(127);
}

std::string end_of_file(const std::string& path) {
  constexpr size_t kMost = 2000;
  std::ifstream file(path);
  const std::string text((std::istreambuf_iterator<char>(file)), std::istreambuf_iterator<char>());
  return text.size() > kMost ? text.substr(text.size() - kMost) : text;
}

}  // namespace witan::library
