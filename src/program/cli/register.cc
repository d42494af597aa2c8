// `witan register`.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "client/library/boot_clock.h"
#include "foundation/env/name_service.h"
#include "foundation/os/interfaces.h"
#include "foundation/os/name_service.h"
#include "foundation/os/programs/job.h"
#include "foundation/wire/dns.h"
#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/keep_trying.h"
#include "program/cli/key_text.h"
#include "program/cli/program.h"
#include "program/cli/status.h"
#include "program/cli/terminal.h"
#include "services/discovery/service_health.h"
#include "witan/exit.h"

namespace witan::cli {
namespace {

constexpr Duration kRegisterTick = milliseconds(100);  // between two attempts to connect to the program
constexpr Duration kOwnAddressInterval = seconds(1);
constexpr Duration kSlowStart = seconds(10);
constexpr Duration kDeregistrationWait = seconds(2);  // an outage must not keep the program from its signal

constexpr std::string_view kRegisterHelp = R"(Examples:
  witan register web --port 8080 -- python3 -m http.server 8080
      runs the program, and registers it as an instance of web, which is critical until the port takes connections
  witan register web --port 8080 --zone east --weight 3 --probe /health -- ./server
      the members also probe http://ADDRESS:8080/health
The program also starts and keeps running while no server answers. At SIGTERM or SIGINT, the instance is deregistered,
and the program gets the signal after --drain, or at a second signal. Other signals go to the program at once.
)";

// Accepts underscores, because the names of containers have them.
bool is_ip_or_host_name(const std::string& text) {
  if (env::is_ip_address(text)) return !wire::parse_ip(text.substr(0, text.find('%'))).empty();
  const auto fits = [](unsigned char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.'; };
  return std::ranges::all_of(text, fits) && wire::DnsName::parse(text).has_value();
}

Result<std::string> instance_address_of(const ClientCommand& command, const Arguments& arguments) {
  if (arguments.has("--address")) return arguments.text("--address");
  const std::string& endpoints = command.connection.endpoints;
  const env::Address server = TRY(parse_client_url(endpoints.substr(0, endpoints.find(','))));
  if (server.is_loopback()) return std::string("127.0.0.1");
  std::string own = os::own_address_towards(server.host);
  if (!own.empty()) return own;
  return fail(Code::Unavailable,
              fmt::format("there is no route to {}, so --address must name this machine", server.host));
}

Result<Instance> registered_instance_of(const ClientCommand& command, const Arguments& arguments) {
  std::string address = TRY(instance_address_of(command, arguments));
  Instance instance{.address = std::move(address),
                    .port = static_cast<uint16_t>(arguments.number("--port", 0)),
                    .zone = arguments.text("--zone"),
                    .tags = arguments.all("--tag"),
                    .node = arguments.text("--node"),
                    .id = arguments.text("--id"),
                    .health = Health::Critical};
  for (const std::string& pair : arguments.all("--meta")) {
    const size_t equals = pair.find('=');
    if (equals == 0 || equals == std::string::npos)
      return fail(Code::Invalid, fmt::format("--meta {}: expected KEY=VALUE", pair));
    instance.meta[pair.substr(0, equals)] = pair.substr(equals + 1);
  }
  return instance;
}

Result<Probe> registered_probe_of(const Arguments& arguments) {
  const std::string text = arguments.text("--probe");
  const Duration interval = arguments.duration("--interval", Probe::kInterval);
  if (text.empty() && arguments.has("--interval")) return fail(Code::Invalid, "--interval needs --probe");
  if (text.empty()) return Probe();
  if (text == "tcp") return Probe::tcp(interval);
  if (text == "grpc") return Probe::grpc(interval);
  if (text.starts_with('/') || text.starts_with("http://") || text.starts_with("https://"))
    return Probe::http(text, interval);
  return fail(Code::Invalid, fmt::format("--probe {}: expected tcp, grpc, a URL, or a path such as /health", text));
}

// Keeps the registration in step with the program.
class RegisteredProgram {
 public:
  RegisteredProgram(const Client& client, const ClientCommand& command, const Arguments& arguments,
                    const Instance& instance, Function<Registration(const Instance&)> make_registration)
      : client_(client), command_(command), arguments_(arguments), address_{instance.address, instance.port},
        make_registration_(std::move(make_registration)) {}

  // Returns the exit code of the program.
  int supervise(Program& program, Registration first) {
    registration_ = std::move(first);
    while (true) {
      program.allow(Wait::kForever);
      if (registration_ && !arguments_.has("--address")) follow_address();
      if (!is_ready_ && registration_) check_readiness();
      const int signal = program.wait(kRegisterTick);
      if (registration_ && (signal == SIGTERM || signal == SIGINT)) {
        begin_drain(signal);
      } else if (signal != 0 && signal != SIGCHLD) {
        if (signal == held_signal_) held_signal_ = 0;
        program.send(signal);
      }
      if (held_signal_ != 0 && library::boot_now() >= drained_at_) program.send(std::exchange(held_signal_, 0));
      const std::optional<int> exit_code = program.ended();
      if (!exit_code) continue;
      report_crash(*exit_code);
      return *exit_code;
    }
  }

 private:
  // Moves the instance if the machine has lost the chosen address, and reaches the cluster from another address. The
  // new instance is critical until the program takes connections there.
  void follow_address() {
    if (library::boot_now() < next_address_check_) return;
    next_address_check_ = library::boot_now() + kOwnAddressInterval;
    if (std::ranges::count(os::network_interfaces(), address_.host, &os::InterfaceAddress::address) > 0) return;
    const Result<Instance> moved = registered_instance_of(command_, arguments_);
    if (!moved || moved->address == address_.host) return;
    print_error(
        fmt::format("witan: this machine has lost {}, so the instance moves to {}", address_.host, moved->endpoint()));
    address_.host = moved->address;
    registration_.reset();
    registration_ = make_registration_(*moved);
    is_ready_ = false;
    warns_at_ = library::boot_now() + kSlowStart;
  }

  void check_readiness() {
    is_ready_ = arguments_.has("--no-wait") || os::takes_connections(address_, kRegisterTick);
    if (is_ready_) {
      registration_->set_health(Health::Passing);
      if (command_.json)
        print_now(
            wire::JsonObject().bytes("service", arguments_.text("NAME")).bytes("endpoint", address_.text()).line());
    } else if (library::boot_now() >= warns_at_) {
      warns_at_ = Instant::never();
      print_error(fmt::format(
          "witan: {} takes no connections yet, so the instance stays critical; see --address, --port and --no-wait",
          address_.text()));
    }
  }

  // The deregistration that follows would otherwise pass for an orderly end of the service.
  void report_crash(int exit_code) {
    const bool is_orderly = exit_code == 0 || exit_code == 128 + SIGTERM || exit_code == 128 + SIGINT;
    if (is_orderly || !registration_) return;
    registration_->set_health(Health::Critical, fmt::format("{}exit code {}", discovery::kCrashed, exit_code));
    // Without a server, the lease expires, which counts as a crash, too.
    [[maybe_unused]] const Result<> stored = registration_->confirm();
  }

  // Callers need a moment to learn of the deregistration, and the program serves them meanwhile.
  void begin_drain(int signal) {
    registration_.reset();
    const Result<> released = await_releases(client_, kDeregistrationWait);
    if (!released) print_error("witan: no server has confirmed the deregistration; the instance ends with its lease");
    held_signal_ = signal;
    drained_at_ = library::boot_now() + arguments_.duration("--drain", seconds(1));
  }

  const Client& client_;
  const ClientCommand& command_;
  const Arguments& arguments_;
  env::Address address_;
  Instant next_address_check_;
  Function<Registration(const Instance&)> make_registration_;
  std::optional<Registration> registration_;  // none from the start of the drain
  bool is_ready_ = false;
  Instant warns_at_ = library::boot_now() + kSlowStart;
  int held_signal_ = 0;  // the program gets this signal at drained_at_
  Instant drained_at_;
};

// Waits until the cluster's name has an address, and this machine has a route there. Returns false at a signal to end.
bool await_own_address(const ClientCommand& command, const Arguments& arguments, SignalQueue& signals) {
  for (bool is_first = true;; is_first = false) {
    const Result<std::string> address = instance_address_of(command, arguments);
    if (address || address.error().code != Code::Unavailable) return true;
    if (is_first) print_error("witan: " + address.error().message + "; the program starts when there is a route");
    const int signal = signals.wait(kOwnAddressInterval);
    if (signal == SIGTERM || signal == SIGINT || signal == SIGHUP || signal == SIGQUIT) return false;
  }
}

int register_program(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  SignalQueue signals;
  if (keeps_trying(client) && !await_own_address(command, arguments, signals)) return kDone;
  const Result<Instance> instance = registered_instance_of(command, arguments);
  if (!instance) return fail_usage(instance.error().message);
  const Result<Probe> probe = registered_probe_of(arguments);
  if (!probe) return fail_usage(probe.error().message);
  if (const Result<> found = os::find_program(arguments.program[0]); !found) return fail_program(found.error());
  if (arguments.has("--address") && !is_ip_or_host_name(instance->address)) {
    print_error(
        fmt::format("witan: warning: --address {} is neither an IP address nor a host name, so callers may not "
                    "reach the instance",
                    instance->address));
  }
  // A second copy would replace the instance of the first one, fail to listen, and take the instance away at its end.
  if (!arguments.has("--no-wait") && os::takes_connections({instance->address, instance->port}, kRegisterTick)) {
    return fail_without_advice(
        "register",
        {Code::Exists, instance->endpoint() + " is in use already: stop the other program, or use --no-wait"});
  }
  if (!arguments.has("--address") && env::Address{instance->address}.is_loopback()) {
    print_error("witan: only this machine can reach " + instance->endpoint() + "; --address names another address");
  }

  const Session session(client, arguments.duration("--ttl", seconds(10)));
  const auto make_registration = [&](Instance one) {
    one.weight = static_cast<uint16_t>(arguments.number("--weight", 1));
    return Registration(session, arguments.text("NAME"), one, *probe);
  };
  Registration registration = make_registration(*instance);
  if (const Result<> confirmed = registration.confirm(); !confirmed) {
    const Error& error = confirmed.error();
    const bool is_refused = error.code == Code::Invalid || error.code == Code::Refused;
    if (is_refused && !starts_despite(client, error)) return fail_with(command, "register", error);
    print_error("witan: " + error.message + "; the program starts, and the attempts go on");
  }
  const auto program = Program::start(arguments.program, {}, {.limit = Wait::kForever, .notice = seconds(2)}, signals);
  if (!program) return fail_program(program.error());
  const int exit_code = RegisteredProgram(client, command, arguments, *instance, make_registration)
                            .supervise(**program, std::move(registration));
  if (!signals.interrupted()) return exit_code;
  end_all_clients();
  signals.end_by_interrupt();
}

}  // namespace

CommandFamily register_command() {
  using enum Parameter::Kind;
  const Subcommand only{
      .name = "",
      .summary = "Run a program, and register it as an instance of a service.",
      .help = kRegisterHelp,
      .parameters = {{"NAME", Name, "the service", {}, true},
                     {"--port", Number, "the port of the program", "N", true, 1, UINT16_MAX},
                     {"--address", Name, "of this machine (default: that of the route to the first endpoint)", "HOST"},
                     {"--node", Name, "the node of the instance (default: named after the address)", "NODE"},
                     {"--id", Name, "the id of the instance (default NAME-PORT)", "ID"},
                     {"--zone", Name, "for callers that prefer their own zone", "ZONE"},
                     {"--weight", Number, "for callers that pick by weight (default 1)", "N", false, 1, UINT16_MAX},
                     {"--tag", Texts, "a tag; may be repeated", "TAG"},
                     {"--meta", Texts, "metadata; may be repeated", "KEY=VALUE"},
                     {"--probe", Name, "a check that the members run", "tcp|grpc|PATH|URL"},
                     {"--interval", Duration, "of the probe (default 10s)", "DURATION", false, 1000},
                     {"--no-wait", Switch, "do not test the port, such as one for UDP"},
                     {"--drain", Duration, "from the deregistration to the program's signal (default 1s)", "DURATION"},
                     {"--ttl", Duration, "time after which the instance ends if this machine fails (default 10s)",
                      "DURATION", false, 1000},
                     kKeepTrying},
      .program = Subcommand::Program::Required,
      .run = register_program,
      .exit_codes = {kProgramNotExecutable, kProgramNotFound, kSignalOfProgram, kCodeOfProgram}};
  return {.name = "register", .summary = only.summary, .subcommands = {only}};
}

}  // namespace witan::cli
