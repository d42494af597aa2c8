#include "program/cli/terminal.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <cstdio>

#include "foundation/base/printable.h"

namespace witan::cli {

std::string shown(std::string_view name) { return ::isatty(STDOUT_FILENO) == 1 ? printable(name) : std::string(name); }

void print_output(std::string_view text) {
  std::string escaped;
  if (::isatty(STDOUT_FILENO) == 1) text = escaped = printable_lines(text);
  std::fwrite(text.data(), 1, text.size(), stdout);
}

void print_error(std::string_view line) { std::fprintf(stderr, "%s\n", printable(line).c_str()); }

size_t terminal_columns() {
  for (const int descriptor : {STDOUT_FILENO, STDERR_FILENO}) {
    winsize size{};
    const bool is_terminal = ::ioctl(descriptor, TIOCGWINSZ, &size) == 0;
    if (is_terminal) return size.ws_col;
  }
  return 0;
}

Result<> confirm() {
  print_output("Type yes to go on: ");
  std::fflush(stdout);
  char answer[16] = {};
  if (std::fgets(answer, sizeof answer, stdin) != nullptr && std::string_view(answer) == "yes\n") return {};
  return fail(Code::Refused, "nothing was changed; use --yes to skip this question");
}

}  // namespace witan::cli
