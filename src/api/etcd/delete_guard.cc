#include "api/etcd/delete_guard.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "api/etcd/queue_call.h"
#include "core/auth/rights.h"
#include "core/serving/command_limits.h"
#include "core/serving/member_keys.h"

namespace witan::api::etcd {
namespace {

// Finds the ranges that must be empty for the deletes of an operation.
class DeleteGuard {
 public:
  explicit DeleteGuard(const store::Operation& operation) { visit(operation, 2); }

  bool needed() const { return !ranges_.empty(); }
  bool fits_into_command() const {
    return depth_ <= kMaxCommandDepth && elements_ + ranges_.size() <= kMaxCommandElements;
  }

  // The result contains views into this guard.
  store::Txn around(store::Operation operation) const {
    store::Txn txn;
    for (const store::KeyRange& range : ranges_) {
      txn.compares.push_back({.range = {range.begin, range.end}, .target = store::CompareTarget::CreateRevision});
    }
    txn.success.push_back(std::move(operation));
    return txn;
  }

 private:
  // `depth` includes the transaction of around().
  void visit(const store::Operation& operation, int depth) {
    ++elements_;
    if (const auto* erase = std::get_if<store::DeleteRange>(&operation.what)) add(erase->range);
    const auto* const txn = std::get_if<store::Txn>(&operation.what);
    if (txn == nullptr) return;
    depth_ = std::max(depth_, depth);
    elements_ += txn->compares.size();
    for (const store::Operation& inner : txn->success) visit(inner, depth + 1);
    for (const store::Operation& inner : txn->failure) visit(inner, depth + 1);
  }

  void add(const store::KeyRangeView& deleted) {
    const bool open = deleted.end.empty();
    // check() has examined single keys.
    if (deleted.single || (open && deleted.begin <= std::string_view("\0", 1))) return;
    if (deleted.begin <= "/" && (open || deleted.end >= "0")) return add_whole_tree(deleted);
    for (const std::string_view prefix : {kAttributes, kLockDelays, kSessions}) {
      const std::string end = auth::end_of_prefix(prefix);
      protect(std::max(prefix, deleted.begin), open ? end : std::min<std::string_view>(end, deleted.end));
    }
  }

  // A delete of the whole prefix "/" resets the registry. It must only spare the locks of KV entries that survive it.
  void add_whole_tree(const store::KeyRangeView& deleted) {
    for (const std::string_view prefix : {kAttributes, kLockDelays}) {
      protect(std::string(prefix) + '\0', std::string(prefix).append(deleted.begin));
      if (!deleted.end.empty()) protect(std::string(prefix).append(deleted.end), auth::end_of_prefix(prefix));
    }
  }

  void protect(std::string_view begin, std::string_view end) {
    if (begin < end) ranges_.push_back({std::string(begin), std::string(end)});
  }

  std::vector<store::KeyRange> ranges_;
  size_t elements_ = 0;
  int depth_ = 0;
};

// Replaces the result of DeleteGuard::around() by the result of its operation. Returns false if a compare failed.
bool unwrap_guard(store::Reply& reply) {
  store::TxnResult outer = std::move(std::get<store::TxnResult>(reply.result));
  if (!outer.succeeded) return false;
  std::visit([&](auto& inner) { reply.result = std::move(inner); }, outer.results.front().what);
  return true;
}

}  // namespace

void propose_guarded(Service& service, CallKey call, store::Operation operation, Space space,
                     Function<void(node::Done&)> done) {
  const DeleteGuard guard(operation);
  if (guard.needed()) {
    if (!guard.fits_into_command()) return service.fail(call, Error::TooManyOperations);
    const auto* const inner = std::get_if<store::Txn>(&operation.what);
    const bool despite_hold = inner != nullptr && inner->despite_hold;
    store::Txn guarded = guard.around(std::move(operation));
    guarded.despite_hold = despite_hold;
    operation = {std::move(guarded)};
  }
  const store::Body body = std::visit([](auto& what) { return store::Body(std::move(what)); }, operation.what);
  propose_within(space, service, call, body,
                 [&service, call, guarded = guard.needed(), done = std::move(done)](node::Outcome outcome) mutable {
                   if (service.settle(call, outcome) == nullptr) return;
                   auto& result = std::get<node::Done>(outcome);
                   if (guarded && !unwrap_guard(result.reply)) return service.fail(call, Error::MemberKey);
                   done(result);
                 });
}

}  // namespace witan::api::etcd
