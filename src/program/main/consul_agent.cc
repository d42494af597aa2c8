#include "program/main/consul_agent.h"

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "foundation/os/disk.h"
#include "foundation/os/input_file.h"
#include "program/cli/consul_command.h"
#include "program/cli/terminal.h"
#include "program/server/serve.h"
#include "program/settings/consul_config.h"
#include "program/settings/definitions_file.h"
#include "program/settings/document.h"

namespace witan::server {
namespace {

constexpr char kAgentHelp[] = R"(Usage: consul agent [flags]

Runs a member of Witan, or without -server a client agent, with Consul's flags and HCL or JSON files. Data is stored in
DATA_DIR/witan. SIGHUP reads services, checks, node_meta and watches again. Settings without effect are logged. The
variables of `witan serve` apply, too: WITAN_ETCD_LISTEN=127.0.0.1:2379 opens a server's port for etcd clients.

  consul agent -dev
      runs one server, and deletes its data at the end
  consul agent -server -data-dir /var/lib/consul -bind 10.0.0.2 -bootstrap-expect 3 -retry-join 10.0.0.1
      runs one of three servers
  consul agent -data-dir /var/lib/consul -config-dir /etc/consul.d -retry-join 10.0.0.1 -retry-join 10.0.0.2
      runs a client agent, which registers the services of its files and runs their checks

)";

constexpr char kValidateHelp[] = R"(Usage: consul validate [flags] FILE_OR_DIRECTORY...

Checks the complete configuration of an agent as `consul agent` does, and starts nothing. The exit code is 0 if the
configuration is valid, and 1 if it is not. -quiet prints only errors.

)";
constexpr std::string_view kValidateFlags = "quiet config-format=json|hcl config-file=FILE config-dir=DIRECTORY";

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
  const config::GoFlags flags = TRY(config::parse_agent_flags(words));
  if (flags.help) {
    std::fputs((kAgentHelp + config::GoFlags::describe(config::agent_flags())).c_str(), stdout);
    return 0;
  }
  config::AgentConfig agent = TRY(read_config_of_starting_agent(flags, sources));
  config::Config& config = agent.member;
  TemporaryPath directory;
  if (config.data_dir.empty()) config.data_dir = directory.path = TRY(make_dev_directory(sources));
  if (!agent.pid_file.empty()) {
    // The pid file may lie in Consul's data_dir. The start reports a directory that cannot be made.
    for (const std::string& parent : config.replaced_dirs) (void)os::Disk().make_directory(parent);
    TRY(write_pid_file(agent.pid_file));
  }
  std::error_code ignored;
  const TemporaryPath pid_file{std::filesystem::is_regular_file(agent.pid_file, ignored) ? agent.pid_file : ""};
  std::signal(SIGHUP, SIG_IGN);  // Supervisors send this signal for a reload, which must not end the server.
  return serve(config);
}

Result<std::string> read_services(const std::string& path) {
  const Result<std::string> text = os::read_text_file(path);
  if (!text) return fail(text.error().code, fmt::format("{}: {}", path, text.error().message));
  return config::services_of_file(path, *text);
}

Result<std::string> read_hcl(const std::string& source, std::string_view bytes) {
  const Result<std::string> text = normalize_text(bytes);
  if (!text) return fail(text.error().code, fmt::format("{}: {}", source, text.error().message));
  const config::Document document = TRY(config::Document::parse(source, *text, config::Syntax::Hcl));
  return config::json_of({.kind = config::Value::Kind::Object, .children = document.entries()});
}

Result<int> run_validate(std::span<const std::string> words, const config::ConfigSources& sources) {
  config::GoFlags flags = TRY(config::GoFlags::parse(words, kValidateFlags));
  if (flags.help) {
    std::fputs((kValidateHelp + config::GoFlags::describe(kValidateFlags)).c_str(), stdout);
    return 0;
  }
  for (std::string& path : std::exchange(flags.arguments, {})) flags.given.emplace_back("config-file", std::move(path));
  if (flags.all("config-file").empty() && flags.all("config-dir").empty()) {
    return fail(Code::Invalid, "Must specify at least one config file or directory");
  }
  const bool quiet = flags.is_on("quiet");
  std::erase_if(flags.given, [](const auto& flag) { return flag.first == "quiet"; });
  const Result<std::vector<std::string>> warnings = validate_agent_files(flags, sources);
  if (!warnings) return fail(Code::Invalid, "Config validation failed: " + warnings.error().message);
  if (quiet) return 0;
  for (const std::string& warning : *warnings) cli::print_error(warning);
  cli::print_output("Configuration is valid!\n");
  return 0;
}

}  // namespace

int run_consul(std::span<const std::string> words, config::ConfigSources& sources) {
  if (words.empty() || (words[0] != "agent" && words[0] != "validate")) {
    return cli::run_consul_command(words, {read_services, read_hcl});
  }
  const bool is_agent = words[0] == "agent";
  const Result<int> code = is_agent ? run_agent(words.subspan(1), sources) : run_validate(words.subspan(1), sources);
  if (!code) cli::print_error((is_agent ? "==> " : "") + code.error().message);
  return code.value_or(1);
}

}  // namespace witan::server
