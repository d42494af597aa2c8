#include "core/node/founding/search.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "api/consul/link/internal_port.h"
#include "api/consul/members/server_report.h"
#include "core/serving/http_server.h"
#include "foundation/env/testing/memory_disk.h"
#include "foundation/env/testing/test_network.h"
#include "foundation/wire/url.h"
#include "program/server/founding/http_messenger.h"

namespace witan::server::founding {
namespace {

using node::founding::Candidacy, node::founding::Founder, node::founding::BootstrapState, node::founding::Search;
using node::founding::decode_report, node::founding::encode_report;
using node::founding::erase_candidacy, node::founding::open_candidacy;
using node::founding::ServerReport, node::founding::Verdict;

std::string address_of_server(uint64_t number) { return fmt::format("10.0.0.1:{}", 8000 + number); }

// A server that searches while its disk is empty, and that reports a cluster after it has founded or joined one.
class SearchingServer final : private api::HttpHandler, private LogSink {
 public:
  SearchingServer(env::testing::TestLoop& loop, env::Network& network, uint64_t number)
      : loop_(loop), network_(network, port_), address_(address_of_server(number)), rng_(number) {
    port_.set_registry({&loop, [this](std::unique_ptr<env::Connection> connection) {
                          if (http_) http_->accept(std::move(connection));
                        }});
  }
  ~SearchingServer() override { kill(); }

  void start() {
    kill();
    http_.emplace(loop_, static_cast<api::HttpHandler&>(*this), api::HttpOptions());
    std::vector<env::AcceptTarget> targets;
    targets.push_back({&loop_, [this](std::unique_ptr<env::Connection> connection) {
                         if (http_) http_->accept(std::move(connection));
                       }});
    listener_ = network_.listen(env::parse_address(address_).value(), std::move(targets)).value();
    if (has_data()) return;
    const Candidacy candidacy = open_candidacy(disk_, "data", {address_, address_}, rng_).value();
    BootstrapState known{.own = {.self = candidacy.self, .datacenter = datacenter, .expect = expect},
                         .seeds = {address_},
                         .promised = candidacy.promised};
    known.restore_source = restore_source;
    known.seed_addresses = {address_};
    for (const uint64_t seed : seeds) known.seeds.insert(address_of_server(seed));
    search_.emplace(Search::Parts{loop_, messenger_.emplace(loop_, network_), disk_, "data", Logger(this, "founding")},
                    std::move(known), [this](Result<Verdict> verdict) {
                      joined = verdict->step == Verdict::Step::Join;
                      founders = verdict->founders;
                      EXPECT_TRUE(erase_candidacy(disk_, "data"));
                    });
  }
  void kill() {
    search_.reset();
    messenger_.reset();
    listener_.reset();
    if (http_) http_->close_all();
    http_.reset();
  }
  void wipe() {
    kill();
    EXPECT_TRUE(erase_candidacy(disk_, "data"));
    founders.clear();
    joined = false;
  }
  bool has_data() const { return joined || !founders.empty(); }

  std::vector<uint64_t> seeds = {0};
  size_t expect = 3;
  std::string datacenter = "dc1";
  unsigned status_for_joiners = 200;
  std::vector<Founder> founders;
  bool joined = false;
  uint64_t restore_source = 0;
  std::string log;

 private:
  bool enabled(LogLevel) const override { return true; }
  void write(LogLevel, std::string_view, std::string_view message) override { log += std::string(message) + '\n'; }

  void on_request(api::HttpKey key, const wire::Http1Request& request) override {
    const wire::Target target = wire::parse_target(request.target).value_or(wire::Target());
    if (target.path == api::consul::kJoinPath)
      return http_->answer(key, {.status = has_data() ? status_for_joiners : 500});
    const ServerReport member{.self = {address_}, .datacenter = datacenter, .cluster_id = 1, .founders = founders};
    http_->answer(key, {.body = encode_report(has_data() ? member : search_->report_to(target.get("from")))});
  }

  env::Loop& loop_;
  api::consul::InternalPort port_;
  api::consul::InternalPortNetwork network_;
  const std::string address_;
  Rng rng_;
  env::testing::MemoryDisk disk_;
  std::optional<api::HttpServer> http_;
  std::unique_ptr<env::Listener> listener_;
  std::optional<HttpMessenger> messenger_;
  std::optional<Search> search_;
};

struct SearchingServers {
  explicit SearchingServers(size_t count) {
    for (size_t i = 0; i < count; ++i) all.emplace_back(loop, network, i);
  }
  ~SearchingServers() {
    for (SearchingServer& server : all) server.kill();
    loop.run_for(seconds(5));
  }

  // Starts these servers, and returns the number of all servers that have data ten seconds later.
  size_t start(std::initializer_list<size_t> numbers) {
    for (const size_t number : numbers) all[number].start();
    loop.run_for(seconds(10));
    return static_cast<size_t>(std::ranges::count_if(all, &SearchingServer::has_data));
  }
  size_t clusters() const {
    std::set<std::string> lists;
    for (const SearchingServer& server : all) {
      if (!server.founders.empty()) lists.insert(encode_report({.founders = server.founders}));
    }
    return lists.size();
  }

  env::testing::TestLoop loop;
  env::testing::TestNetwork network{loop, 1};
  std::deque<SearchingServer> all;
};

TEST(Founding, OneSeedIsEnoughAndAllExpectedServersAreNeeded) {
  SearchingServers servers(4);
  EXPECT_EQ(servers.start({1, 0}), 0);
  EXPECT_EQ(servers.start({2}), 3);
  EXPECT_EQ(servers.clusters(), 1);
  for (size_t i = 0; i < 3; ++i) EXPECT_EQ(servers.all[i].founders.size(), 3);
  servers.start({3});
  EXPECT_TRUE(servers.all[3].joined);
}

TEST(Founding, TooManyServersWaitUntilTheOthersHaveStopped) {
  SearchingServers servers(4);
  EXPECT_EQ(servers.start({0, 1, 2, 3}), 0);
  servers.all[3].kill();
  EXPECT_EQ(servers.start({}), 3);
}

TEST(Founding, ServersWithoutAnExpectationOnlyJoin) {
  SearchingServers servers(4);
  servers.all[3].expect = 0;
  EXPECT_EQ(servers.start({0, 1, 3}), 0);
  EXPECT_EQ(servers.start({2}), 4);
  EXPECT_TRUE(servers.all[3].joined);
}

TEST(Founding, OtherExpectationsOrDatacentersPreventIt) {
  SearchingServers servers(3);
  servers.all[2].expect = 2;
  EXPECT_EQ(servers.start({0, 1, 2}), 0);
  servers.all[2].expect = 3;
  servers.all[2].datacenter = "dc2";
  EXPECT_EQ(servers.start({2}), 0);
  servers.all[2].datacenter = "dc1";
  EXPECT_EQ(servers.start({2}), 3);
}

TEST(Founding, HalfOfALongListDoesNotFound) {
  SearchingServers servers(6);
  for (SearchingServer& server : servers.all) server.seeds = {0, 1, 2, 3, 4, 5};
  EXPECT_EQ(servers.start({0, 1, 2}), 0);
}

TEST(Founding, SeedThatNamesThisServerIsNoOtherServer) {
  const BootstrapState known{.own = {.self = {"10.0.0.1:1", "a", "u"}, .expect = 1}, .seeds = {"10.0.0.1:1", "a:1"}};
  EXPECT_EQ(judge(known, {{"a:1", known.own}}).step, Verdict::Step::Found);
  EXPECT_EQ(judge(known, {{"a:1", Error{Code::Unavailable, "refused"}}}).step, Verdict::Step::Wait);
}

TEST(Founding, SeedWithoutAReportMayHaveData) {
  const ServerReport other{.self = {"b:1", "b", "v"}, .expect = 2};
  const BootstrapState known{.own = {.self = {"a:1", "a", "u"}, .expect = 2}, .seeds = {"a:1", "b:1", "c:1"}};
  EXPECT_EQ(judge(known, {{"b:1", other}, {"c:1", Error{Code::Unavailable, "refused"}}}).founders.size(), 2);
  EXPECT_TRUE(judge(known, {{"b:1", other}, {"c:1", Error{Code::Unknown, "closed"}}}).founders.empty());
}

TEST(Founding, WipedFounderJoinsAndNeverFoundsAgain) {
  SearchingServers servers(3);
  ASSERT_EQ(servers.start({0, 1, 2}), 3);
  servers.all[2].wipe();
  servers.all[0].status_for_joiners = 500;
  EXPECT_EQ(servers.start({2}), 2);
  servers.all[0].status_for_joiners = 200;
  servers.start({});
  EXPECT_TRUE(servers.all[2].joined);
}

TEST(Founding, WaitingRestoreNamesTheServersWithData) {
  SearchingServers servers(3);
  ASSERT_EQ(servers.start({0, 1, 2}), 3);
  servers.all[0].status_for_joiners = 500;
  servers.all[1].wipe();
  servers.all[2].wipe();
  servers.all[2].restore_source = 1;
  ASSERT_EQ(servers.start({2}), 1);
  EXPECT_TRUE(servers.all[2].log.contains("servers with data answer at 10.0.0.1:8000.")) << servers.all[2].log;
}

TEST(Founding, StoppedServerWithDataIsNotReplacedByANewFounder) {
  SearchingServers servers(4);
  for (SearchingServer& server : servers.all) server.seeds = {0, 1};
  ASSERT_EQ(servers.start({0, 1, 2}), 3);
  servers.all[0].status_for_joiners = 500;
  servers.all[1].wipe();
  servers.all[2].wipe();
  ASSERT_EQ(servers.start({1, 2}), 1);
  servers.all[0].kill();
  EXPECT_EQ(servers.start({3}), 1);
}

TEST(Founding, FounderThatStoppedAfterItsProposalFoundsLater) {
  SearchingServers servers(3);
  for (SearchingServer& server : servers.all) server.start();
  ASSERT_TRUE(servers.loop.run_until([&] { return servers.clusters() == 1; }));
  const auto late = std::ranges::find(servers.all, false, &SearchingServer::has_data);
  ASSERT_NE(late, servers.all.end());
  late->kill();
  servers.loop.run_for(seconds(10));
  late->start();
  EXPECT_EQ(servers.start({}), 3);
  EXPECT_EQ(late->founders.size(), 3);
  EXPECT_EQ(servers.clusters(), 1);
}

TEST(Founding, PromiseSurvivesARestart) {
  SearchingServers servers(5);
  for (size_t i = 0; i < 3; ++i) servers.all[i].start();
  ASSERT_TRUE(servers.loop.run_until([&] { return servers.clusters() == 1; }));
  for (SearchingServer& server : servers.all) server.kill();
  const size_t late = servers.all[1].has_data() ? 2 : 1;
  for (SearchingServer& server : servers.all) server.seeds = {late};
  EXPECT_EQ(servers.start({late, 3, 4}), 1);
}

// Any two groups of three among five servers overlap, so a second cluster needs a broken promise. Among three servers a
// second cluster needs a server that has data and founds again.
TEST(Founding, CrashesAndWipesNeverMakeTwoClusters) {
  size_t founded = 0;
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    Rng rng(seed);
    const bool wipes = seed % 2 == 0;
    SearchingServers servers(wipes ? 3 : 5);
    const auto any = [&] { return rng.next() % servers.all.size(); };
    for (int step = 0; step < 60; ++step) {
      SearchingServer& server = servers.all[any()];
      const uint64_t action = rng.next() % 10;
      if (action == 0 && wipes) server.wipe();
      server.seeds = {any()};
      action < 3 ? server.kill() : server.start();
      servers.loop.run_for(milliseconds(rng.next() % 300));
      ASSERT_LE(servers.clusters(), 1) << "seed " << seed;
    }
    founded += servers.clusters();
  }
  EXPECT_GT(founded, 50);
}

TEST(ServerReport, RefusesBadTextsAndKeepsAllFields) {
  const ServerReport report{{"a:1", "a", "u"}, "dc1", UINT64_MAX, 3, "t", {"[::1]:2"}, {{"b:1", "b", "v"}}};
  const std::string text = encode_report(report);
  EXPECT_EQ(decode_report(text).value(), report);
  for (size_t size = 0; size < text.size(); ++size) EXPECT_FALSE(decode_report(text.substr(0, size)));
  EXPECT_FALSE(decode_report(R"({"self":{"address":"a:1"},"servers":["b"]})"));
  EXPECT_FALSE(decode_report(R"({"self":{"address":"a:1"},"expect":-1})"));
}

}  // namespace
}  // namespace witan::server::founding
