// Encodes results of commands as ZooKeeper replies. The functions are pure: the form of the request and the result of
// the store determine the reply.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "api/zookeeper/codes.h"
#include "api/zookeeper/path.h"
#include "api/zookeeper/reply_codec.h"
#include "api/zookeeper/request_codec.h"
#include "core/store/command.h"
#include "foundation/base/chain.h"

namespace witan::api::zookeeper {

// The parts of a request that determine the form of its reply.
struct ReplyForm {
  OpCode op = OpCode::Error;  // as received; may be unknown
  std::vector<OpCode> parts;  // of a multi or multiRead: result_op() of each operation
  bool counts_root = false;   // getAllChildrenNumber of the empty path: ZooKeeper also counts the root
};

// The opcode in the reply to an operation of a multi: Create, Create2, Delete, SetData or Check. Error: the operation
// is malformed, and so is the multi if this operation fails.
OpCode result_op(const WriteOp& op);

struct EncodedReply {
  Chain packet;      // empty: the reply is a header without a body
  int64_t zxid = 0;  // in the header of `packet`
  ErrorCode error = ErrorCode::Ok;
};

// Encodes a reply with this body.
EncodedReply encode_result(const ReplyHeader& header, const ReplyBody& body);

// `result` is the reply of the store to a ZnodeTxn. `header` is used only for replies with a body.
EncodedReply encode_write_result(const ReplyHeader& header, const ReplyForm& form, const store::Reply& result,
                                 const Root& root);
// Requires an item for each read. LongResult encodes results that are too long for one turn of the loop.
EncodedReply encode_read_result(const ReplyHeader& header, const ReplyForm& form, const store::ZnodeReadsResult& result,
                                const Root& root);

// Estimates the memory of the reply to reads. Large values are shared, and so do not count.
size_t memory_of_reply(const store::ZnodeReadsResult& result);

// Whether a read with this result sets its watch. exists() also watches a znode that does not exist.
bool sets_watch(OpCode op, store::Reason reason);

// Converts the metadata of a znode to ZooKeeper's Stat.
Stat stat_of(const store::ZnodeStat& stat);

// Encodes the body of a long list of names, or of a multiRead with many parts, in slices of about a millisecond, so
// that other clients of the loop are served in between (core P4c).
class LongResult {
 public:
  static bool is_long(const store::ZnodeReadsResult& result);

  // `root` outlives this object. Requires a form whose replies are lists of names, or a multiRead.
  LongResult(ReplyForm form, store::ZnodeReadsResult result, const Root& root)
      : form_(std::move(form)), result_(std::move(result)), root_(root) {}

  // Encodes one slice. Returns true when the body is complete.
  bool encode_slice();
  Chain take_body() { return std::move(body_); }
  // Memory of the whole result.
  size_t result_bytes() const { return result_.bytes; }

 private:
  bool encode_names_of(const store::ZnodeReadsResult::Item& item, size_t& left);
  void encode_part_of(const store::ZnodeReadsResult::Item& item);

  const ReplyForm form_;
  store::ZnodeReadsResult result_;
  const Root& root_;
  size_t part_ = 0;   // index of the result's item that is being encoded
  size_t block_ = 0;  // index of the next block of names of this item
  Chain names_;       // the encoded names of this item ...
  size_t count_ = 0;  // ... and their number; names outside the client's root are left out
  Chain body_;
};

}  // namespace witan::api::zookeeper
