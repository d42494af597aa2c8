// The service witan.Mirrors, for `witan mirror` (docs/internals/formats/mirror.md#calls-of-witan).
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "api/etcd/encode.h"
#include "api/etcd/handlers.h"
#include "core/store/path.h"
#include "foundation/base/coding.h"
#include "foundation/wire/json.h"
#include "foundation/wire/report_keys.h"

namespace witan::api::etcd {
namespace {

// Both requests consist of keys in field 1. Returns nullopt for a malformed request.
std::optional<std::vector<std::string>> keys_of_mirror_request(std::string_view message) {
  std::vector<std::string> keys;
  FieldReader fields(message);
  while (fields.next()) {
    if (fields.field() == 1) keys.emplace_back(fields.bytes());
  }
  return fields.ok() ? std::optional(std::move(keys)) : std::nullopt;
}

bool is_checkpoint_key(std::string_view key) {
  if (!key.starts_with(wire::kMirrorFolders)) return false;
  key.remove_prefix(wire::kMirrorFolders.size());
  const size_t name_end = key.find(wire::kFolderEnd);
  return name_end != std::string_view::npos && !key.substr(0, name_end).contains('/') &&
         key.substr(name_end + wire::kFolderEnd.size()) == wire::kCheckpointKey;
}

Status no_promoted_checkpoint() {
  return {wire::GrpcStatus::InvalidArgument, "the key is not the checkpoint of a promoted copy"};
}

// The state machine checks the caller's permission to write `key`.
void propose_promotion(Service& service, CallKey call, std::string_view key) {
  const store::RestoreStep step{.kind = store::RestoreStep::Kind::Promote, .key = key};
  service.client().propose(service.writer(call), step, [&service, call](const node::Outcome& outcome) {
    const auto* const refused = std::get_if<node::NotApplied>(&outcome);
    if (refused != nullptr && refused->refusal == node::Refusal::Other) {  // the feature level is too low
      return service.fail(call, {wire::GrpcStatus::Unimplemented, refused->message});
    }
    const node::Done* const done = service.settle(call, outcome);
    if (done == nullptr) return;
    std::string response;
    put_header(response, service.header(done->reply.revision, done->term));
    service.transport().reply(call, response);
  });
}

}  // namespace

void mirrors_find_acl(Service& service, CallKey call, std::string_view message) {
  constexpr size_t kMostKeys = 1024;  // bounds the work of one call
  std::optional<std::vector<std::string>> keys = keys_of_mirror_request(message);
  if (!keys) return service.fail(call, Error::Unmarshal);
  if (keys->size() > kMostKeys) return service.fail(call, {wire::GrpcStatus::InvalidArgument, "too many keys"});
  std::erase_if(*keys, [](const std::string& key) { return !store::is_znode(key); });
  store::ZnodeReads reads;
  for (const std::string& key : *keys) reads.reads.push_back({.query = store::ZnodeQuery::Acl, .path = key});
  // A key that the caller may not read counts as protected, whether it exists or not, so the response reveals nothing.
  auto reply = [&service, call, paths = *keys](const node::Answer<node::Done>& answer) {
    const node::Done* const done = service.settle(call, answer);
    if (done == nullptr) return;
    const auto& items = std::get<store::ZnodeReadsResult>(done->reply.result).items;
    std::string response;
    for (size_t i = 0; i < items.size() && response.empty(); ++i) {
      const bool is_protected = items[i].reason == store::Reason::PermissionDenied || !items[i].acl.view().empty();
      if (is_protected) FieldWriter(response).bytes(1, paths[i]);
    }
    service.transport().reply(call, response);
  };
  service.client().read(service.caller(call), reads, node::Consistency::Linearizable, std::move(reply));
}

// The sync lets a member that lags know the session of an entry that the mirror has got from another member.
void mirrors_longest_ttl(Service& service, CallKey call, std::string_view /*message*/) {
  service.client().sync([&service, call](const node::Answer<store::Revision>& synced) {
    if (!synced) return service.fail(call, status_of(synced.error()));
    service.client().state_stats(false, [&service, call](const node::StateStats& stats) {
      std::string response;
      FieldWriter(response).sint(1, (stats.longest_lock_ttl_ms + 999) / 1000);
      service.transport().reply(call, response);
    });
  });
}

// Only a caller who may write the records of mirrors can raise the revision. An application must not, because some
// clients cannot store a revision of 16 digits.
void mirrors_promote(Service& service, CallKey call, std::string_view message) {
  const std::optional<std::vector<std::string>> keys = keys_of_mirror_request(message);
  if (!keys) return service.fail(call, Error::Unmarshal);
  if (keys->size() != 1 || !is_checkpoint_key(keys->front())) return service.fail(call, no_promoted_checkpoint());
  auto check = [&service, call, key = keys->front()](const node::Answer<node::Done>& answer) {
    const node::Done* const done = service.settle(call, answer);
    if (done == nullptr) return;
    const auto& items = std::get<store::RangeResult>(done->reply.result).items;
    if (items.empty()) return service.fail(call, no_promoted_checkpoint());
    const wire::JsonDocument checkpoint(items.front().version->value.view());
    if (!checkpoint.root()["promoted"].flag()) return service.fail(call, no_promoted_checkpoint());
    propose_promotion(service, call, key);
  };
  const store::Range read{.range = {.begin = keys->front(), .single = true}};
  service.client().read(service.caller(call), read, node::Consistency::Linearizable, std::move(check));
}

}  // namespace witan::api::etcd
