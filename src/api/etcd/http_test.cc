// HTTP/1 requests to a server with a fake node, healthy or with alarms.
#include "api/etcd/http.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "api/etcd/server.h"
#include "api/etcd/testing/test_api.h"
#include "foundation/env/metrics.h"
#include "foundation/env/testing/fake_socket.h"

namespace witan::api::etcd {
namespace {

using env::testing::FakeSocket;
using env::testing::Wire;
using ::testing::AllOf;
using ::testing::EndsWith;
using testing::FakeClient;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;
using testing::TestLoop;

class HttpTest : public ::testing::Test {
 protected:
  HttpTest() : metrics(nullptr), server(loop, client, options(), Logger()) {
    metrics.add(loop, [this](env::MetricPage& page) { server.measure(page); });
  }
  Options options() {
    Options out;
    out.metrics = &metrics;
    return out;
  }
  std::string ask(const std::string& request) {
    auto wire = std::make_shared<Wire>();
    server.accept(std::make_unique<FakeSocket>(wire));
    loop.run();
    wire->handler->on_bytes(request + " HTTP/1.1\r\nHost: x\r\n\r\n");
    loop.run();
    return wire->to_client.flatten();
  }
  void raise(store::AlarmKind kind) {
    client.apply(store::AlarmChange{.member = MemberId(1), .kind = kind, .active = true});
    loop.run();
  }

  TestLoop loop;
  FakeClient client{loop};
  env::Metrics metrics;
  Server server;
};

TEST_F(HttpTest, ProbesFollowTheJudgementOfProgress) {
  const auto status_of = [this](const std::string& path) { return ask("GET " + path).substr(9, 3); };
  client.set_progress({.stall = node::Stall::NoEntries});
  EXPECT_THAT(ask("GET /readyz"), ::testing::HasSubstr("[-]linearizable_read failed: this member makes no progress"));
  EXPECT_EQ(status_of("/health"), "503");
  for (const char* path : {"/livez", "/health?serializable=true", "/readyz?exclude=linearizable_read"}) {
    EXPECT_EQ(status_of(path), "200") << path;
  }
  client.set_progress({.disk_hangs = true});
  EXPECT_THAT(ask("GET /readyz"), ::testing::HasSubstr("[-]disk failed: the disk of the log hangs"));
  EXPECT_EQ(status_of("/livez"), "200");
  client.set_progress({.stall = node::Stall::Apply});
  EXPECT_EQ(status_of("/livez"), "503");
}

TEST_F(HttpTest, AHealthyMemberPassesAllProbes) {
  EXPECT_THAT(ask("GET /health"), AllOf(StartsWith("HTTP/1.1 200 OK\r\nContent-Type: text/plain; charset=utf-8\r\n"),
                                        EndsWith("\r\n\r\n{\"health\":\"true\",\"reason\":\"\"}")));
  EXPECT_THAT(ask("GET /livez"), EndsWith("\r\n\r\nok\n"));
  EXPECT_THAT(ask("GET /readyz"), EndsWith("\r\n\r\nok\n"));
  EXPECT_THAT(ask("GET /livez?verbose"), EndsWith("\r\n\r\n[+]serializable_read ok\nok\n"));
  EXPECT_THAT(ask("GET /readyz?verbose"),
              EndsWith("\r\n\r\n[+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\n"
                       "[+]non_learner ok\nok\n"));
  EXPECT_THAT(ask("GET /readyz/non_learner?verbose"), EndsWith("\r\n\r\n[+]non_learner ok\nok\n"));
  EXPECT_THAT(ask("GET /readyz?exclude=linearizable_read&exclude=nonsense&verbose=1"), Not(HasSubstr("linearizable")));
}

TEST_F(HttpTest, AnAlarmFailsHealthChecksUnlessItIsExcluded) {
  raise(store::AlarmKind::NoSpace);
  EXPECT_THAT(ask("GET /health"), AllOf(StartsWith("HTTP/1.1 503 Service Unavailable\r\n"),
                                        EndsWith("{\"health\":\"false\",\"reason\":\"ALARM NOSPACE\"}\n")));
  EXPECT_THAT(ask("GET /health?exclude=NOSPACE"), StartsWith("HTTP/1.1 200 "));
  EXPECT_THAT(ask("GET /readyz"), StartsWith("HTTP/1.1 200 "));
  raise(store::AlarmKind::Corrupt);
  EXPECT_THAT(ask("GET /health?exclude=NOSPACE"), HasSubstr("ALARM CORRUPT"));
  EXPECT_THAT(ask("GET /readyz"),
              AllOf(StartsWith("HTTP/1.1 503 "), HasSubstr("[-]data_corruption failed: alarm activated: CORRUPT\n"),
                    HasSubstr("[+]serializable_read ok\n")));
  EXPECT_THAT(ask("GET /livez"), StartsWith("HTTP/1.1 200 ")) << "a restart would not help";
}

TEST_F(HttpTest, OnlyGetIsAllowedAsInEtcd) {
  for (const char* path : {"/health", "/livez", "/readyz", "/version"}) {
    EXPECT_THAT(ask(std::string("POST ") + path),
                AllOf(StartsWith("HTTP/1.1 405 Method Not Allowed\r\n"), HasSubstr("\r\nAllow: GET\r\n"),
                      EndsWith("\r\n\r\nMethod Not Allowed\n")));
    EXPECT_THAT(ask(std::string("HEAD ") + path), AllOf(StartsWith("HTTP/1.1 405 "), EndsWith("\r\n\r\n")));
  }
  EXPECT_THAT(ask("GET /nothing"), AllOf(StartsWith("HTTP/1.1 404 "), EndsWith("404 page not found\n")));
  EXPECT_THAT(ask("GET /livezz"), StartsWith("HTTP/1.1 404 "));
  EXPECT_THAT(ask("GET /livez/non_learner"), StartsWith("HTTP/1.1 404 "));
  EXPECT_THAT(ask("GET /version"),
              AllOf(HasSubstr("\r\nContent-Type: application/json\r\n"),
                    EndsWith(R"({"etcdserver":"3.7.1","etcdcluster":"3.7.0","storage":"3.7.0"})")));
}

TEST_F(HttpTest, MetricsCountRequests) {
  ask("GET /health");
  const std::string page = ask("GET /metrics");
  EXPECT_THAT(page,
              AllOf(StartsWith("HTTP/1.1 200 OK\r\nContent-Type: text/plain; version=0.0.4; charset=utf-8\r\n"),
                    HasSubstr("\netcd_server_health_success 1\n"),
                    HasSubstr("\ngrpc_server_started_total{grpc_method=\"Range\",grpc_service=\"etcdserverpb.KV\","
                              "grpc_type=\"unary\"} 0\n")));
  EXPECT_THAT(ask("HEAD /metrics"), AllOf(StartsWith("HTTP/1.1 200 OK\r\n"), EndsWith("\r\n\r\n")));
}

TEST(HttpTargetTest, SplitsAndDecodesPathAndQuery) {
  const HttpTarget target = parse_target("/a%2fb?x=1&x=%32&flag&y=a+b%&=&&z");
  EXPECT_EQ(target.path, "/a/b");
  EXPECT_TRUE(target.has("x", "1") && target.has("x", "2") && target.has("flag") && target.has("z"));
  EXPECT_TRUE(target.has("y", "a b%"));
  EXPECT_FALSE(target.has("x", "3"));
  EXPECT_EQ(parse_target("").path, "");
  EXPECT_TRUE(parse_target("/a?").query.empty());
}

}  // namespace
}  // namespace witan::api::etcd
