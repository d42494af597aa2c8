#include "foundation/wire/http1_client.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

namespace witan::wire {
namespace {

std::string answer_summary(std::string_view bytes, size_t step, std::string_view method = "GET") {
  Http1AnswerDecoder decoder(method, 4);
  Result<bool> complete = false;
  for (size_t at = 0; at < bytes.size() && complete && !*complete; at += step) {
    complete = decoder.feed(bytes.substr(at, step));
  }
  if (!complete) return "invalid";
  return fmt::format("{} {}{}", decoder.answer().status, decoder.answer().body, *complete ? "." : "...");
}

TEST(Http1Client, RequestHasNoInjectedLines) {
  const HttpUrl url = *parse_http_url("http://u:p@h:1/");
  EXPECT_EQ(*encode_http1_call({"PUT", url, {{"content-length", "0"}, {"Transfer-Encoding", "chunked"}}, "ab"}),
            "PUT / HTTP/1.1\r\nHost: h:1\r\nAuthorization: Basic dTpw\r\nContent-Length: 2\r\n"
            "Connection: close\r\n\r\nab");
  EXPECT_FALSE(encode_http1_call({"GET /other", url}));
  EXPECT_FALSE(encode_http1_call({"GET", url, {{"A: b\r\nC", "d"}}}));
  EXPECT_FALSE(encode_http1_call({"GET", url, {{"A", "b\nC: d"}}}));
}

TEST(Http1Client, DecodesResponsesInAnyPieces) {
  const std::string chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
  const std::string endless(300'000, 'a');
  const std::pair<std::string, const char*> rows[] = {
      {"HTTP/1.1 503 No\r\nContent-Length: 6\r\n\r\nabcdef", "503 abcd."},
      {"HTTP/1.1 200 OK\r\nContent-Length: 999999999999999\r\n\r\nab", "200 ab..."},
      {"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 204 No Content\r\n\r\n", "204 ."},
      {"HTTP/1.0 200\n\nab", "200 ab..."},
      {chunked + "1\r\na\r\n2;x=y\r\nbc\r\n0\r\nA: b\r\n\r\n", "200 abc."},
      {chunked + "0\r\n\r\n", "200 ."},
      {chunked + "0\r\nA: " + endless + "\r\n\r\n", "invalid"},
      {"HTTP/1.1 200 OK\r\nA: " + endless, "invalid"},
      {"SSH-2.0", "invalid"}};
  for (const auto& [bytes, expected] : rows) {
    for (const size_t step : {1, 7, 1 << 20}) EXPECT_EQ(answer_summary(bytes, step), expected) << bytes.substr(0, 80);
  }
  EXPECT_EQ(answer_summary("HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\n", 1, "HEAD"), "200 .");
}

TEST(Http1Client, JudgesHeadersAsGoDoes) {
  const std::pair<std::string, const char*> rows[] = {
      {"Build Number: 7\r\nServer : a\r\nConnection: Keep Alive\r\nContent-Length: 2", "200 2\r."},
      {"Content-Length: 2\r\nTransfer-Encoding: Chunked", "200 ok."},
      {"Transfer-Encoding: identity\r\nContent-Length: 1", "200 2."},
      {"Content-Length : 2", "200 2\r\no..."},
      {"Content-Length: 1\r\ncontent-length:\r\n\t1 ", "200 2."},
      {"A: \xe4\r\nCookie: " + std::string(100'000, 'a') + "\r\nContent-Length: 0", "200 ."},
      {"Content-Length: 1\r\nContent-Length: 2", "invalid"},
      {"Content-Length: -1", "invalid"},
      {"Transfer-Encoding: gzip", "invalid"},
      {"no colon", "invalid"},
      {" A: b", "invalid"},
      {"A(: b", "invalid"},
      {"A: \x01", "invalid"}};
  for (const auto& [fields, expected] : rows) {
    const std::string bytes = "HTTP/1.1  200\r\n" + fields + "\r\n\r\n2\r\nok\r\n0\r\n\r\n";
    for (const size_t step : {1, 1 << 20}) EXPECT_EQ(answer_summary(bytes, step), expected) << fields.substr(0, 80);
  }
}

TEST(Http1Client, KeepsTheHeadersAndALargeBodyOfTheFinalResponse) {
  const std::string body(1 << 20, 'a');
  Http1AnswerDecoder decoder("GET", SIZE_MAX);
  ASSERT_FALSE(decoder.feed("HTTP/1.1 103 Hint\r\nLink: a\r\n\r\nHTTP/1.1 200 All Fine\r\nX-Index:  7 \r\n").value());
  ASSERT_TRUE(decoder.feed("Transfer-Encoding: chunked\r\n\r\n100000\r\n" + body + "\r\n0\r\n\r\n").value());
  const Http1Answer answer = decoder.take_answer();
  EXPECT_EQ(answer.reason, "All Fine");
  EXPECT_EQ(answer.header("x-index"), "7");
  EXPECT_EQ(answer.header("link"), "");
  EXPECT_TRUE(answer.body == body);
}

}  // namespace
}  // namespace witan::wire
