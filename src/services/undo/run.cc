#include "services/undo/run.h"

#include <string>
#include <variant>
#include "services/undo/changes.h"
#include "services/undo/planner.h"

namespace witan::undo {

namespace {

Result<UndoPage> page_after(Plan plan, const node::Outcome& outcome) {
  if (const auto* const refusal = std::get_if<node::NotApplied>(&outcome)) return error_of(*refusal);
  const auto* const done = std::get_if<node::Done>(&outcome);
  if (done == nullptr) return fail(Code::Unknown, "the cluster has not confirmed the write");
  switch (done->reply.failure.reason) {
    case store::Reason::None: break;
    case store::Reason::PermissionDenied: return denied();
    case store::Reason::NoSpace: return fail(Code::Exhausted, "the data has reached the memory quota");
    case store::Reason::PrefixIsFull:
      return fail(Code::Exhausted, done->reply.failure.explain("a prefix is full: see `witan quota list`"));
    case store::Reason::WritesAreHeld: return fail(Code::Refused, std::string(store::kWritesAreHeld));
    case store::Reason::CorruptCluster: return fail(Code::Refused, "the alarm CORRUPT stops all writes");
    default: return fail(Code::Invalid, "the page of the backup is malformed");
  }
  plan.on_applied(std::get<store::RevertResult>(done->reply.result));
  return std::move(plan.page);
}

}  // namespace

Error error_of(const node::NotApplied& refusal) {
  switch (refusal.refusal) {
    case node::Refusal::Denied: return denied();
    case node::Refusal::TooLarge: return {Code::Invalid, "a key is larger than --max-request-bytes allows now"};
    case node::Refusal::NoMemory: return {Code::Exhausted, refusal.message};
    default: return {Code::Unavailable, refusal.message};
  }
}

void run_page(node::Client& client, const node::Caller& caller, UndoRequest request,
              Function<void(Result<UndoPage>)> done) {
  auto write = [&client, subject = std::string(auth::subject_of(caller.principals)),
                remote = std::string(caller.remote), requester = caller.requester, tried = caller.tried,
                applies = request.applies, done = std::move(done)](Result<Plan> planned) mutable {
    if (!planned) return done(planned.error());
    if (!applies || planned->writes.empty()) return done(std::move(planned->page));
    node::Caller writer = node::Caller::of(subject, requester);
    writer.remote = remote;
    writer.tried = tried;
    const auto plan = std::make_shared<Plan>(std::move(*planned));
    client.propose(writer, plan->command(), [plan, done = std::move(done)](const node::Outcome& outcome) mutable {
      done(page_after(std::move(*plan), outcome));
    });
  };
  auto plan = [request = std::move(request)](const store::Past& past) { return plan_page(past, request); };
  read_past<Plan>(client, caller, std::move(plan), std::move(write));
}

}  // namespace witan::undo
