// The table of callback_contract_test.cc: how to make the library call each function that include/witan accepts.
#include <future>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "client/library/testing/callback_stage.h"
#include "witan/barrier.h"
#include "witan/config.h"
#include "witan/data_versions.h"
#include "witan/exit.h"
#include "witan/messenger.h"
#include "witan/participant.h"
#include "witan/router.h"
#include "witan/semaphore.h"
#include "witan/shared_mutex.h"
#include "witan/tasks.h"
#include "witan/testing.h"
#include "witan/troubles.h"
#include "witan/witan.h"

// The stage owns the objects that the helpers return, but g++ suspects each temporary argument.
#ifndef __clang__
#pragma GCC diagnostic ignored "-Wdangling-reference"
#endif

namespace witan::callback_contract_test {
namespace {

using namespace std::chrono_literals;
constexpr Kind kCallback = Kind::Callback;
constexpr Kind kHandler = Kind::Handler;
constexpr Kind kLogged = Kind::LoggedHandler;
constexpr Kind kInline = Kind::Inline;
using Text = Result<std::string>;

std::vector<Row> rows_of_keys() {
  return {
      {"client.h commit", kCallback, [](Stage& s) { s.client.transaction().put(s.name, "").commit(s.hook); }},
      {"client.h get", kCallback, [](Stage& s) { s.client.get(s.name, s.hook); }},
      {"client.h list", kCallback, [](Stage& s) { s.client.list(s.name, s.hook); }},
      {"client.h put", kCallback, [](Stage& s) { s.client.put(s.name, "", s.hook); }},
      {"client.h put", kCallback, [](Stage& s) { s.client.put(s.name, "", s.session, s.hook); }},
      {"client.h erase", kCallback, [](Stage& s) { s.client.erase(s.name, s.hook); }},
      {"client.h watch", kCallback, [](Stage& s) { s.keep(s.client.watch(s.name, s.hook)); }},
      {"client.h list_page", kCallback, [](Stage& s) { s.client.list_page({.prefix = s.name}, s.hook); }},
      {"client.h swap", kCallback, [](Stage& s) { s.client.swap(s.name, "", s.hook); }},
      {"client.h pop", kCallback, [](Stage& s) { s.client.pop(s.name, s.hook); }},
      {"client.h watch", kCallback, [](Stage& s) { s.keep(s.client.watch({.key = s.name}, s.hook)); }},
      {"cache.h Cache", kCallback, [](Stage& s) { s.make<Cache>(s.client, s.name, s.hook); }},
      {"cache.h on_revision", kCallback,
       [](Stage& s) { s.keep(s.make<Cache>(s.client, s.name).on_revision(1, s.hook)); }},
      {"counter.h add", kCallback, [](Stage& s) { s.make<Counter>(s.session, s.name).add(1, s.hook); }},
      {"counter.h value", kCallback, [](Stage& s) { s.make<Counter>(s.session, s.name).value(s.hook); }},
      {"exit.h await_releases", kCallback, [](Stage& s) { await_releases(s.client, 60s, s.hook); }},
      {"group.h on_next", kCallback, [](Stage& s) { s.keep(s.make<Group>(s.client, s.name).on_next({}, s.hook)); }},
      {"registry.h on_next", kCallback,
       [](Stage& s) { s.keep(s.make<Service>(Registry(s.client), "web").on_next({}, s.hook)); }},
  };
}

void lose_a_lease(Stage& s) {
  testing::Server& server = s.make<testing::Server>();
  const Session& session = s.make<Session>(Client(server.endpoint(), {.timeout = 60s}), 2s);
  s.keep(session.watch_losses(s.hook));
  Counter(session, "/n").add(1).value();
  while (session.remaining() == 0s) std::this_thread::sleep_for(10ms);
  server.cut_off();
}

std::vector<Row> rows_of_sessions() {
  return {
      {"session.h watch_losses", kCallback, lose_a_lease},
      {"mutex.h lock", kCallback, [](Stage& s) { Mutex(s.session, s.name).lock(60s, s.hook); }},
      {"shared_mutex.h lock", kCallback, [](Stage& s) { SharedMutex(s.session, s.name).lock(60s, s.hook); }},
      {"shared_mutex.h lock_shared", kCallback,
       [](Stage& s) { SharedMutex(s.session, s.name).lock_shared(60s, s.hook); }},
      {"semaphore.h acquire", kCallback, [](Stage& s) { Semaphore(s.session, s.name, 1).acquire(60s, s.hook); }},
      {"barrier.h close", kCallback, [](Stage& s) { Barrier(s.session, s.name).close(60s, s.hook); }},
      {"barrier.h wait", kCallback, [](Stage& s) { Barrier(s.session, s.name).wait(60s, s.hook); }},
      {"barrier.h enter", kCallback, [](Stage& s) { DoubleBarrier(s.session, s.name, 1).enter(60s, s.hook); }},
      {"barrier.h leave", kCallback,
       [](Stage& s) { s.keep(DoubleBarrier(s.session, s.name, 1).enter(60s).value()).leave(60s, s.hook); }},
      {"election.h campaign", kCallback, [](Stage& s) { Election(s.session, s.name).campaign("", 60s, s.hook); }},
      {"election.h observe", kCallback, [](Stage& s) { s.keep(Election(s.session, s.name).observe(s.hook)); }},
      {"election.h run", kInline,
       [](Stage& s) { s.run([&s](const auto& stop) { (void)Election(s.session, s.name).run("", stop, s.hook); }); }},
  };
}

// ---- Configuration

Text parse(std::string_view bytes) { return std::string(bytes); }

ConfigAdmin admin_with_a_version(const Stage& s) {
  const ConfigAdmin admin(s.client, s.name);
  admin.push("1").outcome.value();
  return admin;
}

template <class Owner>
void follow(Stage& s, const Owner& owner, Config<std::string>::Parser parser, Config<std::string>::OnChange on_change) {
  s.has_failed = [admin = admin_with_a_version(s)] {
    const ConfigStatus status = admin.status().value();
    return !status.followers.empty() && status.followers[0].reason.contains(kMishap);
  };
  s.make<Config<std::string>>(owner, s.name, std::move(parser), ConfigOptions{.parse_timeout = 600s},
                              std::move(on_change));
}

void fail_to_cache(Stage& s) {
  s.keep(watch_troubles(s.client, s.hook));
  admin_with_a_version(s);
  s.make<Config<std::string>>(s.session, s.name, parse, ConfigOptions{.cache_file = "/dev/null/cache"});
}

std::vector<Row> rows_of_configuration() {
  return {
      {"config.h Config", kHandler, [](Stage& s) { follow(s, s.session, s.hook.returning(Text("")), {}); }},
      {"config.h Config", kHandler, [](Stage& s) { follow(s, s.client, s.hook.returning(Text("")), {}); }},
      {"config.h Config", kHandler, [](Stage& s) { follow(s, s.session, parse, s.hook); }},
      {"config.h Config", kHandler, [](Stage& s) { follow(s, s.client, parse, s.hook); }},
      {"config.h on_progress", kCallback,
       [](Stage& s) { s.run([&s](const auto&) { ConfigAdmin(s.client, s.name).push("", {.on_progress = s.hook}); }); }},
      {"config.h push", kCallback, [](Stage& s) { ConfigAdmin(s.client, s.name).push("", {}, s.hook); }},
      {"config.h rollback", kCallback, [](Stage& s) { admin_with_a_version(s).rollback(1, {}, s.hook); }},
      {"config.h status", kCallback, [](Stage& s) { admin_with_a_version(s).status(s.hook); }},
      {"config.h history", kCallback, [](Stage& s) { admin_with_a_version(s).history(s.hook); }},
      {"config.h read", kCallback, [](Stage& s) { admin_with_a_version(s).read(0, s.hook); }},
      {"troubles.h watch_troubles", kCallback, fail_to_cache},
  };
}

// ---- Messages

const Messenger& member(Stage& s) {
  const Messenger& messenger = s.make<Messenger>(s.session, s.name + "-group", MessengerOptions{.id = "a"});
  messenger.handle("echo", Handler([](const Request& request) { return request.body; }));
  messenger.start(60s).value();
  return messenger;
}

Callback<Reply> into(const SharedText& seen) {
  return [seen](const Result<Reply>& reply) { seen.add(reply ? "" : reply.error().message); };
}

template <class Function>
void answer_with(Stage& s, Function function) {
  const Messenger& messenger = member(s);
  messenger.handle("m", std::move(function));
  messenger.call("a", "m", "", 600s, into(s.seen));
}

std::vector<Row> rows_of_messages() {
  return {
      {"messenger.h handle", kLogged, [](Stage& s) { answer_with(s, Handler(s.hook.returning(Text("")))); }},
      {"messenger.h handle", kLogged, [](Stage& s) { answer_with(s, DeferredHandler(s.hook)); }},
      {"messenger.h start", kCallback, [](Stage& s) { s.make<Messenger>(s.session, s.name).start(60s, s.hook); }},
      {"messenger.h leave", kCallback, [](Stage& s) { member(s).leave(60s, s.hook); }},
      {"messenger.h members", kCallback, [](Stage& s) { member(s).members(60s, 1, s.hook); }},
      {"messenger.h call", kCallback, [](Stage& s) { member(s).call("a", "echo", "", 60s, s.hook); }},
      {"messenger.h gather", kCallback, [](Stage& s) { member(s).gather("echo", "", 60s, Need::Partial, s.hook); }},
      {"messenger.h scatter", kCallback,
       [](Stage& s) { member(s).scatter("echo", {{"a", ""}}, 60s, Need::Partial, s.hook); }},
      {"messenger.h broadcast", kCallback, [](Stage& s) { member(s).broadcast("topic", "", s.hook); }},
      {"messenger.h subscribe", kCallback, [](Stage& s) { s.keep(member(s).subscribe(s.hook)); }},
  };
}

// ---- Tasks

Text succeed(TaskAttempt&) { return ""; }

const TaskQueue& queue_with(Stage& s, TaskSpec task = {.id = "t", .max_attempts = 1}) {
  const TaskQueue& queue = s.make<TaskQueue>(s.session, s.name + "-queue");
  s.has_failed = [&s, &queue, id = task.id] { return s.seen.has_mishap() || queue.get(id)->error.contains(kMishap); };
  queue.submit(std::move(task)).value();
  return queue;
}

void work(Stage& s, const TaskQueue& queue, const TaskHandler& handler, const WorkOptions& options = {}) {
  s.run([&s, queue, handler, options](const std::stop_token& stop) {
    if (const Result<> ended = queue.work(stop, handler, options); !ended) s.seen.add(ended.error().message);
  });
}

void hang(Stage& s) {
  auto end = std::make_shared<std::promise<void>>();
  const auto hanging = [ended = end->get_future().share()](TaskAttempt&) { return ended.wait(), Text(""); };
  work(s, queue_with(s, {.id = "t", .max_attempts = 1, .timeout = 1ms}), hanging, {.on_hang = s.hook});
  s.keep(std::move(end));  // its destructor ends the wait
}

std::vector<Row> rows_of_tasks() {
  static const TaskSchedule kSchedule{.name = "s", .every = 1h};
  return {
      {"tasks.h submit", kCallback, [](Stage& s) { queue_with(s).submit({}, s.hook); }},
      {"tasks.h submit_all", kCallback, [](Stage& s) { queue_with(s).submit_all({TaskSpec()}, s.hook); }},
      {"tasks.h set_limit", kCallback, [](Stage& s) { queue_with(s).set_limit(1, s.hook); }},
      {"tasks.h limit", kCallback, [](Stage& s) { queue_with(s).limit(s.hook); }},
      {"tasks.h purge", kCallback, [](Stage& s) { queue_with(s).purge(TaskState::Waiting, s.hook); }},
      {"tasks.h get", kCallback, [](Stage& s) { queue_with(s).get("t", s.hook); }},
      {"tasks.h list", kCallback, [](Stage& s) { queue_with(s).list(s.hook); }},
      {"tasks.h cancel", kCallback, [](Stage& s) { queue_with(s).cancel("t", s.hook); }},
      {"tasks.h retry", kCallback, [](Stage& s) { queue_with(s).retry("t", s.hook); }},
      {"tasks.h schedule", kCallback, [](Stage& s) { queue_with(s).schedule(kSchedule, s.hook); }},
      {"tasks.h schedules", kCallback, [](Stage& s) { queue_with(s).schedules(s.hook); }},
      {"tasks.h unschedule", kCallback, [](Stage& s) { queue_with(s).unschedule("s", s.hook); }},
      {"tasks.h wait", kCallback, [](Stage& s) { s.keep(queue_with(s).wait("none", Callback<TaskInfo>(s.hook))); }},
      {"tasks.h on_idle", kCallback, [](Stage& s) { s.keep(s.make<TaskQueue>(s.client, s.name).on_idle(s.hook)); }},
      {"tasks.h observe", kCallback, [](Stage& s) { s.keep(queue_with(s).observe(s.hook)); }},
      {"tasks.h work", kLogged, [](Stage& s) { work(s, queue_with(s), s.hook.returning(Text(""))); }},
      {"tasks.h rule", kHandler,
       [](Stage& s) { work(s, queue_with(s), succeed, {.rule = s.hook.returning(std::optional<size_t>(0))}); }},
      {"tasks.h on_start", kCallback, [](Stage& s) { work(s, queue_with(s), succeed, {.on_start = s.hook}); }},
      {"tasks.h on_hang", kCallback, hang},
  };
}

// ---- Placement

Result<> obey(Transition&) { return {}; }

// Also makes `has_failed` look at the errors of the replicas and at the problems.
const Placement& placement_of(Stage& s, const PlacementSpec& spec = {.partitions = 1}, Durability durability = {}) {
  const Placement& made = s.make<Placement>(s.client, s.name);
  made.ensure(spec, durability).value();
  s.has_failed = [&s, &made] {
    const PlacementStatus status = made.status().value();
    for (const std::string& problem : status.problems) s.seen.add(problem);
    for (const auto& replica : status.partitions[0].replicas) s.seen.add(replica.error);
    return s.seen.has_mishap();
  };
  return made;
}

Participant participant(Stage& s, ParticipantOptions options = {.id = "a"}) {
  options.hand_over = 0s;
  return {s.session, s.name, std::move(options)};
}

void take_part(Stage& s, const Participant& me, const TransitionHandler& handler = obey,
               const RunOptions& options = {}) {
  s.run([=](const std::stop_token& stop) { (void)me.run(stop, handler, options); });
}

void take_part_with_data(Stage& s, const Participant& me, const DataOptions& data,
                         const DataTransitionHandler& handler = obey) {
  s.run([=](const std::stop_token& stop) { (void)me.run_with_data(stop, handler, data); });
}

Route primary_of(const Stage& s) { return Router(s.client, s.name).find("key", 60s).value(); }

// Returns the messenger of a primary, whose method "m" has this handler.
const Messenger& serve(Stage& s, PartitionHandler handler) {
  placement_of(s);
  const Participant me = participant(s);
  const Messenger& messenger = member(s);
  me.handle(messenger, "m", std::move(handler));
  take_part(s, me);
  primary_of(s);
  return messenger;
}

Text reply(const PartitionRequest&, Role&) { return ""; }
const Router& router(Stage& s) { return s.make<Router>(s.client, s.name); }

void work_at_the_primary(Stage& s) {
  placement_of(s);
  const Participant me = participant(s);
  take_part(s, me);
  const TaskQueue& queue = queue_with(s, {.id = partition_task_id(0, "t"), .max_attempts = 1});
  s.run([&s, &queue, me](const auto& stop) { (void)me.work(queue, stop, s.hook.returning(Text(""))); });
}

// The controller asks a holder for its version when the partition has lost its primary.
void report_a_version(Stage& s) {
  DataVersions(placement_of(s, {.partitions = 1}, {.strict = true})).enable().value();
  take_part_with_data(s, participant(s), {"disk", [](int) { return DataVersion(); }});
  primary_of(s);
  s.owners.pop_back();
  take_part_with_data(s, participant(s), {"disk", s.hook.returning(Result<DataVersion>(DataVersion()))});
  s.has_failed = [&s] { return s.hook.state->calls > 1; };  // the question is repeated
}

void replicate(Stage& s) {
  const Placement& strict = placement_of(s, {.partitions = 1, .replicas = 2}, {.strict = true});
  take_part_with_data(s, participant(s), {"disk"});
  const HolderSet holders(strict, 0, primary_of(s).fencing_token);
  take_part_with_data(s, participant(s, {.id = "b"}), {"other"}, [holders](DataTransition& up) {
    return up.origin() == DataOrigin::Copy ? holders.admit(up.ticket()) : Result<>();
  });
  while (holders.read().value().holders.size() < 2) std::this_thread::sleep_for(10ms);
  s.run([&s, holders](const auto&) { (void)holders.replicate(s.hook.returning(Result<>())); });
}

void control(Stage& s, const PlacementSpec& spec, const ControlOptions& options) {
  s.run(
      [&s, &made = placement_of(s, spec), options](const auto& stop) { (void)made.control(s.session, stop, options); });
  take_part(s, participant(s, {.id = "a", .controls = false}));
}

const Placement& with_a_primary(Stage& s) {
  const Placement& made = placement_of(s);
  take_part(s, participant(s));
  primary_of(s);
  take_part(s, participant(s, {.id = "b"}));
  return made;
}

std::vector<Row> rows_of_participants() {
  return {
      {"participant.h run", kLogged,
       [](Stage& s) { placement_of(s), take_part(s, participant(s), s.hook.returning(Result<>())); }},
      {"participant.h run_with_data", kLogged,
       [](Stage& s) {
         placement_of(s), take_part_with_data(s, participant(s), {"disk"}, s.hook.returning(Result<>()));
       }},
      {"participant.h on_notice", kCallback,
       [](Stage& s) { placement_of(s), take_part(s, participant(s, {.id = "a", .on_notice = s.hook})); }},
      {"participant.h on_start", kCallback,
       [](Stage& s) { placement_of(s), take_part(s, participant(s), obey, {.on_start = s.hook}); }},
      {"participant.h handle", kLogged,
       [](Stage& s) {
         const Messenger& messenger = serve(s, s.hook.returning(Text("")));
         router(s).call(messenger, "k", "m", "", 600s, {}, into(s.seen));
       }},
      {"participant.h work", kLogged, work_at_the_primary},
      {"participant.h read_version", kHandler, report_a_version},
  };
}

std::vector<Row> rows_of_placements() {
  return {
      {"placement.h planner", kHandler,
       [](Stage& s) {
         // Each call throws, because the next plan would remove the problem.
         const auto planner = [hook = s.hook](auto&&...) -> Result<Assignment> {
           hook();
           throw std::runtime_error(std::string(kMishap));
         };
         control(s, {.partitions = 1, .own_planner = true}, {.planner = planner});
       }},
      {"placement.h on_leading", kCallback, [](Stage& s) { control(s, {.partitions = 1}, {.on_leading = s.hook}); }},
      {"placement.h on_progress", kCallback,
       [](Stage& s) { s.keep(with_a_primary(s).drain("a", {.on_progress = s.hook}, [](const Result<>&) {})); }},
      {"placement.h drain", kCallback, [](Stage& s) { s.keep(with_a_primary(s).drain("a", DrainOptions(), s.hook)); }},
      {"placement.h update", kInline,
       [](Stage& s) { s.run([&s, &made = placement_of(s)](const auto&) { (void)made.update(s.hook); }); }},
      {"placement.h replicate", kInline, replicate},
      {"router.h subscribe", kCallback, [](Stage& s) { placement_of(s), s.keep(router(s).subscribe(s.hook)); }},
      {"router.h call", kCallback,
       [](Stage& s) {
         const Messenger& messenger = serve(s, reply);
         router(s).call(messenger, "k", "m", "", 60s, {}, s.hook);
       }},
      {"router.h scatter", kCallback,
       [](Stage& s) {
         const Messenger& messenger = serve(s, reply);
         router(s).scatter(messenger, {"k"}, "m", "", 60s, {}, s.hook);
       }},
  };
}

}  // namespace

std::vector<Row> all_rows() {
  std::vector<Row> all;
  for (const std::vector<Row>& rows : {rows_of_keys(), rows_of_sessions(), rows_of_configuration(), rows_of_messages(),
                                       rows_of_tasks(), rows_of_participants(), rows_of_placements()}) {
    all.insert(all.end(), rows.begin(), rows.end());
  }
  return all;
}

}  // namespace witan::callback_contract_test
