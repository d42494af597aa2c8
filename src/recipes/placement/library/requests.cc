// The requests that a participant serves: enter(), calls of routers, and tasks.
#include <algorithm>
#include <charconv>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "client/library/access.h"
#include "client/library/user_code.h"
#include "recipes/placement/library/participant_state.h"
#include "recipes/placement/library/route_table.h"
#include "recipes/placement/routed_call.h"
#include "witan/participant.h"

namespace witan {
namespace library {
namespace {

// A task waits this long for its replica, because the queue's leader can know of a hand-over before the participant has
// finished it, or can still have the old table.
constexpr Duration kTaskPatience = milliseconds(200);

std::optional<int> partition_of_task(std::string_view id) {
  int partition = -1;
  if (id.starts_with('p')) std::from_chars(id.data() + 1, id.data() + id.size(), partition);
  return partition >= 0 && id.starts_with(partition_task_id(partition, "")) ? std::optional(partition) : std::nullopt;
}

// A task without a partition goes to any worker, which fails the task.
std::optional<size_t> select_partition_worker(RouteTable& table, const TaskInfo& task,
                                              const std::vector<WorkerInfo>& workers) {
  const Result<std::vector<Route>> routes = table.routes(partition_of_task(task.id).value_or(-1), "", Duration::zero());
  std::optional<size_t> best;
  for (size_t i = 0; i < workers.size(); ++i) {
    const auto room = [&](size_t index) { return workers[index].capacity - workers[index].running; };
    const bool fits =
        routes ? std::ranges::count(*routes, workers[i].name, &Route::id) > 0 : routes.error().code == Code::Invalid;
    if (fits && (!best || room(i) > room(*best))) best = i;
  }
  return best;
}

Result<std::string> run_partition_task(const ParticipantState& state, int partitions, TaskAttempt& task,
                                       const PartitionTaskHandler& handler) {
  const std::optional<int> partition = partition_of_task(task.id());
  if (!partition || *partition >= partitions) {
    return fail(Code::Invalid,
                fmt::format("the id names no partition: it must begin with p0: to p{}:", partitions - 1));
  }
  Result<PartitionGate::Admission> admitted = state.gate->admit(*partition, "", kTaskPatience);
  if (!admitted) return task.release(), admitted.error();
  // The task enters the list before it leaves the gate, so that a transition finds it in one of the two.
  const PartitionTasks::Running running(*state.tasks, *partition, Access::state(task));
  state.gate->leave(*partition, admitted->request);
  Role role = ParticipantState::role(admitted->holding, *partition, admitted->state);
  const std::stop_callback give_back(role.stop_token(), [&task] { task.release(); });
  Result<std::string> result;
  if (const auto thrown = exception_of([&] { result = handler(task, role); }))
    result = fail(Code::Unknown, "the handler threw: " + *thrown);
  // The stop callback can come later than the failure of a fenced write.
  if (!result && (running.was_asked() || admitted->holding->remaining() == Duration::zero())) task.release();
  return result;
}

Result<std::string> answer_partition_call(const ParticipantState& state, const Request& request,
                                          const PartitionHandler& handler) {
  placement::PartitionCall call;
  if (!placement::decode_call(request.body, call) || call.partition >= placement::kMaxPartitions) {
    return fail(Code::Invalid, fmt::format("the method {} takes only the calls of a router", request.method));
  }
  if (!state.keys || call.placement != state.keys->name()) {
    return fail(Code::Invalid, fmt::format("the method {} belongs to another placement", request.method));
  }
  Role role = TRY(state.enter(static_cast<int>(call.partition), call.state, request.deadline));
  const PartitionRequest own{
      .keys = {call.keys.begin(), call.keys.end()},
      .call = {request.method, std::string(call.body), request.from, request.deadline, request.stop_token}};
  Result<std::string> reply = handler(own, role);
  if (!reply && reply.error().code == placement::kNotOwner) reply.error().code = Code::Refused;
  return reply;
}

}  // namespace

Result<Role> ParticipantState::enter(int partition, std::string_view state, PartitionGate::Deadline deadline) const {
  if (auto refused = session->engine().refusal()) return fail(placement::kNotOwner, refused->message);
  PartitionGate::Admission admitted = TRY(gate->admit(partition, state, /*patience=*/{}, deadline));
  std::shared_ptr<void> pass(nullptr, [held = gate, owner = session, partition, request = admitted.request](void*) {
    if (!owner->engine().forked()) held->leave(partition, request);
  });
  return role(std::move(admitted.holding), partition, std::move(admitted.state), std::move(pass));
}

}  // namespace library

std::string partition_task_id(int partition, std::string_view id) { return fmt::format("p{}:{}", partition, id); }

Result<Role> Participant::enter(int partition, std::string_view state) const { return state_->enter(partition, state); }

void Participant::handle(const Messenger& messenger, const std::string& method, PartitionHandler handler) const {
  messenger.handle(method, Handler([state = state_, handler = std::move(handler)](const Request& request) {
                     return library::answer_partition_call(*state, request, handler);
                   }));
}

Result<> Participant::work(const TaskQueue& queue, const std::stop_token& stop, const PartitionTaskHandler& handler,
                           WorkOptions options) const {
  const std::shared_ptr<library::ParticipantState> state = state_;
  const library::RouterState router(state->session->shared_engine(), TRY(state->keys).name());
  const std::shared_ptr<library::RouteTable> table = TRY(router.table());
  const Result<uint32_t> partitions = table->partitions(stop);
  if (stop.stop_requested()) return {};
  const auto count = static_cast<int>(TRY(partitions));
  options.name = state->options.id;
  options.rule = [&table](const TaskInfo& task, const std::vector<WorkerInfo>& workers) {
    return library::select_partition_worker(*table, task, workers);
  };
  return queue.work(
      stop, [&](TaskAttempt& task) { return library::run_partition_task(*state, count, task, handler); }, options);
}

}  // namespace witan
