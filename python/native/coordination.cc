// Locks, semaphores, barriers, elections, counters and groups.
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include "python/native/binding.h"
#include "witan/barrier.h"
#include "witan/counter.h"
#include "witan/election.h"
#include "witan/group.h"
#include "witan/mutex.h"
#include "witan/semaphore.h"
#include "witan/shared_mutex.h"

namespace witan::python {

namespace {

std::optional<Error> final_error(const Group& group) {
  const Result<GroupView> view = group.next({}, std::chrono::seconds(0));
  return view || view.error().code == Code::Timeout ? std::nullopt : std::optional(view.error());
}

// Lets other candidates lead after a failed handler, and keeps a single candidate from flooding the cluster.
constexpr std::chrono::seconds kPauseAfterFailedLead{1};

// Python shares the leadership instead of borrowing it, because a proclaim() in the pool can outlast the handler.
Result<> run_candidate(const Election& election, std::string value, const std::stop_token& stop,
                       const Callable<Result<>(const Handle<Leadership>&)>& lead) {
  return election.run(std::move(value), stop, [&](Leadership& won) {
    const Handle<Leadership> leadership = make_handle<Leadership>(std::move(won));
    const Result<> outcome = lead(leadership);
    leadership.owned->release();
    if (outcome) return;
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any().wait_for(lock, stop, kPauseAfterFailedLead, [] { return false; });
  });
}

// Calls `done` when a server has answered, with or without a leader.
Watch on_readable(const Election& election, Callback<void> done) {
  return election.observe([done = std::move(done)](const Result<Leader>& leader) {
    done(leader || leader.error().code == Code::NotFound ? Result<>() : Result<>(leader.error()));
  });
}

}  // namespace

void bind_coordination(nb::module_& module) {
  Binding<Mutex>(module, "Mutex").made_from<Session, std::string>().later("lock", &Mutex::lock);
  Binding<Lock>(module, "Lock").as_holding();
  Binding<SharedMutex>(module, "SharedMutex")
      .made_from<Session, std::string>()
      .later("lock", &SharedMutex::lock)
      .later("lock_shared", &SharedMutex::lock_shared);
  Binding<SharedLock>(module, "SharedLock").as_holding();
  Binding<Semaphore>(module, "Semaphore")
      .made_from<Session, std::string, size_t>()
      .later("acquire", &Semaphore::acquire);
  Binding<Permit>(module, "Permit").as_holding();
  Binding<Barrier>(module, "Barrier")
      .made_from<Session, std::string>()
      .later("close", &Barrier::close)
      .later("wait", &Barrier::wait);
  Binding<Holding>(module, "Holding").as_holding();
  Binding<DoubleBarrier>(module, "DoubleBarrier")
      .made_from<Session, std::string, size_t>()
      .later("enter", &DoubleBarrier::enter);
  Binding<Round>(module, "Round").as_holding().later("leave", &Round::leave);
  Binding<Election>(module, "Election")
      .made_from<Session, std::string>()
      .later("campaign", &Election::campaign)
      .on_thread("run", run_candidate)
      .later("on_readable", on_readable)
      .later("observe", &Election::observe);
  Binding<Leadership>(module, "Leadership").as_holding().in_pool("proclaim", &Leadership::proclaim);
  Binding<Counter>(module, "Counter")
      .made_from<Session, std::string>()
      .later("add", &Counter::add)
      .later("value", &Counter::value);
  Binding<Group>(module, "Group")
      .made_from<Client, std::string, Membership>()
      .made_from<Client, std::string>("observe")
      .later("on_next", &Group::on_next)
      .now("final_error", final_error)
      .now("view", &Group::view)
      .now("age", &Group::age)
      .now("update", &Group::update)
      .now("leave", &Group::leave);
}

}  // namespace witan::python
