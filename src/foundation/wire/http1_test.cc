#include "foundation/wire/http1.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace witan::wire {
namespace {

using Input = Http1Decoder::Input;

TEST(Http1Test, LargerBodyIsAllowedForItsRequestOnly) {
  const auto status_of_put = [](const std::string& path, size_t size, bool chunked) {
    Http1Decoder decoder(2, [](const Http1Request& head) -> uint64_t { return head.target == "/big" ? 8 : 0; });
    const std::string body(size, 'x');
    decoder.feed("PUT /big HTTP/1.1\r\nContent-Length: 3\r\n\r\nabcPUT " + path + " HTTP/1.1\r\n");
    decoder.feed(chunked ? "Transfer-Encoding: chunked\r\n\r\n" : "Content-Length: ");
    decoder.feed(std::to_string(size) + (chunked ? "\r\n" + body + "\r\n0\r\n\r\n" : "\r\n\r\n" + body));
    Http1Request request;
    EXPECT_EQ(decoder.next(request), Input::Request);
    return decoder.next(request) == Input::Request && request.body == body ? 200 : decoder.error_status();
  };
  for (const bool chunked : {false, true}) {
    EXPECT_EQ(status_of_put("/big", 8, chunked), 200U);
    EXPECT_EQ(status_of_put("/big", 9, chunked), 413U);
    EXPECT_EQ(status_of_put("/other", 2, chunked), 200U);
    EXPECT_EQ(status_of_put("/other", 3, chunked), 413U);
  }
}

TEST(Http1Test, RequestsMayBeSplitAnywhere) {
  const std::string bytes =
      "GET /commands/ruok HTTP/1.1\r\nHost: a\r\n\r\n"
      "POST /commands/srvr?x=1 HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc"
      "HEAD / HTTP/1.0\r\n\r\n"
      "PUT /c HTTP/1.1\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nxy\r\n0\r\n\r\n"
      "PUT /d HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n";
  for (const size_t piece : {size_t{1}, size_t{7}, bytes.size()}) {
    Http1Decoder decoder;
    std::vector<std::string> seen;
    for (size_t at = 0; at < bytes.size(); at += piece) {
      decoder.feed(std::string_view(bytes).substr(at, piece));
      Http1Request request;
      while (decoder.next(request) == Input::Request) {
        seen.push_back(request.method + " " + request.target + (request.keep_alive ? " keep" : " close"));
      }
    }
    EXPECT_THAT(seen, ::testing::ElementsAre("GET /commands/ruok keep", "POST /commands/srvr?x=1 keep", "HEAD / close",
                                             "PUT /c close", "PUT /d keep"))
        << piece;
    EXPECT_EQ(decoder.waiting(), 0u);
  }
}

unsigned status_for(const std::string& bytes) {
  Http1Decoder decoder;
  decoder.feed(bytes);
  Http1Request request;
  if (decoder.next(request) != Input::Bad) return 0;
  EXPECT_EQ(decoder.next(request), Input::Bad);
  decoder.feed("GET / HTTP/1.1\r\n\r\n");
  EXPECT_EQ(decoder.next(request), Input::Bad) << "no request follows a bad one";
  return decoder.error_status();
}

TEST(Http1Test, InvalidRequestsAreRefused) {
  EXPECT_EQ(status_for("\x16\x03\x01 hello\r\n\r\n"), 400u);
  EXPECT_EQ(status_for("GET / HTTP/9.9\r\n\r\n"), 400u);
  EXPECT_EQ(status_for("GET / HTTP/1.1\r\nContent-Length: -1\r\n\r\n"), 400u);
  EXPECT_EQ(status_for("GET / HTTP/1.1\r\nContent-Length: 1000000\r\n\r\n"), 413u);
  EXPECT_EQ(status_for("GET /" + std::string(Http1Decoder::kMaxHeader, 'a') + " HTTP/1.1\r\n\r\n"), 431u);
  EXPECT_EQ(status_for("GET / HTTP/1.1\r\nA: " + std::string(Http1Decoder::kMaxHeader, 'a') + "\r\n\r\n"), 431u);
}

TEST(Http1Test, EndlessHeaderIsNotStored) {
  Http1Decoder decoder;
  Http1Request request;
  size_t most = 0;
  Input input = Input::More;
  for (int i = 0; i < 10'000 && input == Input::More; ++i) {
    decoder.feed("X-Field: value\r\n");
    input = decoder.next(request);
    most = std::max(most, decoder.waiting());
  }
  EXPECT_EQ(input, Input::Bad);
  EXPECT_LE(most, 2 * Http1Decoder::kMaxHeader);
}

TEST(Http1Test, HeaderIsLimitedWhereverItIsCut) {
  Http1Decoder decoder;
  Http1Request request;
  decoder.feed("GET / HTTP/1.1\r\nA");
  for (size_t sent = 0; sent < Http1Decoder::kMaxHeader && decoder.next(request) == Input::More; sent += 6) {
    decoder.feed(": b\r\nA");
  }
  EXPECT_EQ(decoder.error_status(), 431u);
}

TEST(Http1Test, ChunkLinesAndTrailersAreLimited) {
  const std::string head = "PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n";
  for (const char* start : {"", "1;x=", "1\r\nx\r\n0;x=", "0\r\n", "1\r\nx\r\n0\r\nSum: "}) {
    for (const char* end : {"", "\r\n\r\n"}) {
      EXPECT_EQ(status_for(head + start + std::string(70'000, '0') + end), 431u) << start;
    }
  }
  Http1Decoder decoder;
  decoder.feed(head + "ffff\r\n" + std::string(0xffff, 'x') + "\r\n0\r\nSum: " + std::string(16'000, '0') + "\r\n\r\n");
  Http1Request request;
  ASSERT_EQ(decoder.next(request), Input::Request);
  EXPECT_EQ(request.body.size(), 0xffffu);
  EXPECT_EQ(request.header("sum"), "") << "a trailer is no header";
}

TEST(Http1Test, ChunkedIsTheOnlyTransferCoding) {
  const auto status = [](const std::string& coding) {
    return status_for("PUT / HTTP/1.1\r\nTransfer-Encoding: " + coding + "\r\n\r\n0\r\n\r\n");
  };
  EXPECT_EQ(status("Chunked"), 0u);
  for (const char* coding : {"", "identity", "chunked, gzip", "gzip\r\nContent-Length: 5"}) {
    EXPECT_EQ(status(coding), 400u) << coding;
  }
  EXPECT_EQ(status("gzip, chunked"), 501u);
  EXPECT_EQ(status("gzip\r\nTransfer-Encoding: chunked"), 501u);
  EXPECT_EQ(status_for("PUT / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"), 400u);
}

TEST(Http1Test, AbsoluteTargetLosesSchemeAndHost) {
  Http1Decoder decoder;
  Http1Request request;
  for (const auto& [sent, seen] :
       {std::pair("http://h:1/a?b", "/a?b"), {"HTTPS://h?b=/", "/?b=/"}, {"http://h", "/"}}) {
    decoder.feed(std::string("GET ") + sent + " HTTP/1.1\r\n\r\n");
    ASSERT_EQ(decoder.next(request), Input::Request);
    EXPECT_EQ(request.target, seen);
  }
}

TEST(Http1Test, DateHasTheFixedFormat) { EXPECT_EQ(http_date({784'111'777'999}), "Sun, 06 Nov 1994 08:49:37 GMT"); }

TEST(Http1Test, ResponsesHaveStatusAndLength) {
  EXPECT_EQ(encode_http1_response({.status = 200, .content_type = "a/b", .keep_alive = true}, "xyz"),
            "HTTP/1.1 200 OK\r\nContent-Type: a/b\r\nContent-Length: 3\r\nConnection: keep-alive\r\n\r\nxyz");
  EXPECT_EQ(encode_http1_response({.status = 405, .content_type = "a/b", .allow = "GET, HEAD", .head = true}, "xyz"),
            "HTTP/1.1 405 Method Not Allowed\r\nContent-Type: a/b\r\nContent-Length: 3\r\nConnection: close\r\n"
            "Allow: GET, HEAD\r\n\r\n");
}

}  // namespace
}  // namespace witan::wire
