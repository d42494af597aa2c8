#include "core/node/calls.h"

#include <gtest/gtest.h>

#include <string>

#include "foundation/base/coding.h"

namespace witan::node {
namespace {

template <class Write>
std::string call_bytes(Write&& write) {
  std::string out;
  FieldWriter w(out);
  write(w);
  return out;
}

TEST(CallBytes, ForwardedCommandsAndTheirPosition) {
  EXPECT_EQ(encode_forward(raft::Term(7), {Blob("a"), Blob("")}).view(),
            call_bytes([](FieldWriter& w) { w.bytes(1, "a"), w.bytes_always(1, ""), w.uint(2, 7); }));
  EXPECT_FALSE(decode_forward(encode_forward(raft::Term(7), {}).view()).has_value());
  EXPECT_EQ(encode_accepted({.first = raft::Index(4), .last = raft::Index(5), .term = raft::Term(3)}).view(),
            call_bytes([](FieldWriter& w) { w.uint(1, 3), w.uint(2, 4), w.uint(3, 5); }));
  EXPECT_EQ(encode_index(raft::Index(300)).view(), call_bytes([](FieldWriter& w) { w.uint(1, 300); }));
}

TEST(CallBytes, Leases) {
  EXPECT_EQ(encode_renewals({{store::LeaseId(-1), store::LeaseKind::ZooKeeper}, {}}).view(),
            call_bytes([](FieldWriter& w) {
              w.message(1, [](FieldWriter& m) { m.sint(1, -1), m.uint(2, 1); });
              w.bytes_always(1, "");
            }));
  EXPECT_EQ(encode_ttls({0, 5}).view(), call_bytes([](FieldWriter& w) { w.uint_always(1, 0), w.uint(1, 5); }));
  EXPECT_EQ(encode_lease_time({.found = true, .granted_ms = 9, .remaining_ms = -2}).view(),
            call_bytes([](FieldWriter& w) { w.uint(1, 1), w.uint(2, 9), w.sint(3, -2); }));
}

TEST(CallBytes, ChangesOfMembers) {
  EXPECT_EQ(encode_change(AddMember{.peer_urls = {"a", ""}, .learner = true}).view(),
            call_bytes([](FieldWriter& w) { w.uint(1, 1), w.bytes(3, "a"), w.bytes_always(3, ""), w.uint(4, 1); }));
  const ReplaceMembers replace{.joining = {{.number = 4, .zookeeper = "z", .election_port = 9}},
                               .leaving = {0},
                               .whole = true,
                               .expected_version = 0};
  EXPECT_EQ(encode_change(replace).view(), call_bytes([](FieldWriter& w) {
              w.uint(1, 5);
              w.message(5, [](FieldWriter& m) { m.uint(1, 4), m.bytes(3, "z"), m.uint(5, 9); });
              w.uint_always(6, 0), w.uint(7, 1), w.uint_always(8, 0);
            }));
  EXPECT_FALSE(decode_change(call_bytes([](FieldWriter& w) { w.uint(1, 6); })).has_value());
  EXPECT_FALSE(decode_change("").has_value());
  EXPECT_EQ(encode_change_answer(std::unexpected(MemberFailure::NotFound)).view(),
            call_bytes([](FieldWriter& w) { w.uint_always(4, 0); }));
}

TEST(CallBytes, ListsOfMembers) {
  MembersAnswer answer{.cluster_id = 8, .token = "t", .version = 2, .from = MemberId(3), .confirmed = true};
  answer.members = {{.id = MemberId(3), .name = "n", .peer_urls = {"p"}, .client_urls = {"c"}, .number = 1}};
  const std::string bytes = call_bytes([](FieldWriter& w) {
    w.uint(1, 8), w.bytes(2, "t");
    w.message(3, [](FieldWriter& m) { m.uint(1, 3), m.bytes(2, "n"), m.bytes(3, "p"), m.bytes(4, "c"), m.uint(6, 1); });
    w.uint(4, 2), w.uint(5, 3), w.uint(6, 1);
  });
  EXPECT_EQ(encode_members(answer).view(), bytes);
  EXPECT_EQ(encode_members(decode_members(bytes).value()).view(), bytes);
}

TEST(CallBytes, Digests) {
  const std::string known =
      call_bytes([](FieldWriter& w) { w.uint(1, 1), w.fixed64(2, 0), w.fixed64(3, 6), w.uint(4, 1); });
  EXPECT_EQ(encode_digest({.version = 1, .digest = store::Digest{.high = 0, .low = 6}}).view(), known);
  EXPECT_EQ(decode_digest(known)->digest, (store::Digest{.high = 0, .low = 6}));
  const std::string unknown = call_bytes([](FieldWriter& w) { w.uint(1, 1); });
  EXPECT_EQ(encode_digest({.version = 1}).view(), unknown);
  EXPECT_FALSE(decode_digest(unknown)->digest.has_value());
}

TEST(CallBytes, RefusalsKeepTheirCode) {
  for (const Code code : {Code::Invalid, Code::NotLeader, Code::Io}) {
    const Blob refusal = encode_refusal(Error{code, "why"});
    EXPECT_EQ(decode_ttls(refusal.view()).error(), (Error{code, "why"}));
    EXPECT_EQ(decode_members(refusal.view()).error(), (Error{code, "why"}));
  }
}

}  // namespace
}  // namespace witan::node
