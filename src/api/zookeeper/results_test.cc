#include "api/zookeeper/results.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "api/zookeeper/testing/client_codec.h"

namespace witan::api::zookeeper {
namespace {

constexpr ReplyHeader kHeader{.xid = 5, .zxid = 0x20};
const Root kWholeTree("/");

// The body of an encoded reply, which must have kHeader.
std::string body_of(const EncodedReply& reply) {
  EXPECT_EQ(reply.error, ErrorCode::Ok);
  EXPECT_EQ(reply.zxid, kHeader.zxid);
  const std::string bytes = reply.packet.flatten();
  JuteReader r(bytes);
  r.i32();
  EXPECT_EQ(testing::read_header(r).xid, kHeader.xid);
  return std::string(r.rest());
}

store::Reply written(store::ZnodeTxnResult result) {
  store::Reply reply;
  reply.result = std::move(result);
  return reply;
}

store::ZnodeReadsResult names_result(size_t count) {
  store::ZnodeReadsResult result;
  store::ZnodeReadsResult::Item& item = result.items.emplace_back();
  for (size_t i = 0; i < count; ++i) item.names.push_back("/app/" + std::to_string(i));
  item.names.push_back("/other");
  item.stat.children = static_cast<int64_t>(count);
  return result;
}

// Encodes a LongResult completely, and checks that this takes several slices.
std::string sliced(const ReplyForm& form, store::ZnodeReadsResult result, const Root& root) {
  EXPECT_TRUE(LongResult::is_long(result));
  LongResult slices(form, std::move(result), root);
  int count = 1;
  while (!slices.encode_slice()) ++count;
  EXPECT_GT(count, 2);
  return slices.take_body().flatten();
}

TEST(ResultsTest, DeleteIsAnsweredWithAHeaderOnly) {
  store::ZnodeTxnResult deleted;
  deleted.items.emplace_back();
  const EncodedReply reply = encode_write_result(kHeader, {.op = OpCode::Delete}, written(deleted), kWholeTree);
  EXPECT_TRUE(reply.packet.empty());
  EXPECT_EQ(reply.error, ErrorCode::Ok);
}

TEST(ResultsTest, CreatedPathIsTheClientsPath) {
  const store::Reply result = written({.items = {{.path = "/app/a", .stat = {}}}});
  EXPECT_EQ(body_of(encode_write_result(kHeader, {.op = OpCode::Create}, result, Root("/app"))),
            testing::from_hex("000000022f61"));
  EXPECT_EQ(body_of(encode_write_result(kHeader, {.op = OpCode::Create2}, result, Root("/app"))).size(),
            6 + kStatBytes);
}

TEST(ResultsTest, FailedMultiIsMalformedIfItsFailedOperationIs) {
  store::Reply failed;
  failed.failure = {.reason = store::Reason::BadArguments, .operation = 1};
  ReplyForm form{.op = OpCode::Multi, .parts = {OpCode::Create, OpCode::Delete}};
  EXPECT_EQ(testing::to_hex(body_of(encode_write_result(kHeader, form, failed, kWholeTree))),
            "ffffffff000000000000000000ffffffff00fffffff8fffffff8ffffffff01ffffffff");
  form.parts[1] = OpCode::Error;
  const EncodedReply reply = encode_write_result(kHeader, form, failed, kWholeTree);
  EXPECT_TRUE(reply.packet.empty());
  EXPECT_EQ(reply.error, ErrorCode::MarshallingError);
}

TEST(ResultsTest, OnlyExistsWatchesAMissingNode) {
  EXPECT_TRUE(sets_watch(OpCode::Exists, store::Reason::ZnodeNotFound));
  EXPECT_FALSE(sets_watch(OpCode::GetData, store::Reason::ZnodeNotFound));
  EXPECT_FALSE(sets_watch(OpCode::Exists, store::Reason::PermissionDenied));
  EXPECT_TRUE(sets_watch(OpCode::GetData, store::Reason::None));
}

TEST(ResultsTest, SlicesEncodeTheSameReplyAsOnePiece) {
  const Root root("/app");
  for (const OpCode op : {OpCode::GetChildren, OpCode::GetChildren2, OpCode::GetEphemerals}) {
    const ReplyForm form{.op = op};
    EXPECT_EQ(sliced(form, names_result(20'000), root),
              body_of(encode_read_result(kHeader, form, names_result(20'000), root)));
  }
  ReplyForm form{.op = OpCode::MultiRead};
  store::ZnodeReadsResult result;
  for (int i = 0; i < 5000; ++i) {
    store::ZnodeReadsResult::Item& item = result.items.emplace_back();
    form.parts.push_back(i % 3 == 0 ? OpCode::GetData : OpCode::GetChildren);
    if (i % 7 == 0) {
      item.reason = store::Reason::ZnodeNotFound;
    } else if (i % 3 == 0) {
      item.value = Blob("x");
    } else {
      for (const char* name : {"a", "b", "c"}) item.names.push_back(name);
    }
  }
  EXPECT_EQ(sliced(form, result, root), body_of(encode_read_result(kHeader, form, result, root)));
}

}  // namespace
}  // namespace witan::api::zookeeper
