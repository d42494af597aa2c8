// Config and ConfigAdmin against a real server.
#include "witan/config.h"

#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <future>
#include <memory>
#include <optional>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "foundation/os/files/replace_file.h"
#include "foundation/os/input_file.h"
#include "witan/testing.h"

namespace witan::config_test {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

Result<int> parse_number(std::string_view bytes) {
  if (bytes == "odd") throw 7;
  if (bytes.empty()) return Error{Code::Invalid, "empty"};
  return std::stoi(std::string(bytes));
}

class LibraryConfigTest : public ::testing::Test {
 protected:
  // NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread uses the environment
  static void SetUpTestSuite() { ::setenv("WITAN_BIN", WITAN_BUILT_BIN, 0); }
  void TearDown() override { ::unlink(file.c_str()); }

  testing::Server server;
  Client client{server.endpoint()};
  ConfigAdmin admin{client, "/c"};
  const std::string file = ::testing::TempDir() + "witan-config-test-" + std::to_string(::getpid());
};

TEST_F(LibraryConfigTest, ErrorsAndExceptionsOfTheParserReachThePusher) {
  const Config<int> config(client, "/c", parse_number, {.fallback = "1", .program = "p"});
  EXPECT_EQ(*config.current(), 1);
  ASSERT_TRUE(config.wait_ready(60s));
  EXPECT_EQ(admin.push("").outcome.error(), (Error{Code::Refused, "p rejects version 1: empty"}));
  EXPECT_EQ(admin.push("x").followers.at(0).reason, "the parser has thrown: stoi");
  EXPECT_EQ(admin.push("odd").followers.at(0).reason, "the parser has thrown an exception");
  const auto kept = config.current();
  EXPECT_EQ(admin.push("5").version, 4);
  EXPECT_EQ(*config.current(), 5);
  EXPECT_EQ(config.version(), 4);
  EXPECT_EQ(*kept, 1);
}

TEST_F(LibraryConfigTest, ExceptionOfOnChangeFailsOnlyItsVersion) {
  const auto on_change = [](const std::shared_ptr<const int>& value, int64_t) {
    if (*value == 13) throw std::runtime_error("unlucky");
  };
  const Config<int> config(client, "/c", parse_number, {.fallback = "1", .program = "p"}, on_change);
  ASSERT_TRUE(config.wait_ready(60s));
  EXPECT_THAT(admin.push("13", {.canary_percent = 100}).outcome.error().message, HasSubstr("thrown: unlucky"));
  EXPECT_EQ(admin.push("13").followers.at(0).reason, "on_change has thrown: unlucky");
  EXPECT_EQ(admin.push("14").followers.at(0).reason, "");
  EXPECT_EQ(*config.current(), 14);
}

TEST_F(LibraryConfigTest, HangingParserDelaysNoCallbackAndNoLaterVersion) {
  std::promise<void> release;
  const auto parser = [released = release.get_future().share()](std::string_view bytes) {
    if (bytes == "2") released.wait();
    return parse_number(bytes);
  };
  const Config<int> config(Session(client), "/c", parser, {.fallback = "1", .parse_timeout = 1s});
  ASSERT_TRUE(config.wait_ready(60s));
  std::promise<PushResult> pushed;
  admin.push("2", {}, [&](PushResult result) { pushed.set_value(std::move(result)); });
  EXPECT_THAT(pushed.get_future().get().outcome.error().message, HasSubstr("has not returned within 1s"));
  EXPECT_TRUE(admin.push("3"));
  EXPECT_EQ(*config.current(), 3);
  release.set_value();
}

TEST_F(LibraryConfigTest, CacheFileStartsAProgramWithoutServersAndNeverHoldsACanary) {
  ASSERT_TRUE(admin.push("1"));
  const Config<int> first(client, "/c", parse_number, {.cache_file = file});
  ASSERT_TRUE(first.wait_ready(60s));
  const auto observing = std::make_shared<std::promise<void>>();
  auto on_progress = [observing, told = false](const PushProgress& now) mutable {
    if (now.phase == PushProgress::Phase::Observing && !std::exchange(told, true)) observing->set_value();
  };
  const std::stop_source stop;
  std::promise<PushResult> pushed;
  admin.push("2", {.canary_percent = 1, .canary_time = 1h, .stop = stop.get_token(), .on_progress = on_progress},
             [&](PushResult result) { pushed.set_value(std::move(result)); });
  observing->get_future().wait();
  EXPECT_TRUE(first.in_canary());
  EXPECT_EQ(*first.current(), 2);
  stop.request_stop();
  EXPECT_EQ(pushed.get_future().get().outcome.error().code, Code::Refused);

  server.kill();
  const Config<int> second(Client(server.endpoint(), {.timeout = 50ms}), "/c", parse_number, {.cache_file = file});
  EXPECT_EQ(*second.current(), 1);
  EXPECT_TRUE(second.wait_ready(Wait::kForever));
  const Config<int> other(client, "/other", parse_number, {.cache_file = file});
  EXPECT_EQ(other.current(), nullptr);
  EXPECT_THAT(other.wait_ready(10ms).error().message, HasSubstr("no server has answered"));
}

TEST_F(LibraryConfigTest, DamagedCacheFileIsReplacedAndUnwritableOneIsReported) {
  ASSERT_TRUE(admin.push("1"));
  ASSERT_TRUE(os::replace_file(file, "junk\n", 0600));
  const Config<int> damaged(client, "/c", parse_number, {.cache_file = file});
  ASSERT_TRUE(damaged.wait_ready(60s));
  EXPECT_TRUE(os::read_whole_file(file)->ends_with("}\n1"));
  const Config<int> unwritable(client, "/c", parse_number, {.cache_file = file + "/below", .program = "u"});
  ASSERT_TRUE(unwritable.wait_ready(60s));
  for (const ConfigFollower& follower : admin.push("2").followers) {
    EXPECT_EQ(follower.warning.starts_with("cannot write"), follower.program == "u") << follower.warning;
  }
  EXPECT_EQ(*unwritable.current(), 2);
}

TEST_F(LibraryConfigTest, LackOfMemoryAtAStartCausesNoOlderVersionThanTheCachedOne) {
  ASSERT_TRUE(admin.push("1"));
  ASSERT_TRUE(admin.push("2"));
  ASSERT_TRUE(Config<int>(client, "/c", parse_number, {.cache_file = file}).wait_ready(60s));
  const auto parser = [calls = std::make_shared<std::atomic<int>>()](std::string_view bytes) {
    if (bytes == "2" && ++*calls <= 2) throw std::bad_alloc();
    return parse_number(bytes);
  };
  const Config<int> config(client, "/c", parser, {.cache_file = file});
  ASSERT_TRUE(config.wait_ready(60s));
  EXPECT_EQ(*config.current(), 2);
  EXPECT_TRUE(os::read_whole_file(file)->ends_with("}\n2"));
}

TEST_F(LibraryConfigTest, CacheFileKeepsItsModeAfterADeletion) {
  ASSERT_TRUE(os::replace_file(file, "", 0400));
  const Config<int> config(client, "/c", parse_number, {.cache_file = file, .fallback = "0"});
  ASSERT_TRUE(config.wait_ready(60s));
  ::unlink(file.c_str());
  ASSERT_TRUE(admin.push("1"));
  // The empty file has caused a warning, and a push does not wait for the write of a cache file with a warning.
  const auto deadline = std::chrono::steady_clock::now() + 60s;
  while (!os::read_rights(file) && std::chrono::steady_clock::now() < deadline) std::this_thread::sleep_for(10ms);
  EXPECT_EQ(os::read_rights(file)->mode, 0400u);
}

TEST_F(LibraryConfigTest, CallbackMayFailACanaryAndSeesTheReturn) {
  ASSERT_TRUE(admin.push("1"));
  std::promise<const ConfigBase*> handle;
  std::promise<void> returned;
  auto on_change = [self = handle.get_future().share(), &returned, ones = 0](const std::shared_ptr<const int>& value,
                                                                             int64_t version) mutable {
    if (*value == 2) self.get()->report_failure(version, "too slow");
    if (*value == 1 && ++ones == 2) returned.set_value();
  };
  const Config<int> config(client, "/c", parse_number, {.program = "p"}, on_change);
  handle.set_value(&config);
  ASSERT_TRUE(config.wait_ready(60s));
  const PushResult pushed = admin.push("2", {.canary_percent = 100, .canary_time = 0s});
  EXPECT_EQ(pushed.outcome.error().message, "p has failed with version 2: too slow");
  returned.get_future().wait();
  EXPECT_EQ(admin.status()->active->number, 1);
}

TEST_F(LibraryConfigTest, WrongArgumentsFailAtOnce) {
  EXPECT_EQ(Config<int>(client, "", parse_number).wait_ready(1h).error().code, Code::Invalid);
  EXPECT_EQ(Config<int>(client, "/c", parse_number, {.fallback = ""}).wait_ready(1h).error().code, Code::Invalid);
  EXPECT_EQ(Config<int>(Client("no port:x"), "/c", parse_number).wait_ready(1h).error().code, Code::Invalid);
  EXPECT_EQ(ConfigAdmin(client, "/").push("1").outcome.error().code, Code::Invalid);
  EXPECT_EQ(ConfigAdmin(client, "/").status().error().code, Code::Invalid);
  EXPECT_EQ(admin.push(std::string((1 << 20) + 1, '1')).outcome.error().code, Code::Invalid);
  EXPECT_EQ(admin.push("1", {.canary_percent = 101}).outcome.error().code, Code::Invalid);
  EXPECT_EQ(admin.rollback().outcome.error().code, Code::NotFound);
  EXPECT_EQ(admin.read(-1).error().code, Code::NotFound);
  constexpr auto kMax = std::chrono::nanoseconds::max();
  EXPECT_TRUE(admin.push("1", {.canary_time = kMax, .timeout = kMax}));
}

TEST_F(LibraryConfigTest, CallbackFormsDeliverTheResults) {
  ASSERT_TRUE(admin.push("1", {.note = "first", .author = "me"}));
  ASSERT_TRUE(admin.push("2"));
  std::promise<PushResult> rolled;
  admin.rollback(0, {}, [&](PushResult result) { rolled.set_value(std::move(result)); });
  EXPECT_EQ(rolled.get_future().get().version, 3);
  std::promise<Result<std::string>> bytes;
  admin.read(0, [&](auto result) { bytes.set_value(std::move(result)); });
  EXPECT_EQ(*bytes.get_future().get(), "1");
  std::promise<Result<ConfigStatus>> status;
  admin.status([&](auto result) { status.set_value(std::move(result)); });
  EXPECT_EQ(status.get_future().get()->active->restores, 1);
  std::promise<Result<std::vector<ConfigVersion>>> history;
  admin.history([&](auto result) { history.set_value(std::move(result)); });
  const ConfigVersion oldest = history.get_future().get()->at(2);
  EXPECT_EQ(oldest.author + " " + oldest.note, "me first");
}

TEST_F(LibraryConfigTest, DestroyedConfigWithAHangingParserBlocksNoPushAndNoCallback) {
  ASSERT_TRUE(admin.push("1"));
  const auto entered = std::make_shared<std::promise<void>>();
  std::promise<void> release;
  std::optional<Config<int>> config;
  config.emplace(client, "/c", [entered, released = release.get_future().share()](std::string_view bytes) {
    entered->set_value();
    released.wait();
    return parse_number(bytes);
  });
  entered->get_future().wait();
  config.reset();
  std::promise<PushResult> pushed;
  admin.push("2", {}, [&](PushResult result) { pushed.set_value(std::move(result)); });
  EXPECT_TRUE(pushed.get_future().get());
  release.set_value();
}

TEST_F(LibraryConfigTest, ForkedChildKeepsItsVersion) {
  ASSERT_TRUE(admin.push("4"));
  std::optional<Config<int>> config(std::in_place, client, "/c", parse_number);
  ASSERT_TRUE(config->wait_ready(60s));
  const pid_t child = ::fork();
  if (child == 0) {
    const bool sound = *config->current() == 4 && !config->wait_ready(1h) && !admin.push("5");
    config.reset();
    ::_exit(sound ? 0 : 1);
  }
  int status = -1;
  ::waitpid(child, &status, 0);
  EXPECT_EQ(status, 0);
  EXPECT_EQ(admin.status()->followers.size(), 1u);
}

}  // namespace witan::config_test
