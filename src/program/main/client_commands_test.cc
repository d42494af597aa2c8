#include <algorithm>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "program/main/command_line.h"
#include "program/main/completion.h"

namespace witan::server {
namespace {

using namespace config;

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

Invocation invoke(std::vector<std::string> words) {
  ConfigSources sources{.environment = [](const std::string&) { return std::nullopt; },
                        .read_file = [](const std::string&) { return Result<std::string>("no file"); }};
  return read_command_line(std::move(words), sources);
}

template <class Action>
Action action_of(std::vector<std::string> words) {
  const Invocation invocation = invoke(std::move(words));
  EXPECT_TRUE(invocation.client) << invocation.text;
  return std::get<Action>(invocation.client.value().action);
}

std::string error_of(std::vector<std::string> words) {
  const Invocation invocation = invoke(std::move(words));
  EXPECT_FALSE(invocation.client);
  EXPECT_EQ(invocation.exit_code, 2);
  EXPECT_EQ(std::ranges::count(invocation.text, '\n'), 1) << invocation.text;
  return invocation.text;
}

TEST(ClientCommandsTest, ReadsTheConnection) {
  const Invocation invocation = invoke({"get", "k", "--endpoints", "h1:1,h2:2", "--timeout", "250ms", "--json"});
  ASSERT_TRUE(invocation.client) << invocation.text;
  EXPECT_EQ(invocation.client->connection.endpoints, "h1:1,h2:2");
  EXPECT_EQ(invocation.client->connection.options.timeout, milliseconds(250));
  EXPECT_TRUE(invocation.client->json);
  EXPECT_EQ(invoke({"get", "k"}).client->connection.endpoints, "127.0.0.1:2379");
  EXPECT_EQ(invoke({"get", "k"}).client->connection.options.timeout, seconds(5));
}

TEST(ClientCommandsTest, ReadsCertificatesAndPassword) {
  const Invocation invocation =
      invoke({"lock", "l", "--cacert", "ca.pem", "--cert", "c.pem", "--key", "k.pem", "--user", "u:p"});
  ASSERT_TRUE(invocation.client) << invocation.text;
  const ClientOptions& options = invocation.client->connection.options;
  EXPECT_EQ(options.cacert, "ca.pem");
  EXPECT_EQ(options.cert, "c.pem");
  EXPECT_EQ(options.key, "k.pem");
  EXPECT_EQ(options.user, "u:p");
}

TEST(ClientCommandsTest, ReadsAnyKeyAndValue) {
  EXPECT_EQ(action_of<cli::Get>({"get", "status"}).key, "status");  // also the name of a command
  EXPECT_EQ(action_of<cli::Get>({"get", "--prefix", ""}).key, "");
  for (const std::string value : {"", "get", "[1,2]", "{}", "-5", "a,b", "a=b", "%%"}) {
    const auto put = action_of<cli::Put>({"put", "lock", value});
    EXPECT_EQ(put.key, "lock");
    EXPECT_EQ(put.value, value);
  }
  EXPECT_EQ(action_of<cli::Put>({"put", "k", "--", "--5"}).value, "--5");
  EXPECT_EQ(action_of<cli::Put>({"put", "k"}).value, std::nullopt);
  EXPECT_EQ(action_of<cli::Put>({"put", "k", "-"}).value, std::nullopt);
  EXPECT_EQ(action_of<cli::WatchKeys>({"watch", "k", "--from", "7"}).from, 7);
  EXPECT_TRUE(action_of<cli::Delete>({"delete", "k", "--prefix"}).prefix);
  EXPECT_EQ(action_of<cli::Delete>({"del", "k"}).key, "k");
}

TEST(ClientCommandsTest, ReadsTheProgramOfALockUnchanged) {
  const auto lock = action_of<cli::Hold>({"lock", "l", "--ttl", "3s", "--", "ls", "--json", "[a,b]", "--", "-l"});
  EXPECT_FALSE(lock.election);
  EXPECT_EQ(lock.name, "l");
  EXPECT_EQ(lock.ttl, seconds(3));
  EXPECT_EQ(lock.wait, Duration::max());
  EXPECT_THAT(lock.program, ElementsAre("ls", "--json", "[a,b]", "--", "-l"));

  const auto elect = action_of<cli::Hold>({"elect", "e", "--value", "h:1", "--wait", "0"});
  EXPECT_TRUE(elect.election);
  EXPECT_EQ(elect.value, "h:1");
  EXPECT_EQ(elect.wait, seconds(0));
  EXPECT_THAT(elect.program, ElementsAre());
  EXPECT_EQ(action_of<cli::Hold>({"elect", "e"}).value, std::nullopt);
  EXPECT_EQ(action_of<cli::Observe>({"elect", "--observe", "e"}).name, "e");
}

TEST(ClientCommandsTest, ErrorsSayWhatIsWrong) {
  EXPECT_THAT(error_of({"get"}), HasSubstr("KEY"));
  EXPECT_THAT(error_of({"get", ""}), HasSubstr("must not be empty"));
  EXPECT_THAT(error_of({"delete", "--prefix", ""}), HasSubstr("must not be empty"));
  EXPECT_THAT(error_of({"get", "k", "--prefx"}), HasSubstr("is --prefix meant?"));
  EXPECT_THAT(error_of({"--timeout=1s", "get", "k"}), HasSubstr("witan get --timeout=1s"));
  EXPECT_THAT(error_of({"gte", "k"}), HasSubstr("is get meant?"));
  EXPECT_THAT(error_of({"put", "k", "v", "w"}), HasSubstr("unexpected argument 'w'"));
  EXPECT_THAT(error_of({"watch", "k", "--from", "0"}), HasSubstr("--from"));
  EXPECT_THAT(error_of({"lock", "l", "ls", "-l"}), HasSubstr("witan lock l -- ls"));
  EXPECT_THAT(error_of({"lock", "l", "--"}), HasSubstr("witan lock l -- echo done"));
  EXPECT_THAT(error_of({"lock", "l", "--ttl", "5"}), HasSubstr("--ttl 5: expected a duration"));
  EXPECT_THAT(error_of({"lock", "l", "--ttl", "5ms"}), HasSubstr("too short"));
  EXPECT_THAT(error_of({"lock", "l", "--json", "--", "ls"}), HasSubstr("--json"));
  EXPECT_THAT(error_of({"elect", "e", "--observe", "--", "ls"}), HasSubstr("remove the program"));
  EXPECT_THAT(error_of({"elect", "e", "--observe", "--value", "v"}), HasSubstr("--value"));
}

TEST(ClientCommandsTest, HelpHasExamplesAndExitCodes) {
  for (const std::string name : {"get", "put", "delete", "watch", "lock", "elect"}) {
    const std::string help = invoke({name, "--help"}).text;
    EXPECT_THAT(help, AllOf(HasSubstr("Examples:\n  witan " + name + " "), HasSubstr("Exit codes:\n  0 ")));
  }
  EXPECT_THAT(invoke({"--help"}).text, HasSubstr("Exit codes:\n  0 "));
}

TEST(CompletionTest, ScriptsHaveAllCommandsAndFlags) {
  for (const std::string_view shell : kShells) {
    const Invocation invocation = invoke({"completion", std::string(shell)});
    EXPECT_EQ(invocation.exit_code, 0);
    EXPECT_THAT(invocation.text, AllOf(HasSubstr("witan import zookeeper"), HasSubstr("data-log-dir"),
                                       HasSubstr("elect"), HasSubstr("observe")));
  }
  EXPECT_THAT(error_of({"completion"}), HasSubstr("bash, zsh, fish"));
  EXPECT_THAT(error_of({"import", "zookeeper"}), HasSubstr("DIR is required; see witan import zookeeper --help"));
  EXPECT_EQ(invoke({"completion", "tcsh"}).exit_code, 2);
}

}  // namespace
}  // namespace witan::server
