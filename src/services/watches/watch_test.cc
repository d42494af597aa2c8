#include "services/watches/watch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "services/watches/watch_query.h"

namespace witan::watches {
namespace {

std::string request_of_watch(std::string_view json) {
  const Result<Watch> watch = parse_watch_query(json);
  if (!watch) return watch.error().message;
  std::string text = watch->path;
  for (const auto& [name, value] : watch->parameters) text.append(" ").append(name).append("=").append(value);
  return text;
}

// The input of the handler, or "-" without a call.
std::string input_after(WatchQuery& query, std::string body) {
  const std::optional<WatchUpdate> update = *query.take({.status = 200, .index = 7, .body = std::move(body)});
  return update ? update->json : "-";
}

TEST(Watch, EachTypeHasItsQuery) {
  EXPECT_EQ(request_of_watch(R"({"type":"key","key":"/a/b","stale":true})"), "kv/a/b stale=");
  EXPECT_EQ(request_of_watch(R"({"type":"keyprefix","prefix":"/","token":"t"})"), "kv/ recurse=");
  EXPECT_EQ(request_of_watch(R"({"type":"services","datacenter":"x"})"), "catalog/services dc=x");
  EXPECT_EQ(request_of_watch(R"({"type":"nodes","filter":"Node == a"})"), "catalog/nodes filter=Node == a");
  EXPECT_EQ(request_of_watch(R"({"type":"service","service":"w","tag":"a"})"), "health/service/w tag=a");
  EXPECT_EQ(request_of_watch(R"({"type":"service","service":"w","tag":["a","b"],"passingonly":true})"),
            "health/service/w tag=a tag=b passing=1");
  EXPECT_EQ(request_of_watch(R"({"type":"checks"})"), "health/state/any");
  EXPECT_EQ(request_of_watch(R"({"type":"checks","service":"w"})"), "health/checks/w");
  EXPECT_EQ(request_of_watch(R"({"type":"event","name":"deploy"})"), "event/list name=deploy");
}

TEST(Watch, MistakesAreNamed) {
  const std::pair<const char*, const char*> mistakes[] = {
      {R"({"args":["a"]})", "type must be specified"},
      {R"({"type":"connect_leaf","args":["a"]})", "Unsupported watch type"},
      {R"({"type":"key","args":["a"]})", "single key"},
      {R"({"type":"nodes","prefix":"a","args":["a"]})", "prefix"},
      {R"({"type":"nodes","args":"a"})", "args"},
      {R"({"type":"checks","state":"up","args":["a"]})", "Unsupported state"},
      {R"({"type":"nodes"})", "Must define a watch handler"},
      {R"({"type":"nodes","args":["a"],"handler":"b"})", "Only one"},
      {R"({"type":"nodes","handler_type":"http"})", "requires 'path'"},
      {R"({"type":"nodes","handler_type":"mail"})", "not recognized"}};
  for (const auto& [json, message] : mistakes) {
    const Result<Watch> watch = parse_watch(json);
    ASSERT_FALSE(watch) << json;
    EXPECT_THAT(watch.error().message, ::testing::HasSubstr(message));
  }
}

TEST(Watch, HttpHandlerHasDefaults) {
  const Result<Watch> watch = parse_watch(
      R"({"type":"nodes","handler_type":"http","http_handler_config":[{"path":"http://h/x","header":{"a":["b"]}}]})");
  ASSERT_TRUE(watch) << watch.error().message;
  EXPECT_EQ(watch->http, (Watch::HttpHandler{"http://h/x", "POST", {{"a", "b"}}, seconds(10), false}));
}

TEST(WatchQuery, EqualDataCallsNoHandler) {
  const Watch watch = *parse_watch_query(R"({"type":"key","key":"a"})");
  WatchQuery query(watch);
  EXPECT_EQ(input_after(query, "[]"), "null");
  EXPECT_EQ(input_after(query, "[]"), "-");
  EXPECT_EQ(input_after(query, R"([{"Key":"a","Value":"eA==","ModifyIndex":7}])"),
            R"({"Key":"a","CreateIndex":0,"ModifyIndex":7,"LockIndex":0,"Flags":0,"Value":"eA==","Session":""})");
}

TEST(WatchQuery, EachEventIsDeliveredOnce) {
  const Watch watch = *parse_watch_query(R"({"type":"event"})");
  WatchQuery query(watch);
  EXPECT_EQ(input_after(query, "[]"), "[]");
  EXPECT_EQ(input_after(query, R"([{"ID":"a"}])"), R"([{"ID":"a"}])");
  EXPECT_EQ(input_after(query, R"([{"ID":"a"}])"), "-");
  EXPECT_EQ(input_after(query, R"([{"ID":"a"},{"ID":"b"}])"), R"([{"ID":"b"}])");
  EXPECT_EQ(input_after(query, R"([{"ID":"c"},{"ID":"d"}])"), R"([{"ID":"c"},{"ID":"d"}])");
}

}  // namespace
}  // namespace witan::watches
