#include "program/cli/access/password_input.h"

#include <termios.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>

#include "foundation/os/input_file.h"

namespace witan::cli {
namespace {

// Ctrl-C arrives as a character that ends the line, so that the echo is restored before the signal ends the process.
Result<std::string> prompt_hidden(const char* prompt) {
  termios usual{};
  if (::tcgetattr(STDIN_FILENO, &usual) != 0) return fail(Code::Io, "the terminal has no settings");
  termios hidden = usual;
  hidden.c_lflag &= ~static_cast<tcflag_t>(ECHO | ISIG);
  hidden.c_cc[VEOL] = usual.c_cc[VINTR];
  if (::tcsetattr(STDIN_FILENO, TCSAFLUSH, &hidden) != 0) return fail(Code::Io, "the terminal cannot hide the input");
  std::fputs(prompt, stderr);
  const auto interrupt = static_cast<char>(usual.c_cc[VINTR]);
  std::string line;
  char typed = '\n';
  while (::read(STDIN_FILENO, &typed, 1) == 1 && typed != '\n' && typed != interrupt) line += typed;
  ::tcsetattr(STDIN_FILENO, TCSANOW, &usual);
  std::fputc('\n', stderr);
  if (typed != interrupt) return line;
  std::raise(SIGINT);
  return fail(Code::Invalid, "interrupted");
}

Result<std::string> password_of_terminal(PasswordUse use) {
  if (use == PasswordUse::Existing) return prompt_hidden("Password: ");
  std::string password = TRY(prompt_hidden("New password: "));
  if (TRY(prompt_hidden("Repeat it: ")) != password) return fail(Code::Invalid, "the two passwords differ");
  return password;
}

Result<std::string> password_of_file(const std::string& file) {
  Result<std::string> text = file.empty() ? os::read_to_end(STDIN_FILENO, 1) : os::read_whole_file(file, 1);
  if (text) text = normalize_text(*text);
  if (!text) return fail(text.error().code, (file.empty() ? "standard input" : file) + ": " + text.error().message);
  text->resize(os::without_last_line_ends(*text).size());
  if (text->contains('\n')) return fail(Code::Invalid, "the password must be a single line");
  return text;
}

}  // namespace

Result<std::string> read_password(const std::string& file, PasswordUse use) {
  const std::string path = file == "-" ? "" : file;
  const bool is_typed = path.empty() && ::isatty(STDIN_FILENO) == 1;
  std::string password = TRY(is_typed ? password_of_terminal(use) : password_of_file(path));
  if (!password.empty()) return password;
  return fail(Code::Invalid, "the password is empty; type it, pipe it in, or name a file with --password-file");
}

}  // namespace witan::cli
