#include "program/cli/subcommand.h"

#include "program/cli/actions.h"

namespace witan::cli {

std::string Arguments::text(std::string_view name, std::string_view fallback) const {
  const auto found = texts.find(name);
  return std::string(found == texts.end() ? fallback : found->second.back());
}

std::vector<std::string> Arguments::all(std::string_view name) const {
  const auto found = texts.find(name);
  return found == texts.end() ? std::vector<std::string>() : found->second;
}

int64_t Arguments::number(std::string_view name, int64_t fallback) const {
  const auto found = numbers.find(name);
  return found == numbers.end() ? fallback : found->second;
}

Duration Arguments::duration(std::string_view name, Duration fallback) const {
  return Duration(number(name, fallback.count()));
}

int act(const Client& client, const ClientCommand& command, const RunSubcommand& subcommand) {
  return subcommand.run(client, command, subcommand.arguments);
}

}  // namespace witan::cli
