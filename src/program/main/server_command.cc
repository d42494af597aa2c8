#include "program/main/server_command.h"

#include <algorithm>
#include <filesystem>
#include <span>
#include <string_view>
#include <utility>

#include "program/settings/consul_config.h"
#include "program/settings/etcd/etcd_config.h"
#include "program/settings/etcd/flags.h"

namespace witan::server {

namespace {

Result<config::Config> read_server_command(const std::vector<std::string>& words, config::ConfigSources& sources) {
  if (words.front() == "etcd") {
    const config::GoFlags flags = TRY(config::parse_etcd_flags(std::span(words).subspan(1)));
    return read_etcd_config(flags, sources);
  }
  if (words.front() == "consul" && words.size() > 1 && words[1] == "agent") {
    const config::GoFlags flags = TRY(config::parse_agent_flags(std::span(words).subspan(2)));
    config::Config member = TRY(read_agent_config(flags, sources)).member;
    if (member.client_agent || member.data_dir.empty())
      return fail(Code::Invalid, "`consul agent` needs -server and -data-dir here");
    // The other servers join this one, whether or not their list is complete.
    if (member.founding && member.peer_advertise)
      member.initial_cluster = {{.name = member.name, .address = *member.peer_advertise}};
    return member;
  }
  Invocation invocation = read_command_line(words, sources);
  if (invocation.serve) return std::move(*invocation.serve);
  if (invocation.exit_code == 0) return fail(Code::Invalid, "the command after -- runs no member");
  return fail(Code::Invalid, invocation.text.substr(std::string_view("witan: ").size()));
}

}  // namespace

Result<std::optional<config::Config>> take_server_command(std::vector<std::string>& arguments,
                                                          config::ConfigSources& sources) {
  constexpr std::string_view kUsers[] = {"backup", "restore", "recover"};
  constexpr std::string_view kServers[] = {"serve", "etcd", "zookeeper", "consul"};
  const auto marker = std::ranges::find(arguments, "--");
  if (marker == arguments.end() || std::ranges::count(kUsers, arguments.front()) == 0) return std::nullopt;
  std::vector<std::string> words(marker + 1, arguments.end());
  // One word after the marker is the name of the backup, unless that name came first.
  const bool names_file = words.size() == 1 && arguments.front() != "recover" && arguments[1].starts_with('-');
  if (!words.empty()) words.front() = std::filesystem::path(words.front()).filename();
  if (words.size() > 1 && words.front() == "witan") words.erase(words.begin());
  if (words.empty() || names_file || std::ranges::count(kServers, words.front()) == 0) return std::nullopt;
  config::Config server = TRY(read_server_command(words, sources));
  if (arguments.front() == "restore" && server.own_address && !server.own_address->host)
    return server.own_address->host.error();
  arguments.erase(marker, arguments.end());
  if (arguments.front() != "restore") arguments.push_back("--data-dir=" + server.data_dir);
  return std::optional(std::move(server));
}

}  // namespace witan::server
