// check() validates etcd's KV requests, lower() converts them to operations of the store. The checks and their order
// are etcd's (server/etcdserver/api/v3rpc/key.go). Checks that depend on the state run at apply (core C3).
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

#include "api/etcd/encode.h"
#include "api/etcd/errors.h"
#include "api/etcd/request.h"
#include "core/store/command.h"

namespace witan::api::etcd {

// Keys of a (key, range_end) pair. An empty range_end selects only `key`, "\0" selects all keys from `key` on.
store::KeyRangeView range_of(std::string_view key, std::string_view range_end);

std::optional<Error> check(const RangeRequest& request);
std::optional<Error> check(const PutRequest& request);
std::optional<Error> check(const DeleteRequest& request);
// For RangeStream, which supports neither sort orders nor revision filters.
std::optional<Error> check_stream(const RangeRequest& request);
// Checks the number of operations and each single operation, then that no key is changed twice.
std::optional<Error> check(const TxnRequest& request, size_t max_operations);

// Each requires that check() returned no error. The results point into the same memory as the requests.
store::Range lower(const RangeRequest& request);
store::Put lower(const PutRequest& request);
store::DeleteRange lower(const DeleteRequest& request);
store::Txn lower(const TxnRequest& request);

// The parts of the request that its response depends on; empty for most transactions.
TxnShape shape_of(const TxnRequest& request);
// Whether all operations are ranges, so that the transaction is served without the log. A nested transaction counts as
// a write, as in etcd.
bool is_read_only(const TxnRequest& request);
// Whether all operations are serializable ranges, which read the member's own state.
bool is_serializable(const TxnRequest& request);

}  // namespace witan::api::etcd
