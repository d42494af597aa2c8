// Tests of the probes and of the CheckRunner, with connections that the test completes.
#include "services/checks/probes.h"

#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "foundation/env/testing/fake_socket.h"
#include "services/checks/check_runner.h"
#include "services/discovery/testing/test_registry.h"

namespace witan::checks::probes_test {
namespace {

struct ManualDialer final : env::Dialer {
  struct Dial final : env::Operation {
    ~Dial() override { std::erase(owner->dials, this); }
    ManualDialer* owner = nullptr;
    env::Address address;
    std::optional<env::DialTls> tls;
    Done done;
  };

  std::unique_ptr<env::Operation> send_datagram(const env::Address&, std::string_view,
                                                std::function<void(Result<std::string>)>) override {
    ADD_FAILURE() << "no probe uses UDP";
    return nullptr;
  }
  std::unique_ptr<env::Operation> dial(env::Address address, std::optional<env::DialTls> tls, Done done) override {
    auto made = std::make_unique<Dial>();
    made->owner = this;
    made->address = std::move(address);
    made->tls = std::move(tls);
    made->done = std::move(done);
    dials.push_back(made.get());
    return made;
  }
  size_t capacity() const override { return 2; }

  std::vector<Dial*> dials;
};

struct ForbiddenLauncher final : env::Launcher {
  std::unique_ptr<env::Operation> launch(std::vector<std::string>, size_t, Done) override {
    ADD_FAILURE() << "a program was started, but the configuration has no script";
    return nullptr;
  }
};

class Probes : public ::testing::Test {
 protected:
  using Kind = registry::CheckKind;
  using Health = registry::Status;

  void put(const std::string& id, registry::Probe probe, Health status = Health::Critical) {
    const registry::Check record{
        .node = "far", .id = id, .node_address = "10.0.0.9", .status = status, .probe = std::move(probe)};
    member_.put(record);
    loop_.run_for(milliseconds(500));
  }
  registry::Check stored(std::string_view id) {
    loop_.run();
    return *member_.check("far", id);
  }
  ManualDialer::Dial& next_dial() {
    loop_.run_until([&] { return !dialer_->dials.empty(); });
    return *dialer_->dials.at(0);
  }
  void refuse(Code code) { std::exchange(next_dial().done, nullptr)(fail(code, "no")); }
  std::shared_ptr<env::testing::Wire> accept() {
    auto socket = std::make_shared<env::testing::Wire>();
    std::exchange(next_dial().done, nullptr)(std::make_unique<env::testing::FakeSocket>(socket));
    return socket;
  }
  // Returns the request.
  std::string respond(std::string_view response) {
    const auto socket = accept();
    socket->handler->on_bytes(response);
    return socket->to_client.flatten();
  }

  discovery::testing::TestRegistry member_;
  env::testing::TestLoop& loop_ = member_.loop;
  ManualDialer* const dialer_ = new ManualDialer;  // the prober owns the dialer
  const std::unique_ptr<Prober> prober_ =
      make_prober(loop_, std::unique_ptr<env::Dialer>(dialer_), std::make_unique<ForbiddenLauncher>(), {});
  CheckRunner runner_{loop_, member_.live, member_.committer, *prober_, Rng(1)};
};

TEST_F(Probes, ShortageOfTheMemberKeepsTheStatus) {
  put("a", {.kind = Kind::Tcp, .target = "h:1"}, Health::Passing);
  refuse(Code::Exhausted);
  EXPECT_EQ(stored("a").status, Health::Passing);
  refuse(Code::Unavailable);
  EXPECT_EQ(stored("a").status, Health::Critical);
}

TEST_F(Probes, LastingShortageEndsPassingAlsoAtTheQuota) {
  put("a", {.kind = Kind::Tcp, .target = "h:1", .interval = seconds(1)}, Health::Passing);
  member_.reach_quota();
  for (const Instant end = loop_.now() + seconds(22); loop_.now() < end;) refuse(Code::Exhausted);
  EXPECT_EQ(stored("a").status, Health::Warning);
  EXPECT_TRUE(stored("a").output.starts_with("Not checked: the probe cannot start"));
  accept();
  EXPECT_EQ(stored("a").status, Health::Passing);
}

TEST_F(Probes, ProbeWithoutAPlaceEndsPassingButARunningProbeDoesNot) {
  for (const char* id : {"a", "b", "c"}) {
    put(id, {.kind = Kind::Tcp, .target = "h:1", .timeout = seconds(300)}, Health::Passing);
  }
  loop_.run_for(seconds(30));
  EXPECT_EQ(stored("a").status, Health::Passing);
  EXPECT_EQ(stored("b").output, "Not checked: too many other probes are running");
}

TEST_F(Probes, ScriptInAKeyNeverRuns) {
  put("a", {.kind = Kind::Script, .target = "/bin/true"});
  loop_.run_for(seconds(60));
  EXPECT_EQ(stored("a").output, "");
}

TEST_F(Probes, ThresholdsCountResultsInARow) {
  put("a", {.kind = Kind::Tcp,
            .target = "h:1",
            .successes_before_passing = 2,
            .failures_before_warning = 2,
            .failures_before_critical = 3});
  std::string statuses;
  for (const char result : std::string_view("--+-++-+---")) {
    result == '+' ? void(accept()) : refuse(Code::Unavailable);
    statuses += status_name(stored("a").status)[0];
  }
  EXPECT_EQ(statuses, "cccccppppwc");
}

TEST_F(Probes, DeletedCheckLeavesItsPlaceToAWaitingCheck) {
  for (const char* target : {"h:1", "h:2"}) put(target, {.kind = Kind::Tcp, .target = target});
  member_.put(registry::Check{.node = "far", .id = "h:3", .probe = {.kind = Kind::Tcp, .target = "h:3"}});
  loop_.run_for(milliseconds(200));
  ASSERT_EQ(dialer_->dials.size(), 2u);
  put("h:1", {});
  ASSERT_EQ(dialer_->dials.size(), 2u);
  EXPECT_EQ(dialer_->dials[1]->address.port, 3);
  loop_.run_for(seconds(10));
  EXPECT_EQ(stored("h:2").output, "dial tcp h:2: i/o timeout");
}

TEST_F(Probes, ResultOfAReplacedCheckIsDropped) {
  put("a", {.kind = Kind::Tcp, .target = "h:1"});
  accept();
  put("a", {.kind = Kind::Tcp, .target = "h:2"});
  EXPECT_EQ(stored("a").status, Health::Critical);
  EXPECT_EQ(next_dial().address.port, 2);
}

TEST_F(Probes, NewOutputAloneIsWrittenAfterFiveMinutes) {
  put("a", {.kind = Kind::Http, .target = "http://h"});
  respond("HTTP/1.1 204 First\r\n\r\n");
  respond("HTTP/1.1 204 Second\r\n\r\n");
  EXPECT_TRUE(stored("a").output.contains("First"));
  for (int i = 0; i < 30; ++i) respond("HTTP/1.1 204 Second\r\n\r\n");
  EXPECT_TRUE(stored("a").output.contains("Second"));
}

TEST_F(Probes, LogHasTheCauseOfAChangeButNoSecret) {
  put("a", {.kind = Kind::Http, .target = "http://u:secret@h/?secret", .headers = {{"A", {"secret"}}}});
  for (const char* failure :
       {"HTTP/1.1 503 secret\r\nContent-Length: 6\r\n\r\nsecret", "HTTP/1.1 200 OK\r\nsecret\r\n\r\n"}) {
    respond("HTTP/1.1 204 secret\r\n\r\n");
    respond(failure);
  }
  respond("HTTP/1.1 204 secret\r\n\r\n");
  refuse(Code::Unavailable);
  loop_.run();
  put("b", {.kind = Kind::Tcp, .target = "u:secret@h"}, Health::Passing);
  using ::testing::HasSubstr;
  EXPECT_THAT(member_.logged.lines, ::testing::Each(::testing::Not(HasSubstr("secret"))));
  ASSERT_EQ(member_.logged.lines.size(), 7u);
  EXPECT_EQ(member_.logged.lines[1], R"(check "a" on node "far" is now critical, was passing: HTTP status 503)");
  EXPECT_THAT(member_.logged.lines[5], HasSubstr("dial tcp h:80: no"));
}

TEST_F(Probes, LocalhostIsTheNodeButStaysTheServerName) {
  put("a", {.kind = Kind::Http, .target = "https://localhost/"});
  EXPECT_EQ(next_dial().address.text(), "10.0.0.9:443");
  EXPECT_EQ(next_dial().tls.value().server_name, "localhost");
}

TEST_F(Probes, RedirectToAnotherHostHasNoCredentials) {
  put("a",
      {.kind = Kind::Http, .target = "http://u:p@h", .method = "POST", .headers = {{"cookie", {"c"}}}, .body = "b"});
  respond("HTTP/1.1 307 R\r\nLocation: /same\r\n\r\n");
  const std::string same = respond("HTTP/1.1 302 R\r\nLocation: http://other/\r\n\r\n");
  EXPECT_TRUE(same.starts_with("POST /same ") && same.ends_with("\nb")) << same;
  EXPECT_TRUE(same.contains("cookie") && same.contains("Basic")) << same;
  const std::string other = respond("HTTP/1.1 204 OK\r\n\r\n");
  EXPECT_TRUE(other.starts_with("GET / ") && other.ends_with("\n")) << other;
  EXPECT_FALSE(other.contains("cookie") || other.contains("Basic")) << other;
  EXPECT_EQ(stored("a").status, Health::Passing);
}

}  // namespace
}  // namespace witan::checks::probes_test
