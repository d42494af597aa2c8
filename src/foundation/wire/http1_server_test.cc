#include "foundation/wire/http1_server.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>

namespace witan::wire {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

// Answers "/now" at once and all other requests later.
class SlowPages final : public GrpcHandler {
 public:
  void on_call(const GrpcCall&) override {}
  void on_message(StreamId, std::string_view) override {}
  void on_half_close(StreamId) override {}
  void on_cancel(StreamId) override {}
  std::optional<PlainAnswer> on_plain_request(const PlainRequest& request) override {
    paths += request.path;
    last = request.stream;
    if (request.path != "/now") return std::nullopt;
    return PlainAnswer{.status = 200, .body = "now"};
  }

  std::string paths;
  StreamId last;
};

GrpcServerOptions with_short_timeout() {
  GrpcServerOptions options;
  options.http1_idle = Duration(10);
  return options;
}

class Http1ServerTest : public ::testing::Test {
 protected:
  std::string take() { return std::exchange(output_, Chain()).flatten(); }

  SlowPages pages_;
  Chain output_;
  GrpcServerOptions options_ = with_short_timeout();
  Http1Server server_{pages_, output_, options_, Instant{100}};
};

TEST_F(Http1ServerTest, ServesTheNextRequestAfterTheResponseIsTaken) {
  server_.on_bytes(Instant{1}, "GET /now HTTP/1.1\r\n\r\nGET /later HTTP/1.1\r\n\r\n");
  EXPECT_EQ(pages_.paths, "/now");
  EXPECT_EQ(server_.deadline(), Instant{11});
  EXPECT_THAT(take(), StartsWith("HTTP/1.1 200 "));
  server_.serve(Instant{2});
  EXPECT_EQ(pages_.paths, "/now/later");
  EXPECT_TRUE(server_.is_busy());
  EXPECT_EQ(server_.deadline(), Instant::never());
  server_.answer(Instant{5}, pages_.last + 1, {});
  EXPECT_TRUE(output_.empty()) << "there is no such request";
  server_.answer(Instant{5}, pages_.last, {.status = 200, .body = "late"});
  EXPECT_THAT(take(), HasSubstr("late"));
  EXPECT_FALSE(server_.is_busy() || server_.ended());
}

TEST_F(Http1ServerTest, EndsAfterTheResponseIfTheServerStopsOrTheRequestIsMalformed) {
  server_.on_bytes(Instant{1}, "GET /later HTTP/1.1\r\n\r\nGET /now HTTP/1.1\r\n\r\n");
  server_.close_after_answer();
  server_.answer(Instant{5}, pages_.last, {.status = 200});
  EXPECT_THAT(take(), HasSubstr("Connection: close"));
  EXPECT_TRUE(server_.ended());
  server_.serve(Instant{6});
  EXPECT_EQ(pages_.paths, "/later");

  Http1Server malformed(pages_, output_, options_, Instant{100});
  malformed.on_bytes(Instant{1}, "GET / HTTP/9.9\r\n\r\n");
  EXPECT_THAT(take(), StartsWith("HTTP/1.1 400 "));
  EXPECT_TRUE(malformed.ended());
}

}  // namespace
}  // namespace witan::wire
