// The table tests find all commands and their switches in the output of `witan help --json`.
#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include <absl/strings/str_split.h>
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "foundation/wire/json.h"
#include "program/main/command_table.h"
#include "program/settings/etcd/flags.h"
#include "program/settings/go_flags.h"

namespace witan::server::switches_test {
namespace {

Invocation parse(const std::string& line, const std::string& true_variable = "") {
  const auto environment = [true_variable](const std::string& name) {
    return name == true_variable ? std::optional<std::string>("true") : std::nullopt;
  };
  const auto read_file = [](const std::string&) { return Result<std::string>("dataDir=/d\nclientPort=2181\n"); };
  config::ConfigSources sources{.environment = environment,
                                .read_file = read_file,
                                .interfaces = [] { return std::vector<os::InterfaceAddress>(); },
                                .host_name = "host"};
  return read_command_line(absl::StrSplit(line, ' ', absl::SkipEmpty()), sources);
}

struct Declared {
  std::set<std::string> names;
  std::vector<std::string> switches;
};

void discover(const std::string& command, std::map<std::string, Declared>& found) {
  const Invocation help = parse("help --json " + command);
  if (help.exit_code != 0) return;  // the commands with Go's flags are in tests/command_line/test_switches.py
  const wire::JsonDocument document(help.text);
  const std::vector<wire::Json> parts = document.root()["commands"].items();
  for (const wire::Json part : parts) discover((command.empty() ? "" : command + ' ') + part["name"].text(), found);
  if (!parts.empty()) return;
  for (const wire::Json argument : document.root()["arguments"].items()) {
    const std::string name = argument["name"].text();
    found[command].names.insert(name);
    if (argument["switch"].flag() && name != "--help") found[command].switches.push_back(name);
  }
}

std::map<std::string, Declared> all_commands() {
  std::map<std::string, Declared> found;
  discover("", found);
  return found;
}

const cli::Parameter* parameter_of(const cli::Subcommand& subcommand, std::string_view name) {
  const auto found = std::ranges::find(subcommand.parameters, name, &cli::Parameter::name);
  return found == subcommand.parameters.end() ? nullptr : &*found;
}

std::string words_for(const cli::Parameter& one) {
  using enum cli::Parameter::Kind;
  std::string_view value = one.kind == Choice ? one.value.substr(0, one.value.find('|')) : "1";
  if (one.kind == Switch) value = "";
  if (one.kind == Duration || one.kind == Limit) value = "1s";
  return fmt::format(" {} {}", one.name.starts_with('-') ? one.name : "", value);
}

// The arguments that the parameters and the rules demand beside the switch `name`.
std::string required_words(const cli::Subcommand& subcommand, const std::string& name, bool is_on) {
  using enum cli::FlagRule::Kind;
  std::string words;
  for (const cli::Parameter& one : subcommand.parameters) words += one.required ? words_for(one) : "";
  for (const cli::FlagRule& rule : subcommand.rules) {
    const std::vector<std::string_view> flags = config::words_in(rule.flags);
    const bool is_named = is_on && std::ranges::count(flags, name) > 0;
    const bool lacks_one = (rule.kind == ExactlyOne || rule.kind == AtLeastOne) && !is_named;
    if (lacks_one) words += words_for(*parameter_of(subcommand, flags.front()));
    if (rule.kind == Needs && is_named) words += words_for(*parameter_of(subcommand, rule.others));
  }
  return subcommand.program == cli::Subcommand::Program::Required ? words + " -- true" : words;
}

std::map<std::string, cli::Subcommand> all_rows() {
  std::map<std::string, cli::Subcommand> rows;
  for (const Family& family : command_table()) {
    for (const CommandRow& row : family.rows) {
      rows[fmt::format("{}{}{}", family.name, family.is_single() ? "" : " ", row.declared.name)] = row.declared;
    }
  }
  return rows;
}

// The further words with which the switch is valid.
std::string rest_of(const std::string& command, const std::string& name, const Declared& declared, bool is_on) {
  if (const cli::Subcommand row = all_rows().at(command); row.run != nullptr) return required_words(row, name, is_on);
  const bool has_argument = std::ranges::any_of(declared.names, [](const std::string& one) { return one[0] != '-'; });
  std::string words = has_argument ? "get" : "";
  if (name == "--json" && declared.names.contains("--dry-run")) words += " --dry-run";
  if (name == "--client-cert-auth" || name == "--allow-plain-clients")
    words += " --cert-file c --key-file k --trusted-ca-file a";
  if (name == "--spare") words += " --join 127.0.0.1:3380 --peer-listen 127.0.0.1:2380";
  if (command == "agent") words += " --endpoints 127.0.0.1:2379";
  return words;
}

using States = std::map<std::string, bool>;

States states_of(const config::Config& config) {
  return {{"--insecure-peers", config.insecure_peers},
          {"--insecure-clients", config.insecure_clients},
          {"--token-persistence", config.consul.options.acl.token_persistence},
          {"--spare", config.spare},
          {"--client-cert-auth", config.tls.client_cert_auth.value_or(true)},
          {"--allow-plain-clients", config.tls.clients.accepts_plain}};
}

States states_of(const cli::ClientCommand& command, const std::string& name) {
  const auto* const action = &command.action;
  if (name == "--json") return {{name, command.json}};
  if (name == "--keep-trying") return {{name, command.keep_trying}};
  if (const auto* it = std::get_if<cli::RunSubcommand>(action)) return {{name, it->arguments.has(name)}};
  if (const auto* it = std::get_if<cli::Get>(action)) return {{"--prefix", it->prefix}, {"--keys", it->keys_only}};
  if (const auto* it = std::get_if<cli::Delete>(action)) return {{"--prefix", it->prefix}};
  if (const auto* it = std::get_if<cli::WatchKeys>(action)) return {{"--prefix", it->prefix}};
  return {{"--observe", std::holds_alternative<cli::Observe>(*action)}};
}

// The fields that the commands act on. A new switch outside of the tables of cli::Subcommand needs an entry here.
States states_of(const Invocation& in, const std::string& name) {
  if (in.client) return states_of(*in.client, name);
  if (in.serve) return states_of(*in.serve);
  if (name == "--conditions") return {{name, in.text.starts_with(R"({"conditions":)")}};
  if (in.status) return {{"--json", in.status->json}};
  if (in.cert) return {{"--json", in.cert->json}};
  if (const auto& it = in.import_consul)
    return {
        {"--json", it->json}, {"--prune", it->prunes}, {"--no-prune", it->keeps_surplus}, {"--dry-run", it->dry_run}};
  if (const auto& it = in.import_zookeeper) {
    return {{"--json", it->json}, {"--dry-run", !it->target}, {"--end-sessions", it->new_history.end_sessions}};
  }
  if (const auto& it = in.import_etcd) {
    return {{"--json", it->json},
            {"--dry-run", !it->target},
            {"--skip-hash-check", it->skip_hash_check},
            {"--end-sessions", it->new_history.end_sessions}};
  }
  if (const auto& it = in.restore) {
    if (name == "--old-credentials") return {{name, it->has_old_credentials}};
    return {{"--json", it->json}, {"--dry-run", !it->target}, {"--end-sessions", it->new_history.end_sessions}};
  }
  if (const auto& it = in.recover) {
    return {{"--json", it->json},
            {"--dry-run", it->dry_run},
            {"--yes", it->yes},
            {"--end-sessions", it->new_history.end_sessions}};
  }
  return {{"--json", in.text.starts_with('{')}};
}

// "on", "off", or an error.
std::string state_of(const Invocation& invocation, const std::string& name) {
  if (invocation.exit_code != 0) return invocation.text;
  const States states = states_of(invocation, name);
  if (!states.contains(name)) return "missing in states_of()";
  return states.at(name) ? "on" : "off";
}

TEST(Switches, FalseIsOffInEveryCommand) {
  int count = 0;
  for (const auto& [command, declared] : all_commands()) {
    for (const std::string& name : declared.switches) {
      for (const auto& [value, state] : {std::pair<std::string, std::string>("false", "off"), {"true", "on"}}) {
        const std::string rest = rest_of(command, name, declared, state == "on");
        const std::string line = fmt::format("{} {}={} {}", command, name, value, rest);
        EXPECT_EQ(state_of(parse(line), name), state) << line;
      }
      ++count;
    }
  }
  EXPECT_GT(count, 150);
}

TEST(Switches, FalseOverridesTheVariableOfEverySwitchOfEtcd) {
  for (const std::string_view name : config::words_in(config::etcd_flags_with_effect())) {
    if (name.contains('=')) continue;
    const std::string variable = "ETCD" + config::environment_name(name).substr(std::string_view("WITAN").size());
    const config::ConfigSources sources{
        .environment = [&](const std::string& one) { return one == variable ? "true" : ""; }};
    for (const bool value : {false, true}) {
      const config::GoFlags flags = config::parse_etcd_flags(std::vector{fmt::format("--{}={}", name, value)}).value();
      EXPECT_EQ(config::collect_etcd_flags(flags, sources).value().is_on(name), value) << name;
    }
  }
}

TEST(Switches, OnlyAClearValueIsOn) {
  const auto yes = [](const std::string& words) { return state_of(parse("undo /a --to 1 " + words), "--yes"); };
  for (const char* on : {"--yes", "--yes=1", "--yes=True", "--yes=on", "--yes=false --yes"}) EXPECT_EQ(yes(on), "on");
  for (const char* off : {"--yes=0", "--yes=no", "--yes=OFF", "--yes --yes=false"}) EXPECT_EQ(yes(off), "off");
  for (const char* wrong : {"--yes=", "--yes=null", "--yes={}", "--yes=2x"}) {
    EXPECT_EQ(yes(wrong), fmt::format("witan: {}: expected true or false\n", wrong));
  }
  EXPECT_NE(state_of(parse("-- undo /a --yes=false"), "--yes"), "on");
  for (const char* line : {"del /a --prefix=", "recover --yes=", "serve --spare=maybe"}) {
    EXPECT_EQ(parse(line).exit_code, 2) << line;
  }
}

TEST(Switches, FalseOverridesTheVariableOfASetting) {
  EXPECT_TRUE(parse("serve", "WITAN_INSECURE_PEERS").serve.value().insecure_peers);
  EXPECT_FALSE(parse("serve --insecure-peers=false", "WITAN_INSECURE_PEERS").serve.value().insecure_peers);
}

TEST(Switches, ValuesAndProgramsKeepTheirText) {
  EXPECT_EQ(std::get<cli::Put>(parse("put k -- --json=false").client.value().action).value, "--json=false");
  const auto hold = std::get<cli::Hold>(parse("elect k --value --json=x -- run --json=false").client.value().action);
  EXPECT_EQ(hold.value, "--json=x");
  EXPECT_EQ(hold.program.back(), "--json=false");
}

TEST(Switches, AnUnsetVariableDoesNotSwallowADryRun) {
  EXPECT_EQ(state_of(parse("restore f --name= --dry-run"), "--dry-run"), "on");
  EXPECT_EQ(parse("restore f --name --dry-run").text, "witan: --name needs a value in front of --dry-run\n");
}

TEST(IdleFlags, WarnAndDoNotRefuse) {
  const Invocation limited = parse("get k --prefix=false --limit 3");
  EXPECT_TRUE(limited.client);
  EXPECT_EQ(limited.warnings, std::vector<std::string>{"witan: warning: --limit has no effect without --prefix"});
  EXPECT_EQ(parse("task list q --workers --state done").warnings.size(), 1U);
  EXPECT_TRUE(parse("task list q --workers=false --state done").warnings.empty());
}

TEST(FlagRules, NameOnlyDeclaredArguments) {
  const std::map<std::string, Declared> commands = all_commands();
  for (const auto& [command, row] : all_rows()) {
    for (const cli::FlagRule& rule : row.rules) {
      const std::string names = fmt::format("{} {}", rule.flags, rule.others);
      for (const std::string_view name : config::words_in(names)) {
        EXPECT_TRUE(commands.at(command).names.contains(std::string(name))) << command << ' ' << name;
      }
      const bool counts = rule.kind >= cli::FlagRule::Kind::AtMostOne;
      EXPECT_TRUE(!counts || !rule.refusal.empty()) << command << ' ' << rule.flags;
    }
  }
}

TEST(FlagRules, OnlyASwitchThatMayBeOffWaivesANeed) {
  EXPECT_EQ(parse("get k --limit 3").text, "witan: --limit needs --prefix\n");
  EXPECT_EQ(parse("mirror p --to b --repair --verify=false").text, "witan: --repair needs --verify\n");
  EXPECT_EQ(parse("mirror p --to b --once --keep-trying").text, "witan: --keep-trying does not go with --once\n");
  for (const char* line : {"task cancel q", "task cancel q t --all", "quota set p", "group call g m b --all --to a"}) {
    EXPECT_EQ(parse(line).exit_code, 2) << line;
  }
}

}  // namespace
}  // namespace witan::server::switches_test
