// main() of the witan program.

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <filesystem>
#include <string>
#include <system_error>
#include <vector>

#include <fmt/format.h>

#include "foundation/env/shared_name.h"
#include "foundation/env/tls_rejection.h"
#include "foundation/os/cluster_key.h"
#include "foundation/os/disk.h"
#include "foundation/os/input_file.h"
#include "foundation/os/interfaces.h"
#include "foundation/os/log.h"
#include "foundation/os/loop.h"
#include "foundation/os/machine.h"
#include "foundation/os/name_service.h"
#include "foundation/os/programs/executable.h"
#include "foundation/os/programs/watchdog.h"
#include "program/cli/client_command.h"
#include "program/cli/connection_advice.h"
#include "program/cli/status.h"
#include "program/cli/terminal.h"
#include "program/main/check_command.h"
#include "program/main/cluster_start.h"
#include "program/main/command_line.h"
#include "program/main/consul_agent.h"
#include "program/main/etcd_command.h"
#include "program/main/hide_secrets.h"
#include "program/main/import_etcd.h"
#include "program/main/import_zookeeper.h"
#include "program/main/recover.h"
#include "program/main/restore.h"
#include "program/server/serve.h"

// Options for jemalloc. A loop moves between threads, and with an arena for each thread, each arena would keep the
// freed memory of a large answer for ten seconds. The sizes of slabs, up to 14,336 bytes, get eight locks instead.
extern "C" {
[[gnu::visibility("default")]] extern const char* const malloc_conf;
const char* const malloc_conf = "narenas:1,bin_shards:1-14336:8";
}

namespace witan::server {
namespace {

std::optional<std::string> environment(const std::string& name) {
  const char* value = std::getenv(name.c_str());
  if (value == nullptr) return {};
  return std::string(value);
}

template <Result<std::string> (*kNormalize)(std::string_view)>
Result<std::string> read_file(const std::string& path) {
  Result<std::string> text = os::read_whole_file(path);
  if (text) text = kNormalize(*text);
  if (!text) text.error().message.insert(0, fmt::format("the configuration file {} cannot be read: ", path));
  return text;
}

// Runs a command that works on a data directory, and returns the exit code.
int run_offline(const Invocation& invocation) {
  os::Disk disk;
  const auto log = os::make_log_sink({.level = LogLevel::Warn});
  const node::DiskContext context{.disk = disk, .log = log.get(), .seed = os::random_seed(), .now = os::wall_time()};
  Function<void(std::string_view)> write = cli::print_output;
  Result<> done;
  if (invocation.import_zookeeper) {
    done = import_zookeeper(*invocation.import_zookeeper, context, write);
  } else if (invocation.recover) {
    done = recover(*invocation.recover, context, write, cli::confirm);
  } else if (const auto report = invocation.restore ? restore(*invocation.restore, context)
                                                    : import_etcd(*invocation.import_etcd, context)) {
    cli::print_output(*report);
  } else {
    done = std::unexpected(report.error());
  }
  if (!done) {
    std::fflush(stdout);
    cli::print_error("witan: " + done.error().message);
    return 1;
  }
  return 0;
}

int print_failure(const Error& error) {
  cli::print_error("witan: " + error.message);
  return 1;
}

int print_report(const Result<std::string>& report) {
  if (!report) return print_failure(report.error());
  cli::print_output(*report);
  return 0;
}

int make_certificates(CertCommand command) {
  command.now = os::Loop("clock").wall();
  return print_report(run_cert(command));
}

int print_refusal(const ShowStatus& options, const Error& error) {
  const int exit_code = print_failure(error);
  cli::print_advice(cli::advice_for_refusal(options.connection, error));
  return exit_code;
}

// A name of several machines does not identify the member that has answered there.
void replace_shared_names(cli::ClusterStatus& cluster, const std::vector<env::Address>& endpoints) {
  for (cli::MemberStatus& member : cluster.members) {
    const auto name = std::ranges::find(endpoints, member.address, &env::Address::text);
    if (!member.answers() || name == endpoints.end() || !env::may_name_several(*name)) continue;
    if (os::addresses_of_host(name->host).size() > 1) member.address = member.remote;
  }
}

int show_status(const ShowStatus& options) {
  const Result<os::TlsClient> tls = os::TlsClient::load_for_grpc(options.certificates);
  if (!tls) return print_failure(tls.error());
  const cli::StatusTimes times{.timeout = options.timeout.value_or(cli::StatusTimes::kDefaultTimeout)};
  const Result<std::string> token =
      options.user.empty() ? options.token : cli::token_for_status(options.endpoints, *tls, options.user, times);
  if (!token) return print_refusal(options, token.error());
  cli::ClusterStatus cluster = cli::query_cluster(options.endpoints, *tls, *token, times);
  for (cli::MemberStatus& member : cluster.members) member.fails_tls = env::is_tls_rejection(member.error);
  replace_shared_names(cluster, options.endpoints);
  // A cluster that refuses this caller may serve all others, so the text has no verdict.
  const auto refusing =
      std::ranges::find_if(cluster.members, [](const auto& one) { return one.refuses_caller || one.fails_tls; });
  if (cluster.id == 0 && refusing != cluster.members.end()) {
    if (options.json && refusing->fails_tls) cli::print_output(health::json_of(cluster));  // for released scripts
    const std::string_view what = refusing->fails_tls ? "cannot be asked" : "refuses the request";
    return print_refusal(options, {Code::Refused, fmt::format("{} {}: {}", refusing->address, what, refusing->error)});
  }
  cli::print_output(options.json ? health::json_of(cluster) : cli::text_of(cluster));
  std::fflush(stdout);
  if (cluster.id == 0 && !options.json) cli::print_advice(cli::advice_for_silence(options.connection));
  return static_cast<int>(health::verdict_of(cluster));
}

int make_key(const MakeKey& options) {
  if (options.path.empty()) {
    if (os::is_unterminated_key_file("/proc/self/fd/1")) std::fputc('\n', stdout);  // `witan key >> FILE`
    std::fputs(os::make_cluster_key().c_str(), stdout);
    return 0;
  }
  const Result<> done = os::write_cluster_key(options.path);
  return done ? 0 : print_failure(done.error());
}

// Exit code 0 promises the whole output. A pipe is exempt, because a reader that has left has all that it wants.
int with_output_checked(int exit_code) {
  const bool is_written = std::fflush(stdout) == 0 && std::ferror(stdout) == 0;
  std::error_code ignored;
  const bool is_pipe = std::filesystem::is_fifo("/proc/self/fd/1", ignored);
  if (exit_code != 0 || is_written || is_pipe) return exit_code;
  return print_failure(
      {Code::Io, "cannot write to standard output: the command has run, but its output is incomplete"});
}

config::ConfigSources sources_of_process() {
  config::ConfigSources sources{.environment = environment,
                                .read_file = read_file<normalize_text>,
                                .list = [](const std::string& path) { return os::Disk().list(path); },
                                .interfaces = os::network_interfaces,
                                .host_name = os::describe_host().name,
                                .is_same_host = os::is_same_host,
                                .own_address_towards = os::own_address_towards,
                                .read_java_file = read_file<normalize_lines>};
  for (const std::string& variable : os::environment_with({})) {
    sources.variables.push_back(variable.substr(0, variable.find('=')));
  }
  return sources;
}

int run_command(const Invocation& invocation, config::ConfigSources& sources) {
  std::fputs(invocation.text.c_str(), invocation.exit_code == 0 ? stdout : stderr);
  if (invocation.import_zookeeper || invocation.import_etcd || invocation.restore || invocation.recover) {
    return run_offline(invocation);
  }
  if (invocation.status) return show_status(*invocation.status);
  if (invocation.client) return cli::run(*invocation.client);
  if (invocation.make_key) return make_key(*invocation.make_key);
  if (invocation.cert) return make_certificates(*invocation.cert);
  if (invocation.check) return run_check(*invocation.check, sources);
  if (invocation.word) return print_report(ask_word(*invocation.word, sources));
  if (invocation.import_consul) return cli::import_consul(*invocation.import_consul);
  return invocation.exit_code;
}

int run(std::vector<std::string> words) {
  config::ConfigSources sources = sources_of_process();
  const Invocation invocation = read_command_line(std::move(words), sources);
  for (const std::string& line : invocation.warnings) cli::print_error(line);
  if (invocation.consul) return run_consul(*invocation.consul, sources);
  if (invocation.etcd) return run_etcd(*invocation.etcd, sources);
  if (!invocation.serve) return with_output_checked(run_command(invocation, sources));
  return invocation.serve->cluster.file ? serve_with_cluster_file(*invocation.serve) : serve(*invocation.serve);
}

}  // namespace
}  // namespace witan::server

int main(int argc, char** argv) {
  witan::os::run_if_watchdog(argc, argv);
  try {
    std::vector<std::string> words(argv + 1, argv + argc);
    witan::server::hide_secrets({argv + 1, argv + argc});
    // Test harnesses also use names such as consul.linux64.
    const std::string_view program = argv[0];
    const std::string_view name = program.substr(program.rfind('/') + 1);
    if (name.starts_with("consul")) words.insert(words.begin(), "consul");
    if (name == "etcd" || name.starts_with("etcd-") || name.starts_with("etcd.")) words.insert(words.begin(), "etcd");
    return witan::server::run(std::move(words));
  } catch (const std::system_error& error) {
    // The standard library throws if there is no thread or no memory; this program's code does not throw.
    const bool lacks_thread = error.code() == std::errc::resource_unavailable_try_again;
    std::fprintf(
        stderr, "witan: %s%s\n", error.what(),
        lacks_thread ? ": cannot start a thread; raise the limit of processes (ulimit -u, TasksMax=, pids.max)" : "");
    return 1;
  } catch (const std::exception& error) {
    std::fprintf(stderr, "witan: %s\n", error.what());
    return 1;
  }
}
