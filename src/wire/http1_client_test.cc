#include "wire/http1_client.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

namespace witan::wire {
namespace {

std::string url_summary(const Result<HttpUrl>& url) {
  return url ? fmt::format("{} {} {}", url->host, url->port, url->target) : "invalid";
}

std::string answer_summary(std::string_view bytes, size_t step, std::string_view method = "GET") {
  Http1AnswerDecoder decoder(method, 4);
  Result<bool> complete = false;
  for (size_t at = 0; at < bytes.size() && complete && !*complete; at += step) {
    complete = decoder.feed(bytes.substr(at, step));
  }
  if (!complete) return "invalid";
  return fmt::format("{} {}{}", decoder.answer().status, decoder.answer().body, *complete ? "." : "...");
}

TEST(Http1Client, ParsesUrls) {
  EXPECT_EQ(url_summary(parse_http_url("HTTP://Host")), "host 80 /");
  EXPECT_EQ(url_summary(parse_http_url("https://[::1]?a b#c")), "::1 443 /?a%20b");
  EXPECT_EQ(url_summary(parse_http_url("http://u:p@[::1]:81/a@b")), "::1 81 /a@b");
  for (const char* bad : {"", "h:80", "file:///a", "http://", "http://h:65536", "http://a b", "http://h/\r\nA: b"}) {
    EXPECT_FALSE(parse_http_url(bad)) << bad;
  }
}

TEST(Http1Client, ResolvesRedirects) {
  const std::pair<const char*, const char*> rows[] = {
      {"d", "h 1 /a/b/d"},        {"/d?x:y", "h 1 /d?x:y"}, {"?r", "h 1 /a/b/c?r"}, {"..", "h 1 /a/"},
      {"../../.././d", "h 1 /d"}, {"//o/d", "o 443 /d"},    {"http://o", "o 80 /"}, {"ftp://o", "invalid"}};
  for (const auto& [reference, expected] : rows) {
    EXPECT_EQ(url_summary(resolve_http_url(*parse_http_url("https://h:1/a/b/c?q"), reference)), expected);
  }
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
  const std::string endless(100'000, 'a');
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

}  // namespace
}  // namespace witan::wire
