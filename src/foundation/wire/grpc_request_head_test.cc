#include "foundation/wire/grpc_request_head.h"

#include <gtest/gtest.h>

namespace witan::wire {
namespace {

constexpr size_t kNoLimit = 1 << 20;

TEST(GrpcRequestHead, SeparatesMetadataFromOtherHeaders) {
  GrpcRequestHead head;
  for (const auto& [name, value] : Metadata{{":method", "POST"},
                                            {":path", "/s/M"},
                                            {":scheme", "http"},
                                            {"te", "trailers"},
                                            {"token", "t"},
                                            {"content-type", "application/grpc+proto"},
                                            {"grpc-timeout", "5S"},
                                            {"empty", ""}}) {
    EXPECT_TRUE(head.add(name, value, kNoLimit));
  }
  EXPECT_TRUE(head.is_grpc());
  EXPECT_EQ(head.path(), "/s/M");
  EXPECT_EQ(head.timeout(), "5S");
  EXPECT_EQ(head.metadata(), (Metadata{{"token", "t"}, {"empty", ""}}));
  head.clear();
  EXPECT_FALSE(head.is_grpc());
  EXPECT_FALSE(head.timeout().has_value());
  EXPECT_TRUE(head.metadata().empty());
}

TEST(GrpcRequestHead, RecognisesGrpcByMethodAndContentType) {
  const auto is_grpc = [](std::string_view method, std::string_view type) {
    GrpcRequestHead head;
    head.add(":method", method, kNoLimit);
    head.add("content-type", type, kNoLimit);
    return head.is_grpc();
  };
  EXPECT_TRUE(is_grpc("POST", "application/grpc"));
  EXPECT_TRUE(is_grpc("POST", "application/grpc;charset=utf-8"));
  EXPECT_FALSE(is_grpc("POST", "application/grpc-web"));
  EXPECT_FALSE(is_grpc("POST", ""));
  EXPECT_FALSE(is_grpc("GET", "application/grpc"));
}

TEST(GrpcRequestHead, RefusesHeadersAboveTheLimit) {
  GrpcRequestHead head;
  EXPECT_TRUE(head.add("a", "b", 34));
  EXPECT_FALSE(head.add("c", "d", 67));
  EXPECT_EQ(head.metadata().size(), 1u);
  head.clear();
  EXPECT_TRUE(head.add("a", "b", 34)) << "each request has the whole limit";
}

}  // namespace
}  // namespace witan::wire
