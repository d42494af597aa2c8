#include "api/zookeeper/lower.h"

#include <optional>
#include <utility>
#include <variant>

#include "api/zookeeper/codes.h"
#include "api/zookeeper/path.h"
#include "core/serving/member_keys.h"
#include "core/store/acl.h"

namespace witan::api::zookeeper {
namespace {

store::ZnodeOperation refuse(store::Reason reason) { return {.what = store::RefuseZnode{.reason = reason}}; }

}  // namespace

std::string_view Lowering::path(std::string_view client_path) {
  return root_.to_store(client_path, texts_.emplace_back());
}

// The checks have ZooKeeper's order (PrepRequestProcessor). Later checks are made when the operation is applied.
store::ZnodeOperation Lowering::lower(const CreateRequest& request) {
  const std::optional<CreateKind> kind = create_kind(request.op, request.flags, request.ttl_ms);
  if (!kind || !parent_path(request.path)) return refuse(store::Reason::BadArguments);
  std::optional<std::string> acl = identities_.lower_acl(request.acl, auth_room_);
  if (!acl) return refuse(store::Reason::InvalidAcl);
  const std::string_view key = path(request.path);
  if (!client_may_write(key)) return refuse(store::Reason::PermissionDenied);
  return {.what = store::CreateZnode{.path = key,
                                     .value = request.data.value_or(std::string_view()),
                                     .null_value = !request.data.has_value(),
                                     .acl = texts_.emplace_back(std::move(*acl)),
                                     .kind = kind->container    ? store::ZnodeKind::Container
                                             : kind->ttl_ms > 0 ? store::ZnodeKind::Ttl
                                                                : store::ZnodeKind::Ordinary,
                                     .ephemeral = kind->ephemeral,
                                     .sequential = kind->sequential,
                                     .ttl_ms = kind->ttl_ms}};
}

store::ZnodeOperation Lowering::lower(const DeleteRequest& request) {
  if (request.path == "/") return refuse(store::Reason::BadArguments);
  const std::string_view key = path(request.path);
  if (!client_may_delete(key)) return refuse(store::Reason::PermissionDenied);
  return {.what = store::DeleteZnode{.path = key, .expected = request.version}};
}

store::ZnodeOperation Lowering::lower(const SetDataRequest& request) {
  const std::string_view key = path(request.path);
  if (!client_may_write(key)) return refuse(store::Reason::PermissionDenied);
  return {.what = store::SetZnode{.path = key,
                                  .value = request.data.value_or(std::string_view()),
                                  .null_value = !request.data.has_value(),
                                  .expected = request.version}};
}

store::ZnodeOperation Lowering::lower(const SetAclRequest& request) {
  if (!is_legal_path(request.path)) return refuse(store::Reason::BadArguments);  // checked before the ACL
  std::optional<std::string> acl = identities_.lower_acl(request.acl, auth_room_);
  if (!acl) return refuse(store::Reason::InvalidAcl);
  const std::string_view key = path(request.path);
  if (!client_may_write(key)) return refuse(store::Reason::PermissionDenied);
  return {.what = store::SetZnodeAcl{
              .path = key, .acl = texts_.emplace_back(std::move(*acl)), .expected = request.version}};
}

store::ZnodeOperation Lowering::lower(const CheckRequest& request) {
  return {.what = store::CheckZnode{.path = path(request.path), .expected = request.version}};
}

store::ZnodeTxn Lowering::lower(const MultiRequest& request) {
  store::ZnodeTxn txn;
  for (const WriteOp& op : request.ops) {
    txn.operations.push_back(std::visit([this](const auto& part) { return lower(part); }, op));
  }
  return txn;
}

// Reading the empty path reads the root.
store::ZnodeRead Lowering::read(store::ZnodeQuery query, std::string_view client_path) {
  return {.query = query, .path = path(client_path.empty() ? "/" : client_path)};
}

store::ZnodeRead Lowering::lower(const ExistsRequest& request) { return read(store::ZnodeQuery::Exists, request.path); }
store::ZnodeRead Lowering::lower(const GetDataRequest& request) { return read(store::ZnodeQuery::Data, request.path); }
store::ZnodeRead Lowering::lower(const GetAclRequest& request) { return read(store::ZnodeQuery::Acl, request.path); }
store::ZnodeRead Lowering::lower(const GetChildrenRequest& request) {
  return read(store::ZnodeQuery::Children, request.path);
}
store::ZnodeRead Lowering::lower(const GetAllChildrenNumberRequest& request) {
  return read(store::ZnodeQuery::Descendants, request.path);
}
// The prefix is a text and not a path: "/a" also matches "/ab".
store::ZnodeRead Lowering::lower(const GetEphemeralsRequest& request) {
  return read(store::ZnodeQuery::Ephemerals, request.prefix);
}

store::ZnodeReads Lowering::lower(const MultiReadRequest& request) {
  store::ZnodeReads out;
  for (const ReadOp& op : request.ops) {
    out.reads.push_back(std::visit([this](const auto& part) { return lower(part); }, op));
  }
  return out;
}

}  // namespace witan::api::zookeeper
