#include "foundation/http/exchange.h"

#include <gtest/gtest.h>

#include "foundation/env/testing/fake_socket.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::http {
namespace {

struct HttpExchange : testing::Test {
  void connect() {
    exchange.send_when_connected()(std::unique_ptr<env::Connection>(new env::testing::FakeSocket(server)));
  }

  env::testing::TestLoop loop;
  std::shared_ptr<env::testing::Wire> server = std::make_shared<env::testing::Wire>();
  std::vector<Result<wire::Http1Answer>> results;
  Exchange exchange{loop, {.request = Blob("GET / HTTP/1.1\r\n\r\n"), .timeout = seconds(1)}, [this](auto result) {
                      results.push_back(std::move(result));
                    }};
};

TEST_F(HttpExchange, RequestIsNotSentAfterItWasReportedAsUnsent) {
  loop.run_for(seconds(2));
  connect();
  EXPECT_EQ(results.at(0).error().code, Code::Unavailable);
  EXPECT_EQ(server->to_client.size(), 0U);
}

TEST_F(HttpExchange, OutcomeOfASentRequestIsUnknownAtTheTimeout) {
  connect();
  loop.run_for(seconds(2));
  server->handler->on_closed("reset");
  ASSERT_EQ(results.size(), 1U);
  EXPECT_EQ(results[0].error().code, Code::Unknown);
}

TEST_F(HttpExchange, TimeoutForSilenceLetsASlowAnswerArrive) {
  Exchange patient(
      loop, {.request = Blob("GET / HTTP/1.1\r\n\r\n"), .timeout = seconds(3), .timeout_scope = TimeoutScope::Silence},
      [this](auto result) { results.push_back(std::move(result)); });
  patient.send(std::make_unique<Connection>(std::make_unique<env::testing::FakeSocket>(server)));
  for (const char* const piece : {"HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\n", "a", "b"}) {
    loop.run_for(seconds(2));
    ASSERT_EQ(results.size(), 1U);  // of the fixture's exchange
    server->handler->on_bytes(piece);
  }
  loop.run_for(seconds(4));
  EXPECT_EQ(results.at(1).error().code, Code::Unknown);
  EXPECT_EQ(patient.partial_answer().body, "ab");
}

TEST_F(HttpExchange, TruncatedBodyIsAnError) {
  connect();
  server->handler->on_bytes("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nab");
  server->handler->on_closed("reset");
  EXPECT_EQ(results.at(0).error().code, Code::Unknown);
  EXPECT_EQ(exchange.partial_answer().body, "ab");
}

TEST_F(HttpExchange, BodyWithoutALengthEndsWithTheConnection) {
  connect();
  server->handler->on_bytes("HTTP/1.1 200 OK\r\n\r\nab");
  server->handler->on_closed("closed by peer");
  EXPECT_EQ(results.at(0)->body, "ab");
  EXPECT_FALSE(exchange.take_connection()->is_reusable());
}

TEST_F(HttpExchange, BytesWithoutARequestEndTheReuseOfTheConnection) {
  connect();
  server->handler->on_bytes("HTTP/1.1 204 No Content\r\n\r\n");
  const std::unique_ptr<Connection> connection = exchange.take_connection();
  EXPECT_TRUE(connection->is_reusable());
  server->handler->on_bytes("x");
  EXPECT_FALSE(connection->is_reusable());
}

}  // namespace
}  // namespace witan::http
