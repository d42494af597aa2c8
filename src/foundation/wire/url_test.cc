#include "foundation/wire/url.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

namespace witan::wire {
namespace {

std::string url_summary(const Result<HttpUrl>& url) {
  return url ? fmt::format("{} {} {}", url->host, url->port, url->target) : "invalid";
}

TEST(Url, ParsesUrls) {
  EXPECT_EQ(url_summary(parse_http_url("HTTP://Host")), "host 80 /");
  EXPECT_EQ(url_summary(parse_http_url("https://[::1]?a b#c")), "::1 443 /?a%20b");
  EXPECT_EQ(url_summary(parse_http_url("http://u:p@[::1]:81/a@b")), "::1 81 /a@b");
  for (const char* bad : {"", "h:80", "file:///a", "http://", "http://h:65536", "http://a b", "http://h/\r\nA: b"}) {
    EXPECT_FALSE(parse_http_url(bad)) << bad;
  }
}

TEST(Url, ResolvesRedirects) {
  const std::pair<const char*, const char*> rows[] = {
      {"d", "h 1 /a/b/d"},        {"/d?x:y", "h 1 /d?x:y"}, {"?r", "h 1 /a/b/c?r"}, {"..", "h 1 /a/"},
      {"../../.././d", "h 1 /d"}, {"//o/d", "o 443 /d"},    {"http://o", "o 80 /"}, {"ftp://o", "invalid"}};
  for (const auto& [reference, expected] : rows) {
    EXPECT_EQ(url_summary(resolve_http_url(*parse_http_url("https://h:1/a/b/c?q"), reference)), expected);
  }
}

TEST(Url, AcceptsWhatGoAcceptsBeyondTheRfc) {
  EXPECT_EQ(url_summary(parse_http_url("http://h/a|b[1]/\xc3\xa4?q={x}&p=5%")), "h 80 /a%7cb[1]/%c3%a4?q=%7bx%7d&p=5%");
  EXPECT_EQ(parse_http_url("http://u:p@ss%21@h").value().credentials, "u:p@ss!");
  EXPECT_EQ(url_summary(parse_http_url("http://[10.0.0.1]:81")), "10.0.0.1 81 /");
  for (const std::string host : {"10.0.0.1.example.test", "10.0.0.1a", "10.0.0.256", "010.1", "_a.b-c.", ""}) {
    EXPECT_EQ(url_summary(parse_http_url("http://" + host + ":080")), host + " 80 /");
  }
  const Target target = parse_target("/a b|[c]#?f=x[0] == \"\xc3\xa4\"#&note=97%&%zz=%4").value();
  EXPECT_EQ(target.path, "/a b|[c]#");
  EXPECT_EQ(target.get("f"), "x[0] == \"\xc3\xa4\"#");
  EXPECT_EQ(target.get("note"), "97%");
  EXPECT_EQ(target.get("%zz"), "%4");
}

TEST(Url, PlusIsASpaceOnlyInTheQuery) {
  const Target target = parse_target("/a+b%2Fc?tag=x+y&tag=%3d=&raw&").value();
  EXPECT_EQ(target.path, "/a+b/c");
  EXPECT_EQ(target.all("tag"), (std::vector<std::string>{"x y", "=="}));
  EXPECT_TRUE(target.has("raw"));
  EXPECT_EQ(target.parameters.size(), 3u);
}

TEST(Url, BadEscapesInThePathAreRefused) {
  for (const auto* text : {"/%", "/%1", "/%1g", "/%-1"}) EXPECT_FALSE(parse_target(text)) << text;
}

TEST(Url, EveryByteSurvivesEncoding) {
  std::string all;
  for (int byte = 0; byte < 256; ++byte) all += static_cast<char>(byte);
  EXPECT_EQ(url_decode(url_encode(all)), all);
}

}  // namespace
}  // namespace witan::wire
