// Encoders for KV responses and mvccpb.KeyValue, written by hand for speed: small fields are copied together, large
// values share the store's memory (core S6). Codec.ResponsesAreDecodedByProtobuf compares them with protobuf.
#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "api/etcd/header.h"
#include "core/store/command.h"
#include "core/store/types.h"
#include "foundation/base/blob.h"
#include "foundation/base/chain.h"

namespace witan::api::etcd {

// Encoded size of a mvccpb.KeyValue.
size_t key_value_size(size_t key_size, const store::Version& version, bool with_value);
// Appends a mvccpb.KeyValue, without tag and length.
void put_key_value(Chain& out, std::string_view key, const store::Version& version, bool with_value);

// The parts of a transaction request that its response depends on. They are kept while the transaction is in progress.
// Most transactions have none.
struct OperationShape;
struct TxnShape {
  std::vector<OperationShape> success, failure;  // both empty if the response does not depend on the request
};
struct OperationShape {
  bool keys_only = false;
  std::string key;  // for a put with prev_kv
  TxnShape nested;
};

// The keys of ranges and deletes that were encoded before the response around them (long_answer.h), in the order of the
// response.
using EncodedKeys = std::deque<Chain>;

// Appends key versions as field `tag` of the enclosing message.
inline constexpr char kRangeKeys = 0x12;
inline constexpr char kDeletedKeys = 0x1a;
void put_keys(Chain& out, char tag, std::span<const store::KeyVersion> items, bool with_values);

// Estimates the memory that put_keys() allocates. Large values are shared, and so do not count.
size_t memory_of_keys(std::span<const store::KeyVersion> items, bool with_values);

// Appends a RangeResponse without its header, which the caller must append first. If `keys` is given, it replaces the
// keys of the result, also in the functions below.
void put_range_body(Chain& out, const store::RangeResult& result, bool keys_only, EncodedKeys* keys = nullptr);

Chain range_response(const Header& header, const store::RangeResult& result, bool keys_only,
                     EncodedKeys* keys = nullptr);
// `key` is the key of the request, because the result does not contain it.
Chain put_response(const Header& header, const store::PutResult& result, std::string_view key);
Chain delete_response(const Header& header, const store::DeleteResult& result, EncodedKeys* keys = nullptr);
Chain txn_response(const Header& header, const store::TxnResult& result, const TxnShape& shape,
                   EncodedKeys* keys = nullptr);

}  // namespace witan::api::etcd
