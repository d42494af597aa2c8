#include "program/main/completion.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <CLI/CLI.hpp>

namespace witan::server {
namespace {

struct Choice {
  std::string name;
  std::string help;
  bool takes_value = false;
};

// The words that can follow a command.
struct Level {
  std::string path;  // of the command: "witan import zookeeper"
  std::vector<Choice> commands;
  std::vector<Choice> flags;
};

void add_levels(const CLI::App& command, const std::string& path, std::vector<Level>& levels) {
  Level level{.path = path};
  for (const CLI::Option* option : command.get_options()) {
    for (const std::string& name : option->get_lnames()) {
      level.flags.push_back({"--" + name, option->get_description(), option->get_items_expected_max() > 0});
    }
  }
  const std::vector<const CLI::App*> parts = command.get_subcommands(nullptr);
  for (const CLI::App* part : parts) level.commands.push_back({part->get_name(), part->get_description()});
  levels.push_back(std::move(level));
  for (const CLI::App* part : parts) add_levels(*part, path + " " + part->get_name(), levels);
}

// `witan help` is followed by the names of the other commands.
void add_help_levels(std::vector<Level>& levels) {
  std::ranges::find(levels, "witan help", &Level::path)->commands = levels.front().commands;
  for (const Level& level : std::vector(levels.begin() + 1, levels.end())) {
    if (level.path == "witan help") continue;
    levels.push_back({.path = "witan help" + level.path.substr(level.path.find(' ')), .commands = level.commands});
  }
}

// One word of a shell. All three shells understand this form.
std::string shell_word(std::string_view text) {
  std::string out = "'";
  for (const char c : text) {
    if (c == '\'') {
      out += "'\\''";
    } else {
      out += c == '\n' ? ' ' : c;
    }
  }
  return out + "'";
}

std::string names_of(const std::vector<Choice>& choices) {
  std::string out;
  for (const Choice& choice : choices) out += (out.empty() ? "" : " ") + choice.name;
  return shell_word(out);
}

// The paths of all commands, as patterns of a `case`.
std::string paths_of(const std::vector<Level>& levels, std::string_view separator) {
  std::string out;
  for (const Level& level : levels) {
    if (level.path.contains(' ')) out += (out.empty() ? "" : std::string(separator)) + shell_word(level.path);
  }
  return out;
}

// In all scripts, `at` is the path of the command that was typed. The words after -- are a program and its arguments.
std::string bash_script(const std::vector<Level>& levels) {
  std::string out = R"(# Completion of witan for bash. To load it: source <(witan completion bash)
_witan() {
  local at=witan word=${COMP_WORDS[COMP_CWORD]} commands= flags= i
  COMPREPLY=()
  for ((i = 1; i < COMP_CWORD; i++)); do
    if [[ ${COMP_WORDS[i]} == -- ]]; then
      if ((COMP_CWORD == i + 1)); then COMPREPLY=($(compgen -c -- "$word")); fi
      return 0
    fi
    case "$at ${COMP_WORDS[i]}" in
      )" + paths_of(levels, " | ") +
                    R"() at="$at ${COMP_WORDS[i]}" ;;
    esac
  done
  case "$at" in
)";
  for (const Level& level : levels) {
    out += fmt::format("    {}) commands={} flags={} ;;\n", shell_word(level.path), names_of(level.commands),
                       names_of(level.flags));
  }
  return out + R"(  esac
  if [[ $word == -* ]]; then commands=$flags; fi
  COMPREPLY=($(compgen -W "$commands" -- "$word"))
}
complete -o default -F _witan witan
)";
}

std::string zsh_choices(const std::vector<Choice>& choices) {
  std::string out;
  for (const Choice& choice : choices) out += " " + shell_word(choice.name + ":" + choice.help);
  return out;
}

std::string zsh_script(const std::vector<Level>& levels) {
  std::string out = R"(#compdef witan
# Completion of witan for zsh. To load it: source <(witan completion zsh)
_witan() {
  local at=witan i
  local -a parts flags
  for ((i = 2; i < CURRENT; i++)); do
    if [[ $words[i] == -- ]]; then
      shift $i words
      ((CURRENT -= i))
      _normal
      return
    fi
    case "$at $words[i]" in
      ()" + paths_of(levels, "|") +
                    R"() at="$at $words[i]" ;;
    esac
  done
  case "$at" in
)";
  for (const Level& level : levels) {
    out += fmt::format("    ({})\n      parts=({} )\n      flags=({} )\n      ;;\n", shell_word(level.path),
                       zsh_choices(level.commands), zsh_choices(level.flags));
  }
  return out + R"(  esac
  if [[ $words[CURRENT] == -* ]]; then
    _describe -o flag flags
  elif (($#parts)); then
    _describe command parts
  else
    _files
  fi
}
if [[ $funcstack[1] == _witan ]]; then _witan "$@"; else compdef _witan witan; fi
)";
}

std::string fish_script(const std::vector<Level>& levels) {
  std::string out = R"(# Completion of witan for fish. To load it: witan completion fish | source
function __witan_at
    set -l at witan
    set -l words (commandline -opc)
    set -e words[1]
    for word in $words
        if test "$word" = --
            set at program
            break
        end
        switch "$at $word"
            case )" +
                    paths_of(levels, " ") +
                    R"(
                set at "$at $word"
        end
    end
    test "$at" = "$argv"
end
complete -c witan -n '__witan_at program' -a '(__fish_complete_command)'
)";
  for (const Level& level : levels) {
    const std::string condition = shell_word("__witan_at " + level.path);
    for (const Choice& command : level.commands) {
      out += fmt::format("complete -c witan -n {} -f -a {} -d {}\n", condition, command.name, shell_word(command.help));
    }
    for (const Choice& flag : level.flags) {
      out += fmt::format("complete -c witan -n {} -l {}{} -d {}\n", condition, flag.name.substr(2),
                         flag.takes_value ? " -r" : "", shell_word(flag.help));
    }
  }
  return out;
}

}  // namespace

std::string completion_script(const CLI::App& app, std::string_view shell) {
  std::vector<Level> levels;
  add_levels(app, "witan", levels);
  add_help_levels(levels);
  if (shell == "zsh") return zsh_script(levels);
  return shell == "fish" ? fish_script(levels) : bash_script(levels);
}

}  // namespace witan::server
