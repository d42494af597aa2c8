// Locks, semaphores, barriers, elections, counters and groups.
#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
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
