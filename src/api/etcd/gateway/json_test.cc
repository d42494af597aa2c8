#include <algorithm>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/etcd/gateway/json_input.h"
#include "api/etcd/gateway/json_mapping.h"
#include "api/etcd/gateway/json_output.h"
#include "api/etcd/gateway/routes.h"
#include "api/etcd/service.h"
#include "foundation/base/rng.h"

namespace witan::api::etcd::json_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

// Returns the objects, and at last the error if there is one.
std::vector<std::string> objects_of(std::string_view body, size_t piece) {
  JsonInput input(100);
  std::vector<std::string> found;
  for (size_t at = 0; at < body.size(); at += piece) {
    input.feed(body.substr(at, piece));
    auto next = input.next();
    for (; next && *next; next = input.next()) found.emplace_back(next->value_or(""));
    if (next) continue;
    found.push_back(next.error().message);
    break;
  }
  return found;
}

std::string sliced_json(const MessageType& type, std::string_view message, size_t slice) {
  Chain bytes;
  bytes.append(message);
  JsonOutput output(type, std::move(bytes), {.whole = 0, .slice = slice});
  std::string json;
  while (!output.done() && output.next(json)) {
  }
  return json;
}

std::string draw_list(Rng& rng, const auto& draw) {
  std::string list = "[";
  for (uint64_t left = rng.below(5); left > 0; --left) list.append(draw()).append(left > 1 ? "," : "");
  return list + ']';
}

std::string draw_txn_response(Rng& rng, int depth) {
  const auto kv = [&] {
    return R"({"key":"YQ==","version":3,"value":")" + std::string(4 * rng.below(40), 'A') + "\"}";
  };
  const auto response = [&]() -> std::string {
    if (depth > 0 && rng.chance(1, 3)) return R"({"response_txn":)" + draw_txn_response(rng, depth - 1) + '}';
    if (rng.chance(1, 4)) return R"({"response_put":{}})";
    return R"({"response_range":{"header":{"revision":7},"kvs":)" + draw_list(rng, kv) + R"(,"count":9}})";
  };
  return R"({"header":{"revision":7},"succeeded":true,"responses":)" + draw_list(rng, response) + '}';
}

TEST(GatewayRoutes, EveryMethodOfEtcdHasARouteAndEveryRouteAMethod) {
  for (const Method& method : methods()) {
    if (method.path.starts_with("/witan.") || method.path.starts_with("/grpc.")) continue;
    EXPECT_GE(std::ranges::count(gateway_routes(), method.path, &GatewayRoute::method), 1) << method.path;
  }
  for (const GatewayRoute& route : gateway_routes()) {
    ASSERT_NE(find_method(route.method), nullptr) << route.path;
    EXPECT_EQ(find_method(route.method)->streaming, types_of_rpc(route.method).many_responses) << route.path;
    EXPECT_EQ(find_gateway_route("/v3beta/" + std::string(route.path) + "?a=b"), &route);
  }
}

TEST(GatewayInput, ObjectsAreFoundInPiecesOfAnySize) {
  for (const size_t piece : {1, 2, 7, 100}) {
    EXPECT_THAT(objects_of("{}\r\n {\"a\":[{\"}\":\"\\\"]'\\\\\"}]}{", piece),
                ElementsAre("{}", R"({"a":[{"}":"\"]'\\"}]})"));
  }
}

TEST(GatewayInput, OtherValuesAndDeepOrLargeObjectsAreRejected) {
  EXPECT_THAT(objects_of("{} []", 3), ElementsAre("{}", HasSubstr("expected a JSON object")));
  EXPECT_THAT(objects_of("{'a':1}", 3), ElementsAre(HasSubstr("double quotes")));
  EXPECT_THAT(objects_of('{' + std::string(64, '['), 3), ElementsAre(HasSubstr("64 levels")));
  EXPECT_THAT(objects_of('{' + std::string(100, ' '), 3), ElementsAre(HasSubstr("100 bytes")));
}

TEST(GatewayMapping, UnknownFieldsAreIgnoredButUnknownEnumeratorsAreNot) {
  const MessageType& txn = *types_of_rpc("/etcdserverpb.KV/Txn").request;
  const std::string wanted = message_of_json(txn, R"({"compare":[{"result":3,"mod_revision":5}]})").value();
  EXPECT_EQ(
      message_of_json(txn, R"({"compare":[{"result":"NOT_EQUAL","modRevision":"5"}],"retry":null,"x":{"y":[1]}})"),
      wanted);
  EXPECT_FALSE(message_of_json(txn, R"({"compare":[{"result":"UNEQUAL"}]})"));
  EXPECT_FALSE(message_of_json(txn, R"({"compare":[{"key":"no base64!"}]})"));
}

TEST(GatewayOutput, SlicesGiveTheTextOfTheWholeMessage) {
  const MessageType& type = *types_of_rpc("/etcdserverpb.KV/Txn").response;
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    Rng rng(seed);
    const std::string message = message_of_json(type, draw_txn_response(rng, 2)).value();
    ASSERT_EQ(sliced_json(type, message, 32 + rng.below(300)), json_of_message(type, message).value()) << seed;
  }
}

}  // namespace
}  // namespace witan::api::etcd::json_test
