#include "api/zookeeper/results.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "core/store/acl.h"

namespace witan::api::zookeeper {
namespace {

using ReadItem = store::ZnodeReadsResult::Item;

// Limits of one slice of a LongResult, which then takes about a millisecond.
constexpr size_t kNamesAtOnce = 8192;
constexpr size_t kPartsAtOnce = 2048;
constexpr size_t kNamesOfPart = kNamesAtOnce / kPartsAtOnce;  // names that take as long as one part

EncodedReply without_body(ErrorCode error) { return {.packet = {}, .zxid = 0, .error = error}; }

template <class Body>
EncodedReply with_body(const ReplyHeader& header, const Body& body) {
  EncodedReply out{.packet = {}, .zxid = header.zxid, .error = ErrorCode::Ok};
  encode_reply(out.packet, header, body);
  return out;
}

// An ACL as sent to a client. Clients without the admin permission receive "x" in place of each password hash.
class MaskedAcl {
 public:
  MaskedAcl(std::string_view acl, bool is_admin) {
    store::AclReader reader(acl);
    while (const auto entry = reader.next()) {
      std::string_view id = entry->id;
      if (!is_admin && entry->scheme == "digest") {
        id = masked_.emplace_back(std::string(id.substr(0, id.find(':'))) + ":x");
      }
      acl_.push_back({.perms = static_cast<int32_t>(entry->permissions), .scheme = entry->scheme, .id = id});
    }
  }
  std::span<const Acl> acl() const { return acl_; }

 private:
  std::deque<std::string> masked_;  // a deque, because acl_ points into the strings
  std::vector<Acl> acl_;
};

std::vector<MultiResult> multi_results(std::span<const OpCode> parts, const store::ZnodeTxnResult& result,
                                       const Root& root) {
  std::vector<MultiResult> out;
  out.reserve(parts.size());
  for (size_t i = 0; i < parts.size(); ++i) {
    const store::ZnodeTxnResult::Item& item = result.items.at(i);
    const std::string_view path = root.to_client(item.path).value_or(item.path);
    switch (parts[i]) {
      case OpCode::Create: out.emplace_back(PathReply{.path = path}); break;
      case OpCode::Create2: out.emplace_back(CreateReply{.path = path, .stat = stat_of(item.stat)}); break;
      case OpCode::SetData: out.emplace_back(StatReply{.stat = stat_of(item.stat)}); break;
      case OpCode::Delete: out.emplace_back(DeleteResult{}); break;
      default: out.emplace_back(CheckResult{}); break;
    }
  }
  return out;
}

std::vector<MultiResult> failed_multi(size_t parts, const store::Failure& failure) {
  std::vector<MultiResult> out;
  out.reserve(parts);
  for (size_t i = 0; i < parts; ++i) {
    out.emplace_back(ErrorResult{.error = i < failure.operation    ? ErrorCode::Ok
                                          : i == failure.operation ? error_of(failure.reason)
                                                                   : ErrorCode::RuntimeInconsistency});
  }
  return out;
}

EncodedReply encode_failed_write(const ReplyHeader& header, const ReplyForm& form, const store::Failure& failure) {
  if (form.op != OpCode::Multi) return without_body(error_of(failure.reason));
  if (form.parts.at(failure.operation) == OpCode::Error) return without_body(ErrorCode::MarshallingError);
  const std::vector<MultiResult> results = failed_multi(form.parts.size(), failure);
  return with_body(header, MultiReply{.results = results});
}

// Appends the names of a block, and returns their number. Leaves out ephemeral znodes outside the client's root.
size_t encode_block(Chain& out, store::NameList::BlockView block, OpCode op, const Root& root) {
  if (op != OpCode::GetEphemerals) {
    // The block is copied, so that the reply always counts as the memory of its connection.
    // A chain of its own has the exact size, so that the bytes are copied only once.
    out.append(Chain(block.bytes));
    return block.count;
  }
  std::vector<std::string_view> stored;
  block.append_to(stored);
  std::vector<std::string_view> paths;
  for (const std::string_view name : stored) {
    if (const auto path = root.to_client(name)) paths.push_back(*path);
  }
  encode_names(out, paths);
  return paths.size();
}

EncodedReply encode_names_result(const ReplyHeader& header, OpCode op, const ReadItem& item, const Root& root) {
  Chain names;
  size_t count = 0;
  for (size_t i = 0; i < item.names.block_count(); ++i) count += encode_block(names, item.names.block(i), op, root);
  Chain body;
  encode_children(body, count, std::move(names),
                  op == OpCode::GetChildren2 ? std::optional(stat_of(item.stat)) : std::nullopt);
  EncodedReply out{.packet = {}, .zxid = header.zxid, .error = ErrorCode::Ok};
  encode_reply(out.packet, header, std::move(body));
  return out;
}

EncodedReply encode_multi_read(const ReplyHeader& header, std::span<const OpCode> parts,
                               const store::ZnodeReadsResult& result) {
  std::vector<MultiResult> results;
  std::deque<std::vector<std::string_view>> names;
  for (size_t i = 0; i < parts.size(); ++i) {
    const ReadItem& item = result.items.at(i);
    if (item.reason != store::Reason::None) {
      results.emplace_back(ErrorResult{.error = error_of(item.reason)});
    } else if (parts[i] == OpCode::GetData) {
      results.emplace_back(DataReply{.data = item.value, .stat = stat_of(item.stat)});
    } else {
      const auto& children = names.emplace_back(item.names.views());
      results.emplace_back(ChildrenReply{.children = children, .stat = {}});
    }
  }
  return with_body(header, MultiReply{.results = results});
}

}  // namespace

EncodedReply encode_result(const ReplyHeader& header, const ReplyBody& body) { return with_body(header, body); }

OpCode result_op(const WriteOp& op) {
  if (const auto* create = std::get_if<CreateRequest>(&op)) {
    if (create->op == OpCode::Error) return OpCode::Error;
    return create->answers_stat() ? OpCode::Create2 : OpCode::Create;
  }
  if (std::holds_alternative<DeleteRequest>(op)) return OpCode::Delete;
  return std::holds_alternative<SetDataRequest>(op) ? OpCode::SetData : OpCode::Check;
}

// cversion counts created and deleted children. `children_ever` counts only created ones, so the number of deleted
// children is children_ever - children.
Stat stat_of(const store::ZnodeStat& stat) {
  return {.czxid = stat.created.value,
          .mzxid = stat.modified.value,
          .ctime = stat.created_at.ms,
          .mtime = stat.modified_at.ms,
          .version = static_cast<int32_t>(stat.version),
          .cversion = static_cast<int32_t>(2 * stat.children_ever - stat.children),
          .aversion = static_cast<int32_t>(stat.acl_version),
          .ephemeral_owner = stat.owner.value,
          .data_length = static_cast<int32_t>(stat.data_bytes),
          .num_children = static_cast<int32_t>(stat.children),
          .pzxid = stat.children_changed.value};
}

EncodedReply encode_write_result(const ReplyHeader& header, const ReplyForm& form, const store::Reply& result,
                                 const Root& root) {
  if (result.failure) return encode_failed_write(header, form, result.failure);
  const auto& written = std::get<store::ZnodeTxnResult>(result.result);
  if (form.op == OpCode::Multi) {
    const std::vector<MultiResult> results = multi_results(form.parts, written, root);
    return with_body(header, MultiReply{.results = results});
  }
  const store::ZnodeTxnResult::Item& item = written.items.at(0);
  switch (form.op) {
    case OpCode::Create: return with_body(header, PathReply{.path = root.to_client(item.path)});
    case OpCode::Create2:
    case OpCode::CreateContainer:
    case OpCode::CreateTtl: {
      const std::string_view path = root.to_client(item.path).value_or(item.path);
      return with_body(header, CreateReply{.path = path, .stat = stat_of(item.stat)});
    }
    case OpCode::SetData:
    case OpCode::SetAcl: return with_body(header, StatReply{.stat = stat_of(item.stat)});
    default: return without_body(ErrorCode::Ok);
  }
}

EncodedReply encode_read_result(const ReplyHeader& header, const ReplyForm& form, const store::ZnodeReadsResult& result,
                                const Root& root) {
  if (form.op == OpCode::MultiRead) return encode_multi_read(header, form.parts, result);
  const ReadItem& item = result.items.at(0);
  if (item.reason != store::Reason::None) return without_body(error_of(item.reason));
  switch (form.op) {
    case OpCode::Exists: return with_body(header, StatReply{.stat = stat_of(item.stat)});
    case OpCode::GetData: return with_body(header, DataReply{.data = item.value, .stat = stat_of(item.stat)});
    case OpCode::GetAcl: {
      const MaskedAcl acl(item.acl, item.is_admin);
      return with_body(header, AclReply{.acl = acl.acl(), .stat = stat_of(item.stat)});
    }
    case OpCode::GetAllChildrenNumber:
      return with_body(header, CountReply{.count = static_cast<int32_t>(item.count) + (form.counts_root ? 1 : 0)});
    default: return encode_names_result(header, form.op, item, root);
  }
}

size_t memory_of_reply(const store::ZnodeReadsResult& result) {
  size_t bytes = result.bytes;
  for (const ReadItem& item : result.items) {
    bytes += sizeof(item) + item.acl.size();
    if (item.value.size() >= Chain::kShareFrom) bytes -= item.value.size();
  }
  return bytes;
}

bool sets_watch(OpCode op, store::Reason reason) {
  return reason == store::Reason::None || (op == OpCode::Exists && reason == store::Reason::ZnodeNotFound);
}

// ---- LongResult ---------------------------------------------------------------------------------

bool LongResult::is_long(const store::ZnodeReadsResult& result) {
  size_t work = 0;
  for (const ReadItem& item : result.items) work += kNamesOfPart + item.names.size();
  return work > kNamesAtOnce;
}

bool LongResult::encode_slice() {
  size_t left = kNamesAtOnce;
  for (; part_ < result_.items.size(); ++part_, block_ = 0, count_ = 0) {
    const ReadItem& item = result_.items[part_];
    if (!encode_names_of(item, left)) return false;
    if (form_.op != OpCode::MultiRead) {
      const bool with_stat = form_.op == OpCode::GetChildren2;
      encode_children(body_, count_, std::exchange(names_, {}),
                      with_stat ? std::optional(stat_of(item.stat)) : std::nullopt);
      return true;
    }
    if (left < kNamesOfPart) return false;
    left -= kNamesOfPart;
    encode_part_of(item);
  }
  encode_multi_end(body_);
  return true;
}

// Encodes about `left` names, and subtracts their number. Returns whether all names of the item are encoded.
bool LongResult::encode_names_of(const ReadItem& item, size_t& left) {
  for (; block_ < item.names.block_count(); ++block_) {
    if (left == 0) return false;
    const store::NameList::BlockView block = item.names.block(block_);
    count_ += encode_block(names_, block, form_.op, root_);
    left -= std::min(left, block.count);
  }
  return true;
}

void LongResult::encode_part_of(const ReadItem& item) {
  if (item.reason != store::Reason::None) {
    encode_part(body_, ErrorResult{.error = error_of(item.reason)});
  } else if (form_.parts[part_] == OpCode::GetData) {
    encode_part(body_, DataReply{.data = item.value, .stat = stat_of(item.stat)});
  } else {
    encode_children_part(body_, count_, std::exchange(names_, {}));
  }
}

}  // namespace witan::api::zookeeper
