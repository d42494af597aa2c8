#include "server/consul_agent.h"

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>

#include <fmt/format.h>

#include "cli/consul_command.h"
#include "cli/terminal.h"
#include "config/consul_config.h"
#include "server/serve.h"

namespace witan::server {
namespace {

constexpr char kAgentHelp[] = R"(Usage: consul agent [flags]

Runs a member of Witan with Consul's flags and JSON files. Data is stored in DATA_DIR/witan. Settings without effect are
logged. The variables of `witan serve` apply, too: WITAN_ETCD_LISTEN=127.0.0.1:2379 opens the port for etcd clients.

  consul agent -dev
      runs one server, and deletes its data at the end
  consul agent -server -data-dir /var/lib/consul -bind 10.0.0.1 -bootstrap-expect 3 \
      -retry-join 10.0.0.1 -retry-join 10.0.0.2 -retry-join 10.0.0.3
      runs the first of three servers; all three need the same list

)";

// Deletes a file or a directory in the destructor.
struct TemporaryPath {
  std::string path;  // empty: none
  ~TemporaryPath() {
    std::error_code ignored;
    if (!path.empty()) std::filesystem::remove_all(path, ignored);
  }
};

Result<std::string> make_dev_directory(config::ConfigSources& sources) {
  const std::string parent = sources.environment("TMPDIR").value_or("");
  std::string path = (parent.empty() ? "/tmp" : parent) + "/witan-dev-XXXXXX";
  if (::mkdtemp(path.data()) != nullptr) return path;
  return fail(Code::Io, fmt::format("the directory {} cannot be created: {}", path, std::strerror(errno)));
}

Result<> write_pid_file(const std::string& path) {
  std::error_code error;
  const std::string pid = std::filesystem::read_symlink("/proc/self", error);
  if (!error && std::ofstream(path) << pid << std::flush) return {};
  return fail(Code::Io, fmt::format("the pid file {} cannot be written: {}", path, std::strerror(errno)));
}

Result<int> run_agent(std::span<const std::string> words, config::ConfigSources& sources) {
  const cli::GoFlags flags = TRY(config::parse_agent_flags(words));
  if (flags.help) {
    std::fputs((kAgentHelp + cli::GoFlags::describe(config::agent_flags())).c_str(), stdout);
    return 0;
  }
  config::AgentConfig agent = TRY(read_agent_config(flags, sources));
  config::Config& config = agent.member;
  TemporaryPath directory;
  if (config.data_dir.empty()) config.data_dir = directory.path = TRY(make_dev_directory(sources));
  if (!agent.pid_file.empty()) TRY(write_pid_file(agent.pid_file));
  std::error_code ignored;
  const TemporaryPath pid_file{std::filesystem::is_regular_file(agent.pid_file, ignored) ? agent.pid_file : ""};
  std::signal(SIGHUP, SIG_IGN);  // Supervisors send this signal for a reload, which must not end the server.
  return serve(config);
}

}  // namespace

int run_consul(std::span<const std::string> words, config::ConfigSources& sources) {
  if (words.empty() || words[0] != "agent") return cli::run_consul_command(words);
  const Result<int> code = run_agent(words.subspan(1), sources);
  if (!code) cli::print_error("==> " + code.error().message);
  return code.value_or(1);
}

}  // namespace witan::server
