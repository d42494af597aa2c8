#include "client/connection/messages.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

#include "foundation/proto/etcd/rpc.pb.h"

namespace witan::client {
namespace {

// Checks that protobuf and this module write the same bytes, and that each reads what the other wrote.
template <class Ours, class Generated>
void expect_same_bytes(const Ours& ours, const Generated& generated) {
  const std::string bytes = generated.SerializeAsString();
  EXPECT_EQ(encode(ours), bytes) << generated.DebugString();
  Ours decoded;
  ASSERT_TRUE(decode(bytes, decoded)) << generated.DebugString();
  EXPECT_EQ(encode(decoded), bytes) << generated.DebugString();
}

void fill(etcdserverpb::ResponseHeader& header) {
  header.set_cluster_id(1);
  header.set_member_id(~uint64_t{0});
  header.set_revision(7);
  header.set_raft_term(3);
}
ResponseHeader header() { return {.cluster_id = 1, .member_id = ~uint64_t{0}, .revision = 7, .raft_term = 3}; }

void fill(mvccpb::KeyValue& kv) {
  kv.set_key("k");
  kv.set_create_revision(2);
  kv.set_mod_revision(5);
  kv.set_version(3);
  kv.set_value(std::string_view("v\0", 2).data(), 2);
  kv.set_lease(-9);
}
KeyValue key_value() {
  return {.key = "k", .create_revision = 2, .mod_revision = 5, .version = 3, .value = {"v\0", 2}, .lease = -9};
}

TEST(Messages, KeyRequestsAreThoseOfProtobuf) {
  etcdserverpb::RangeRequest range;
  range.set_key("a");
  range.set_range_end("b");
  range.set_limit(2);
  range.set_revision(3);
  range.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
  range.set_sort_target(etcdserverpb::RangeRequest::CREATE);
  range.set_serializable(true);
  range.set_keys_only(true);
  range.set_count_only(true);
  range.set_min_mod_revision(4);
  range.set_max_mod_revision(5);
  range.set_min_create_revision(6);
  range.set_max_create_revision(7);
  expect_same_bytes(RangeRequest{.key = "a",
                                 .range_end = "b",
                                 .limit = 2,
                                 .revision = 3,
                                 .sort_order = SortOrder::Descend,
                                 .sort_target = SortTarget::Create,
                                 .serializable = true,
                                 .keys_only = true,
                                 .count_only = true,
                                 .min_mod_revision = 4,
                                 .max_mod_revision = 5,
                                 .min_create_revision = 6,
                                 .max_create_revision = 7},
                    range);
  expect_same_bytes(RangeRequest(), etcdserverpb::RangeRequest());

  etcdserverpb::PutRequest put;
  put.set_key("a");
  put.set_value("1");
  put.set_lease(int64_t{1} << 62);
  put.set_prev_kv(true);
  put.set_ignore_value(true);
  put.set_ignore_lease(true);
  expect_same_bytes(PutRequest{.key = "a",
                               .value = "1",
                               .lease = int64_t{1} << 62,
                               .prev_kv = true,
                               .ignore_value = true,
                               .ignore_lease = true},
                    put);

  etcdserverpb::DeleteRangeRequest erase;
  erase.set_key("a");
  erase.set_range_end("b");
  erase.set_prev_kv(true);
  expect_same_bytes(DeleteRangeRequest{.key = "a", .range_end = "b", .prev_kv = true}, erase);
}

TEST(Messages, TransactionsAreThoseOfProtobuf) {
  etcdserverpb::TxnRequest txn;
  auto add = [&](etcdserverpb::Compare::CompareTarget target, etcdserverpb::Compare::CompareResult result) {
    etcdserverpb::Compare& compare = *txn.add_compare();
    compare.set_target(target);
    compare.set_result(result);
    compare.set_key("k");
    return &compare;
  };
  add(etcdserverpb::Compare::VERSION, etcdserverpb::Compare::EQUAL)->set_version(1);
  add(etcdserverpb::Compare::CREATE, etcdserverpb::Compare::EQUAL)->set_create_revision(0);
  add(etcdserverpb::Compare::MOD, etcdserverpb::Compare::GREATER)->set_mod_revision(3);
  add(etcdserverpb::Compare::VALUE, etcdserverpb::Compare::NOT_EQUAL)->set_value("");
  etcdserverpb::Compare* last = add(etcdserverpb::Compare::LEASE, etcdserverpb::Compare::LESS);
  last->set_lease(-5);
  last->set_range_end("l");
  txn.add_success()->mutable_request_put()->set_key("k");
  txn.add_success()->mutable_request_delete_range()->set_key("x");
  txn.add_failure()->mutable_request_range()->set_key("k");

  TxnRequest ours;
  ours.compare = {Compare::version("k", CompareResult::Equal, 1),
                  Compare::create_revision("k", CompareResult::Equal, 0),
                  Compare::mod_revision("k", CompareResult::Greater, 3),
                  Compare::value("k", CompareResult::NotEqual, ""), Compare::lease("k", CompareResult::Less, -5)};
  ours.compare.back().range_end = "l";
  ours.success = {{PutRequest{.key = "k"}}, {DeleteRangeRequest{.key = "x"}}};
  ours.failure = {{RangeRequest{.key = "k"}}};
  expect_same_bytes(ours, txn);
}

TEST(Messages, KeyResponsesAreThoseOfProtobuf) {
  etcdserverpb::TxnResponse txn;
  fill(*txn.mutable_header());
  txn.set_succeeded(true);
  etcdserverpb::RangeResponse& range = *txn.add_responses()->mutable_response_range();
  fill(*range.mutable_header());
  fill(*range.add_kvs());
  range.add_kvs();
  range.set_more(true);
  range.set_count(9);
  etcdserverpb::PutResponse& put = *txn.add_responses()->mutable_response_put();
  fill(*put.mutable_header());
  fill(*put.mutable_prev_kv());
  etcdserverpb::DeleteRangeResponse& erase = *txn.add_responses()->mutable_response_delete_range();
  fill(*erase.mutable_header());
  erase.set_deleted(1);
  fill(*erase.add_prev_kvs());

  TxnResponse ours{.header = header(), .succeeded = true, .responses = {}};
  ours.responses = {
      {RangeResponse{.header = header(), .kvs = {key_value(), {}}, .more = true, .count = 9}},
      {PutResponse{.header = header(), .prev_kv = key_value()}},
      {DeleteRangeResponse{.header = header(), .deleted = 1, .prev_kvs = {key_value()}}},
  };
  expect_same_bytes(ours, txn);
  EXPECT_EQ(ours.range(0)->count, 9);
  EXPECT_EQ(ours.range(1), nullptr);
  EXPECT_EQ(ours.range(3), nullptr);
}

TEST(Messages, MessagesOfLeasesAreThoseOfProtobuf) {
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_ttl(10);
  grant.set_id(77);
  expect_same_bytes(LeaseGrantRequest{.ttl = 10, .id = 77}, grant);
  etcdserverpb::LeaseGrantResponse granted;
  fill(*granted.mutable_header());
  granted.set_id(77);
  granted.set_ttl(10);
  granted.set_error("e");
  expect_same_bytes(LeaseGrantResponse{.header = header(), .id = 77, .ttl = 10, .error = "e"}, granted);
  etcdserverpb::LeaseKeepAliveRequest keep;
  keep.set_id(77);
  expect_same_bytes(LeaseKeepAliveRequest{.id = 77}, keep);
  etcdserverpb::LeaseKeepAliveResponse kept;
  fill(*kept.mutable_header());
  kept.set_id(77);
  kept.set_ttl(10);
  expect_same_bytes(LeaseKeepAliveResponse{.header = header(), .id = 77, .ttl = 10}, kept);
  etcdserverpb::LeaseRevokeRequest revoke;
  revoke.set_id(77);
  expect_same_bytes(LeaseRevokeRequest{.id = 77}, revoke);
  etcdserverpb::LeaseRevokeResponse revoked;
  fill(*revoked.mutable_header());
  expect_same_bytes(LeaseRevokeResponse{.header = header()}, revoked);
}

TEST(Messages, MessagesOfWatchesAreThoseOfProtobuf) {
  etcdserverpb::WatchRequest request;
  etcdserverpb::WatchCreateRequest& create = *request.mutable_create_request();
  create.set_key("a");
  create.set_range_end("b");
  create.set_start_revision(5);
  create.set_progress_notify(true);
  create.set_prev_kv(true);
  create.set_watch_id(1);
  create.set_fragment(true);
  expect_same_bytes(WatchRequest{WatchCreateRequest{.key = "a",
                                                    .range_end = "b",
                                                    .start_revision = 5,
                                                    .progress_notify = true,
                                                    .prev_kv = true,
                                                    .watch_id = 1,
                                                    .fragment = true}},
                    request);
  request.mutable_cancel_request()->set_watch_id(1);
  expect_same_bytes(WatchRequest{WatchCancelRequest{.watch_id = 1}}, request);
  request.mutable_progress_request();
  expect_same_bytes(WatchRequest{WatchProgressRequest{}}, request);

  etcdserverpb::WatchResponse response;
  fill(*response.mutable_header());
  response.set_watch_id(1);
  response.set_created(true);
  response.set_canceled(true);
  response.set_compact_revision(4);
  response.set_cancel_reason("r");
  response.set_fragment(true);
  fill(*response.add_events()->mutable_kv());
  mvccpb::Event& event = *response.add_events();
  event.set_type(mvccpb::Event::DELETE);
  fill(*event.mutable_kv());
  fill(*event.mutable_prev_kv());
  WatchResponse ours{.header = header(),
                     .watch_id = 1,
                     .created = true,
                     .canceled = true,
                     .compact_revision = 4,
                     .cancel_reason = "r",
                     .fragment = true,
                     .events = {}};
  ours.events = {{.kv = key_value()}, {.type = EventType::Delete, .kv = key_value(), .prev_kv = key_value()}};
  expect_same_bytes(ours, response);
}

TEST(Messages, MessagesOfAuthenticationAreThoseOfProtobuf) {
  etcdserverpb::AuthenticateRequest request;
  request.set_name("root");
  request.set_password("secret");
  expect_same_bytes(AuthenticateRequest{.name = "root", .password = "secret"}, request);
  etcdserverpb::AuthenticateResponse response;
  fill(*response.mutable_header());
  response.set_token("t.1");
  expect_same_bytes(AuthenticateResponse{.header = header(), .token = "t.1"}, response);
}

TEST(Messages, DamagedBytesAreRejected) {
  RangeResponse response;
  EXPECT_FALSE(decode("\x0a\x05", response));
  EXPECT_TRUE(decode("", response));
}

TEST(Messages, PrefixEndIsTheSmallestKeyAboveThePrefix) {
  EXPECT_EQ(prefix_end("a/"), "a0");
  EXPECT_EQ(prefix_end("a\xff\xff"), "b");
  EXPECT_EQ(prefix_end("\xff"), std::string(1, '\0'));
  EXPECT_EQ(prefix_end(""), std::string(1, '\0'));
}

}  // namespace
}  // namespace witan::client
