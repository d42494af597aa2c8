#include "core/serving/access/table_changes.h"

#include <utility>
#include <variant>

#include <fmt/format.h>

namespace witan::api {
namespace {

constexpr size_t kMaxQueuedChanges = 1024;
constexpr Duration kChangeTimeout = seconds(7);

Error error_of_refusal(const node::NotApplied& refused) {
  if (refused.refusal == node::Refusal::Other) return {Code::Refused, refused.message};
  return {refused.refusal == node::Refusal::TooLarge ? Code::Exhausted : Code::Unavailable, refused.message};
}

}  // namespace

void TableChanges::run(std::string subject, Plan plan, Function<void(Result<>)> done, node::Requester requester) {
  if (queue_.size() >= kMaxQueuedChanges) {
    return loop_.post(guard_.wrap([done = std::move(done)]() mutable {
      done(fail(Code::Exhausted, "too many changes of users and rights are waiting; try again later"));
    }));
  }
  queue_.push_back(
      {std::move(subject), std::move(plan), std::move(done), loop_.now() + kChangeTimeout, std::move(requester)});
  if (queue_.size() == 1) sync();
}

// The tables must be current, because no commit checks the refusal of a plan.
void TableChanges::sync() {
  if (loop_.now() > queue_.front().deadline) {
    return loop_.post(
        guard_.wrap([this] { finish(fail(Code::Unavailable, "the change has waited too long; try again")); }));
  }
  client_.sync(guard_.wrap([this](const node::Answer<store::Revision>& synced) {
    synced ? attempt() : finish(error_of_refusal(synced.error()));
  }));
}

void TableChanges::attempt() {
  Work& work = queue_.front();
  const auth::Judge& judge = client_.judge();
  if (!judge.standing(work.subject, loop_.wall()).rights->is_root()) {
    return finish(fail(Code::Refused, std::string(kPermissionDenied)));
  }
  auth::Change change = auth::Change::of(judge.tables());
  const Blob nothing = auth::encode(change);
  if (Result<> planned = work.plan(judge.tables(), change); !planned) return finish(std::move(planned));
  const Blob bytes = auth::encode(change);
  if (bytes.view() == nothing.view()) return finish({});
  client_.propose(node::Caller::of(work.subject, work.requester), store::AccessChange{bytes},
                  guard_.wrap([this](const node::Outcome& outcome) { on_outcome(outcome); }));
}

void TableChanges::on_outcome(const node::Outcome& outcome) {
  if (const auto* refused = std::get_if<node::NotApplied>(&outcome)) {
    return refused->refusal == node::Refusal::LeaderChanged ? sync() : finish(error_of_refusal(*refused));
  }
  const auto* const done = std::get_if<node::Done>(&outcome);
  if (done == nullptr) return finish(fail(Code::Unknown, "the leader was lost; the change may have been made"));
  switch (done->reply.failure.reason) {
    case store::Reason::None: return finish({});
    case store::Reason::VersionMismatch: return sync();
    case store::Reason::PermissionDenied: return finish(fail(Code::Refused, std::string(kPermissionDenied)));
    default: break;
  }
  finish(fail(Code::Exhausted, fmt::format("users, roles, policies and tokens would exceed {} MiB; delete some first",
                                           auth::kMaxTablesBytes >> 20)));
}

void TableChanges::finish(Result<> result) {
  Work work = std::move(queue_.front());
  queue_.pop_front();
  if (!queue_.empty()) sync();
  work.done(std::move(result));
}

}  // namespace witan::api
